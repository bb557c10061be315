//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

func TestInstructorChangesThePasswordAndSignsInAgain(t *testing.T) {
	const next = "a longer password"
	a := start(t, usual)
	p := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	fill := func(selector string, values ...string) {
		for i, value := range values {
			p.Text(fmt.Sprintf(`document.querySelectorAll(%q)[%d].value = %q`, selector, i, value))
		}
	}
	p.WaitText("Live")
	p.ClickOn("#settings", 1)
	p.Click("^Change password$")
	p.WaitText("Confirm new password")
	for _, try := range []struct{ current, again, want string }{
		{"secret-admin", "a typo", "don't match"},
		{"wrong", next, "current password is incorrect"},
		{"secret-admin", next, "Forgot your password?"},
	} {
		fill("dialog[open] input", try.current, next, try.again)
		p.Click("^Save password$")
		p.WaitText(try.want)
	}
	fill("label input", "admin", "secret-admin")
	p.Submit()
	p.WaitText("Incorrect username or password")
	look(t, p, "door-instructor")
	if text := p.Text(`document.body.textContent`); strings.Contains(text, "card") {
		t.Errorf("the instructor is asked for a card: %s", text)
	}
	fill("label input", "admin", next)
	p.Submit()
	p.WaitText("Live")
}
