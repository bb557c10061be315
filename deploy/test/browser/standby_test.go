//go:build browser

package browser_test

import (
	"regexp"
	"testing"

	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestStandbyIsAddedAndRemovedOnTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	check := func(err error) {
		if err != nil {
			t.Fatal(err)
		}
	}
	control, err := controltest.Start(controltest.Config{})
	check(err)
	t.Cleanup(func() { check(control.Close()) })
	ingress, err := control.StartIngress(t.Context(), t.TempDir())
	check(err)
	t.Cleanup(func() { check(ingress.Close()) })
	start := func(name, secret string, args ...string) *e2e.Agent {
		args = append(args, "--network=tailnet", "--control-url="+control.URL(), "--node-docs=false")
		return e2e.Start(t, e2e.Options{Roles: "gateway,queue", Name: name, Args: args, Env: append(ingress.Env(), secret)})
	}
	server := start("mello", "COMFYUME_TS_CLIENT_SECRET="+control.ClientSecret(), "--max-queue-depth=77")
	board := browser.Open(t, browser.Options{URL: server.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "standby"})
	press := func(selector, label string) {
		find := `[...document.querySelectorAll("` + selector + `")].find((b) => b.innerText.trim() === "` + label + `")`
		board.When(find)
		board.Text(`String(` + find + `.click())`)
	}

	beginStep(t, board, "standby", "Add a standby")
	board.WaitText("tried only on a test tailnet")
	board.WaitText("stop the server, then take over")
	press("dialog label", "Keep a spare address open for participants")
	keep(board, "standby-consent")
	press("dialog button", "Create command")
	board.WaitText("Paste it into Terminal")
	keep(board, "standby-command")
	key := regexp.MustCompile(`tskey-auth-[\w-]+`).FindString(board.Text(`document.querySelector("dialog pre").textContent`))
	board.Text(`String(document.querySelector("dialog[open]").close())`)

	mac := start("mac", "COMFYUME_TS_AUTHKEY="+key, "--voter=never")
	spare, err := ingress.Certify(mac.StateDir+"/tailnet", "mac")
	check(err)
	showPage(board, "machines")
	board.WaitText("could continue the class at its spare address")
	board.WaitText(spare)
	board.WaitText("differ from the server's: max-queue-depth")
	keep(board, "standby-card")

	board.Text(`String(import(new URL("verbs/cards.js", document.querySelector("script[src$='/app.js']").src)).then((m) => m.showCards([{user: "user001", title: "user001", password: "four-short-test-words", url: location.origin}])))`)
	board.When(`document.querySelector("dialog .cards")?.innerText.includes("Spare address: mac.")`)
	keep(board, "standby-sign-in-card")
	press("dialog button", "Close")

	chooseFrom(board, "Actions for the standby mac", "Turn off spare address")
	press("dialog button", "Turn off")
	board.WaitText("couldn't connect without a spare address")
	chooseFrom(board, "Actions for the standby mac", "Remove standby")
	press("dialog button", "Continue")
	board.WaitText("It is still running")
	mac.Stop(t)
	board.WaitText("Offline or asleep")
	press("dialog button", "Continue")
	press("dialog button", "Remove")
	board.When(`!document.querySelector("[data-standby]")`)
}
