//go:build browser

package browser_test

import (
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// editDialog is a dialog that changes existing values.
type editDialog struct {
	id      string   // the name of its form, or else the start of its title
	command string   // sets the values, with "_" for a space within an argument
	page    string   // of the dashboard
	buttons []string // patterns for the buttons that open it
	shows   string   // a pattern for its fields' values, joined by "|"
}

var editDialogs = []editDialog{
	{"Workshop settings", "config set disk 2,5", "plan", []string{"^Settings$", "^Workshop settings"}, `^Australia/Sydney\|.*\|2\.5\|`},
	{"spending", "cost budget 200,50€ --since 18.01.2020", "plan", []string{"^Budget and GPUs$"}, `^false\|200\.50\|false\|EUR\|EUR\|\|2020-01-18$`},
	{"spending", "cost rate 1,65 NZD", "plan", []string{"^Budget and GPUs$"}, `^false\|330\.83\|false\|NZD\|EUR\|1\.65\|2020-01-18$`},
	{"step", "timetable add 18.01.2099 9am demo", "plan", []string{"^Actions for the step", "^Reschedule"}, `^2099-01-18\|09:00$`},
	{"move-day", "timetable day 19.01.2099 9am 1pm --machines=2", "plan", []string{"^Actions for the class", "^Move$"}, `^2099-01-19\|09:00\|13:00\|2$`},
	{"price", "cost price mello 0,70_€/h", "machines", []string{"^Actions for mello$", "^Set price"}, `^0\.70\|EUR$`},
	{"downloads", "model settings --country=AU --purpose=commercial --limit=2,5", "templates", []string{"^Download settings$"}, `^AU\|true\|2\.5$`},
	{"template-title", "config set time-zone Australia/Sydney", "templates", []string{"^Actions for first_picture$", "^Edit title"}, `^First Picture$`},
	{"Edit the form for ", "config set time-zone Australia/Sydney", "templates", []string{"^Actions for first_picture$", "^Edit form"}, `^\|Width\|Height\|.*\|graph\|form$`},
	{"spending", "rent on --max=2 --target-wait=90s --spot --disk=90GB --types=" + rentedType, "plan", []string{"^Budget and GPUs$"}, `^true\|330\.83\|false\|false\|NZD\|EUR\|1\.65\|2\|\|1H100\.80S\.30V\|\|\|machines\|\|1\.5\|90\|\|\|true\|2020-01-18$`},
	{"overnight", "class overnight --from=11pm --until=6.30 --budget=90_min", "queue", []string{"^Change schedule$"}, `^23:00\|06:30\|90\|$`},
	{"job-limit", "queue class job-limit 7", "class", []string{"^More class actions$", "^Job limit"}, `^7$`},
	{"wind-down", "queue class wind-down 5.30pm", "class", []string{"^More class actions$", "^Wind down"}, `^17:30$`},
	{"Course details", "course set --title=Film_lab --start=18.01.2099 --end=5_Feb_2099", "plan", []string{"^Manage course$", "^Edit title"}, `^Film lab\|2099-01-18\|2099-02-05$`},
	{"Class defaults", "config set time-zone Australia/Sydney", "plan", []string{"^Manage course$", "^Class defaults$"}, `^4:3\|25\|comfyui$`},
	{"Change download access", "course end tomorrow --yes", "plan", []string{"^Manage course$", "^Change download"}, `^\d{4}-\d\d-\d\d$`},
	{"Rename ", "user rename user001 Mara", "people", []string{"^Actions for Mara$", "^Rename"}, `^Mara$`},
	{"limits", "queue quota user001 --queued=4 --running=2 --gpu-minutes=1,5h --disk=1,25GB", "people", []string{"^Actions for Mara$", "^Limits"}, `^4\|2\|90\|1\.25$`},
}

// These dialogs only take something new, so they show no current values.
var creatingForms = []string{"class-days", "new-step", "rent", "adopt", "Change your password", "Comfy.org API key"}

// The participants' edit dialogs. checkShareDialog, TestFilmDialogsShowAndKeepCurrentValues and finish_test.go cover them.
const shareDialog, formatDialog, shotDialog, referenceDialog, cardDialog = "Share render", "Film format", "Edit shot", "Edit reference", "Title card"

// shownValues waits for a dialog and returns its fields' values, joined by "|".
func shownValues(p *browser.Page) string {
	wait(p, "dialog[open] [data-yes]")
	return p.Text(`[...document.querySelector("dialog[open] [data-yes]").closest("dialog").querySelectorAll("input, select, textarea")].map((c) => c.type === "checkbox" ? c.checked : c.value).join("|")`)
}

func checkShareDialog(t *testing.T, a *e2e.Agent) {
	t.Helper()
	ann := a.Client("user001")
	workflow := map[string]any{"workflow": map[string]any{"nodes": []any{}}}
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(1, 16, 0.01, 1), "extra_data": map[string]any{"extra_pnginfo": workflow}}, nil)
	allEnded(t, ann)
	var list struct{ Takes []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/takes", nil, &list)
	take := list.Takes[0].ID
	ann.JSON(t, "POST", "/workshop/takes/"+take+"/share", map[string]any{"title": "Dusk", "instructor": true, "people": []string{"user002"}, "workflow": true}, nil)
	shares := func() string {
		var listed struct {
			Mine []struct{ ID, Title, To, Workflow any }
		}
		ann.JSON(t, "GET", "/workshop/shared", nil, &listed)
		if len(listed.Mine) != 1 {
			t.Fatalf("the owner has %d shares, want 1", len(listed.Mine))
		}
		return fmt.Sprint(listed)
	}
	before := shares()
	desk := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/help", User: "user001", Password: ann.Pass, FrontendLabel: "desk"})
	desk.Goto(a.URL + "/user001/workshop/film#" + take) // signing in drops the fragment
	playerMenu(desk, "^(Share|Change sharing)…$")
	if shown := shownValues(desk); shown != "Dusk|true|false|true|true" {
		t.Errorf("%s shows %q", shareDialog, shown)
	}
	save := func() {
		pressMatching(desk, "^Save$")
		e2e.Until(t, time.Minute, "the dialog has closed", func() bool { return desk.Read(`String(document.querySelector("dialog [data-yes]"))`) == "null" })
	}
	save()
	if after := shares(); after != before {
		t.Errorf("saving %s unchanged turned %s into %s", shareDialog, before, after)
	}

	// A new title undoes neither a change nor a withdrawal that was made while the dialog was open.
	var share struct{ ID string }
	retitle := func(title string, meanwhile func()) {
		playerMenu(desk, "^Change sharing…$")
		shownValues(desk)
		meanwhile()
		desk.Text(`document.querySelector("dialog[open] [data-yes]").closest("dialog").querySelector("input").value = "` + title + `"`)
		save()
	}
	retitle("Dawn", func() {
		ann.JSON(t, "POST", "/workshop/takes/"+take+"/share", map[string]any{"title": "Dusk", "instructor": true}, &share)
	})
	if got, want := shares(), "Dawn map[class:false instructor:true] false"; !strings.Contains(got, want) {
		t.Errorf("after a change in another tab, the share is %s, want %s", got, want)
	}
	retitle("Noon", func() {
		ann.JSON(t, "POST", "/workshop/shared/"+share.ID+"/withdraw", map[string]any{}, nil)
	})
	desk.WaitText("withdrawn while you were editing")
	var listed struct{ Mine []any }
	ann.JSON(t, "GET", "/workshop/shared", nil, &listed)
	if len(listed.Mine) != 0 {
		t.Errorf("the withdrawn take was shared again: %v", listed.Mine)
	}
}

