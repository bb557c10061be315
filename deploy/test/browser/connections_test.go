//go:build browser

package browser_test

import (
	"fmt"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
)

func TestInstructorConnectsTestsAndDisconnects(t *testing.T) {
	t.Parallel()
	hook := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Path != "/planted-secret" {
			w.WriteHeader(http.StatusNotFound)
		}
	}))
	defer hook.Close()
	board := instructor(t, start(t, usual))
	board.Screen(1280, 1100, false)
	board.Text(`location.hash = "connections"`)
	const card = `[data-connection=notifications]`
	onCard := func(words string) { pressOnCard(board, "notifications", words) }
	enter := func(name, value string) {
		board.Text(fmt.Sprintf(`{ const input = document.querySelector("dialog [name=%s]"); input.value = %q; input.dispatchEvent(new Event("input", { bubbles: true })); "" }`, name, value))
	}
	shownFields := func() string {
		return board.Text(`[...document.querySelectorAll("dialog label:not([hidden]) [name]")].map((input) => input.name + ":" + input.type).join(" ")`)
	}

	onCard("Connect")
	wait(board, "dialog[open] [name=method]")
	enter("method", "webhook")
	if got := shownFields(); got != "method:select-one webhook:password signing_secret:password" {
		t.Fatalf("the form shows %s", got)
	}
	enter("webhook", hook.URL+"/planted-mistake")
	board.ClickOn("dialog [data-yes]", 1)
	wait(board, "dialog [data-outcome=bad]")
	board.WaitText("check that you copied the whole address")
	look(t, board, "connection-refused")

	enter("webhook", " “"+hook.URL+"/planted-secret” ")
	board.ClickOn("dialog [data-test]", 1)
	wait(board, "dialog [data-outcome=go]")
	confirm(t, board)
	board.When(`document.querySelector("` + card + ` .pill").innerText.trim() === "Connected"`)
	look(t, board, "connections")

	board.Screen(390, 844, false)
	onCard("Edit")
	wait(board, `dialog [name=webhook][placeholder^="Saved"]`)
	board.ClickOn("dialog [data-test]", 1)
	wait(board, "dialog [data-outcome=go]")
	look(t, board, "connection-phone")
	if page := board.Text(`document.body.innerHTML + document.querySelector("dialog [name=webhook]").value`); strings.Contains(page, "planted") {
		t.Error("the page contains the secret")
	}
	closeDialog(t, board)
	look(t, board, "connections-phone")

	onCard("Disconnect")
	wait(board, "dialog[open] [data-yes]")
	confirm(t, board)
	board.When(`document.querySelector("` + card + ` .pill").innerText.trim() === "Not connected"`)
}
