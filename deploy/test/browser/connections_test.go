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

func TestBackupFolderOnTheSameDiskIsConfirmedBeforeItIsSaved(t *testing.T) {
	t.Parallel()
	p := instructor(t, start(t, usual))
	const saved = `import("./js/feed.js").then((feed) => feed.get("api/connections")).then(([, all]) => all.connections.find((c) => c.name === "backups").values.folder ?? "")`
	const mainButton = `document.querySelector("dialog[open] [data-yes]").innerText`
	p.Text(`import(new URL("verbs/connections.js", document.querySelector("script[src$='/app.js']").src)).then((verbs) => verbs.editConnection("backups")).then(() => "")`)
	p.Text(`Object.assign(document.querySelector("dialog [name=type]"), { value: "folder" }).dispatchEvent(new Event("change", { bubbles: true })), ""`)
	var dir string
	for range 2 { // Another folder needs its own confirmation.
		dir = t.TempDir()
		p.Text(fmt.Sprintf(`Object.assign(document.querySelector("dialog [name=folder]"), { value: %q }).dispatchEvent(new Event("input", { bubbles: true })), ""`, dir))
		becomes(t, p, mainButton, "Connect")
		p.ClickOn("dialog[open] [data-yes]", 1)
		becomes(t, p, mainButton, "Connect anyway")
	}
	p.When(`document.querySelector("dialog[open] [data-outcome][data-tone=hold]")?.innerText.includes("on the same disk as the workshop")`)
	keep(p, "backup-same-disk")
	if got := p.Text(saved); got != "" {
		t.Errorf("%s was saved before it was confirmed", got)
	}
	confirm(t, p)
	if got := p.Text(saved); got != dir {
		t.Errorf("saved %q, want %q", got, dir)
	}
	pressMatching(p, "^Download recovery kit$")
	confirm(t, p)
	p.When(`document.querySelector("[data-connection=backups]")?.innerText.includes("Your backups are on the same disk")`)
	keep(p, "backup-same-disk-saved")
}