func TestFilmDialogsShowAndKeepCurrentValues(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	ann.JSON(t, "POST", "/workshop/film", map[string]any{"shape": "9:16", "fps": 25}, nil)
	ann.JSON(t, "POST", "/workshop/film/shots", map[string]any{"shots": []map[string]string{{"title": "Dusk", "prompt": "A harbour"}}}, nil)
	sketchTake(t, ann, "Portrait", "The old keeper")
	ann.JSON(t, "POST", "/workshop/film/references", map[string]any{"value": "sketch_00001_.png [output]", "name": "Keeper"}, nil)
	saved := func() string {
		var film struct{ Shape, FPS, Shots, References any }
		ann.JSON(t, "GET", "/workshop/film", nil, &film)
		return fmt.Sprint(film)
	}
	before, p := saved(), deskPage(t, a, "film")
	for _, d := range []editDialog{
		{id: formatDialog, buttons: []string{"^9:16 · 25 fps$"}, shows: "9:16|25"},
		{id: shotDialog, buttons: []string{"^Actions for Dusk$", "^Edit…$"}, shows: "Dusk|A harbour"},
		{id: referenceDialog, buttons: []string{"^Take 1 · Portrait", "^More actions$", "^(Save as|Edit) reference$"}, shows: "Keeper"},
	} {
		for _, pattern := range d.buttons {
			pressMatching(p, pattern)
		}
		if shown := shownValues(p); shown != d.shows {
			t.Errorf("%s shows %q, want %q", d.id, shown, d.shows)
		}
		pressMatching(p, "^Save$")
		p.When(`!document.querySelector("dialog.dialog[open]")`)
		waitUntilSaved(p)
		if after := saved(); after != before {
			t.Errorf("saving %s unchanged turned %s into %s", d.id, before, after)
		}
	}
}

