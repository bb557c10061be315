//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// chooseIn picks an option in the list with the given label.
func chooseIn(p *browser.Page, label, value string) {
	selector := fmt.Sprintf("select[aria-label=%q]", label)
	wait(p, selector)
	p.Text(fmt.Sprintf(`((s) => { s.value = %q; s.dispatchEvent(new Event("change")); return "" })(document.querySelector(%q))`, value, selector))
}

// The instructor adds a class from a file, removes someone, and restores their account from pasted text.
func TestAddPeopleFromAList(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	var saved any
	a.Client("user001").JSON(t, "POST", "/userdata/shot.json", map[string]any{"nodes": []int{}}, &saved)
	p := instructor(t, a)
	shots := func(name string) {
		for _, width := range []int64{390, 1440} {
			p.Screen(width, 900, false)
			keep(p, fmt.Sprint("people-", name, "-", width))
			if wider := p.Overflow(); wider != "" {
				t.Errorf("%s is %s pixels wider than the screen", name, wider)
			}
		}
	}
	p.Click("^People")
	press(p, "Add people")
	p.Text(`((input, files) => {
		files.items.add(new File(["Hart;Zoë;Editor\nWeber;Jonas;Sound\nTotal;2"], "class.csv"));
		input.files = files.files;
		input.dispatchEvent(new Event("change"));
		return "";
	})(document.querySelector("dialog [type=file]"), new DataTransfer())`)
	p.WaitText("which part of line 1 is the name")
	chooseIn(p, "Name or first name", "2")
	p.WaitText("2 people to add")
	chooseIn(p, "Last name (optional)", "1")
	p.WaitText("Zoë Hart")
	p.WaitText("1 line skipped")
	shots("preview")
	press(p, "Add and create cards")
	p.WaitText("2 sign-in cards")
	press(p, "Close")

	chooseFrom(p, "Actions for everyone", "Remove people")
	p.Text(`[...document.querySelectorAll("dialog label")].find((l) => l.innerText.includes("user001")).click(), ""`)
	shots("remove")
	if columns := p.Text(`getComputedStyle(document.querySelector("dialog li")).gridTemplateColumns`); strings.Contains(columns, " ") {
		t.Errorf("a person's row is squeezed into the columns %s", columns)
	}
	press(p, "Remove selected")
	p.WaitText("Removed 1 person.")

	press(p, "Add people")
	p.Type("user001")
	p.WaitText("1 waiting for your decision")
	shots("returning")
	chooseIn(p, "Account for user001", "restore:user001")
	p.WaitText("1 person to add")
	press(p, "Add and create cards")
	p.WaitText("Username: user001")
}

func TestNeverSignedInLeavesOutFilmUsersAndTheInstructor(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	film := deskPage(t, a, "film")
	film.WaitText("What is your first shot?")
	film.Goto("about:blank")
	p := instructor(t, a)
	p.Text(`(window.load = (name) => import(new URL(name, document.querySelector("script[src$='/app.js']").src)))("store.js").then((store) => (window.shown = store.view, ""))`)
	p.Text(`load("verbs/do.js").then(({ ask }) => ask({ user: "" }, "api/link")).then(() => "")`)
	waitFor(t, p, "the instructor has a workspace", `shown.people.some((p) => p.instructor)`)
	waitFor(t, p, "the Film user is offline, and has signed in", `shown.people.some((p) => p.name === "user001" && p.visited && !p.online)`)
	showPage(p, "people")
	chooseFrom(p, "Actions for everyone", "Remove people")
	press(p, "Select never signed in")
	if got := p.Text(`[...document.querySelectorAll("dialog label:has(:checked)")].map((l) => l.innerText).join()`); got != "user002" {
		t.Errorf("selected %q, want user002", got)
	}
}

func TestOnlyTheFirstListRemovesUnusedAccountsByDefault(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for _, c := range []struct{ before, summary, accounts string }{
		{"nothing", "1 person to add, 19 unused default accounts to remove.", "1"},
		{"a sign-in", "1 person to add.", "20"},
		{"another list", "1 person to add.", "20"},
	} {
		t.Run("after "+c.before, func(t *testing.T) {
			a := e2e.Start(t, e2e.Options{Env: []string{"USER_CREDENTIALS_USER001=", "USER_CREDENTIALS_USER002="}}) // It creates the default accounts.
			p := instructor(t, a)
			p.Text(`import(new URL("store.js", document.querySelector("script[src$='/app.js']").src)).then((store) => (window.shown = store.view, ""))`)
			switch c.before {
			case "a sign-in":
				passwords, err := os.ReadFile(filepath.Join(a.StateDir, "credentials"))
				requireOK(t, err)
				password := regexp.MustCompile(`user001:(\S+)`).FindStringSubmatch(string(passwords))[1]
				browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/film", User: "user001", Password: password, FrontendLabel: "film"}).WaitText("What is your first shot?")
				p.When(`shown.people.some((p) => p.visited)`)
			case "another list":
				p.Text(`import("./js/verbs/do.js").then(({ ask }) => ask({ text: "Ben Roy" }, "api/people")).then(() => "")`)
				p.When(`shown.people.some((p) => p.title === "Ben Roy")`)
			}
			showPage(p, "people")
			press(p, "Add people")
			p.Type("Ann Lee")
			p.WaitText(c.summary)
			keep(p, "people-unused-"+c.accounts)
			press(p, "Add and create cards")
			wait(p, "dialog .cards")
			becomes(t, p, `shown.people.some((p) => p.title === "Ann Lee") && shown.people.length`, c.accounts)
		})
	}
}