func TestEveryEditDialogIsListed(t *testing.T) {
	declared := regexp.MustCompile(`\bform: "([a-z-]+)"|title: (?:\w+ \? )?["` + "`" + `]([^"$` + "`" + `]+).*yes: .*"Save\b`)
	wrappedButton := regexp.MustCompile(`,\n\s*yes: `)
	sources := os.DirFS("../../../ui")
	err := fs.WalkDir(sources, ".", func(name string, _ fs.DirEntry, err error) error {
		if err != nil || !strings.HasSuffix(name, ".js") || name == "assets/js/verbs/form.js" || name == "assets/js/verbs/connections.js" { // generic forms
			return err
		}
		source, err := fs.ReadFile(sources, name)
		for line := range strings.Lines(wrappedButton.ReplaceAllString(string(source), ", yes: ")) {
			id := ""
			if m := declared.FindStringSubmatch(line); m != nil {
				id = m[1] + m[2]
			} else if !regexp.MustCompile(`yes: .*"Save\b`).MatchString(line) {
				continue
			}
			const nightBudget = "budget" // Scheduling a night can send it, but no dialog shows its values.
			if !slices.Contains([]string{nightBudget, shareDialog, formatDialog, shotDialog, referenceDialog, cardDialog}, id) && !slices.Contains(creatingForms, id) && !slices.ContainsFunc(editDialogs, func(d editDialog) bool { return d.id == id }) {
				t.Errorf("%s has an edit dialog that is not in editDialogs: %s", name, line)
			}
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
}

// pressMatching clicks the first visible button whose accessible name matches a pattern.
func pressMatching(p *browser.Page, pattern string) {
	p.Text(fmt.Sprintf(`new Promise((done, fail) => { const begin = Date.now(); (function look() {
		const button = [...document.querySelectorAll("button")].find((b) => b.checkVisibility() && new RegExp(%q).test((b.getAttribute("aria-label") ?? b.innerText).trim()));
		if (button) { button.click(); done(""); } else if (Date.now() - begin > 60000) fail(new Error("no button matches " + %[1]q)); else setTimeout(look, 20);
	})(); })`, pattern))
}

// startWithRenting starts a server that has a GPU and a Verda account.
func startWithRenting(t *testing.T) *e2e.Agent {
	t.Helper()
	browser.Require(t)
	account := rented.NewAccount(t, "--comfyui-url=sketch")
	return e2e.Start(t, e2e.Options{
		Roles: "queue,gateway,gpu", Hall: e2e.Hall(t), Name: "mello", Env: account.Env,
		Args: []string{"--comfyui-url=sketch", "--frontend-version", usual},
	})
}

func TestEditDialogsShowAndKeepCurrentValues(t *testing.T) {
	t.Parallel()
	a := startWithRenting(t)
	run := func(command string) {
		t.Helper()
		args := strings.Fields(command)
		for i := range args {
			args[i] = strings.ReplaceAll(args[i], "_", " ")
		}
		if out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput(); err != nil {
			t.Fatalf("%s: %v\n%s", command, err, out)
		}
	}
	admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
	// Every change that the instructor makes is in the activity log, even one that stores the same value.
	activity := func() string {
		var status struct {
			Audit []struct {
				At          int64
				Actor, What string
			}
		}
		admin.JSON(t, "GET", "/api/status", nil, &status)
		if len(status.Audit) == 0 {
			t.Fatal("the activity log is empty")
		}
		return fmt.Sprint(status.Audit)
	}
	board := instructor(t, a)
	board.Screen(1440, 900, false)
	board.WaitText("The queue is empty.")
	open := func(d editDialog) string {
		board.Text(`location.hash = "` + d.page + `"`)
		if d.id == "Course details" { // It takes its values from the live feed, which can lag behind the command.
			board.WaitText("18 January 2099 to 5 February 2099")
		}
		switch d.id {
		case "downloads":
			openFold(board, "Models")
		case "Change download access":
			board.WaitText("Download only")
		}
		for _, pattern := range d.buttons {
			pressMatching(board, pattern)
		}
		return shownValues(board)
	}

	checkShareDialog(t, a)
	admin.JSON(t, "POST", "/api/course/defaults", map[string]any{"shape": "4:3", "fps": 25, "first_page": "comfyui"}, nil) // no command sets them
	run("config set time-zone Australia/Sydney")
	for _, d := range editDialogs {
		run(d.command)
		before := activity()
		if shown := open(d); !regexp.MustCompile(d.shows).MatchString(shown) {
			t.Errorf("%s shows %q, want %s", d.id, shown, d.shows)
		}
		if os.Getenv("COMFYUME_SCREENSHOTS") != "" {
			board.Screen(390, 844, false)
			keep(board, "edit-"+strings.TrimSpace(d.id)+"-phone")
			board.Screen(1440, 900, false)
			keep(board, "edit-"+strings.TrimSpace(d.id))
		}
		confirm(t, board)
		if strings.HasPrefix(d.command, "rent on") { // An unchanged save retries failed rentals.
			board.WaitText("Saved. Renting is on.")
			if shown := open(d); !regexp.MustCompile(d.shows).MatchString(shown) {
				t.Errorf("after saving %s unchanged, it shows %q", d.id, shown)
			}
			closeDialog(t, board)
		} else if after := activity(); after != before {
			t.Errorf("saving %s unchanged did this: %s", d.id, after)
		}
	}

	limits := editDialogs[len(editDialogs)-1]
	open(limits)
	setField(board, "Storage quota", "1.000")
	board.ClickOn("dialog[open] [data-yes]", 1)
	board.WaitText("is ambiguous")
	keep(board, "edit-refused")
	setField(board, "Storage quota", "3,5")
	confirm(t, board)
	if shown := open(limits); shown != "4|2|90|3.5" {
		t.Errorf("after editing the storage quota, the limits are %s", shown)
	}
}
