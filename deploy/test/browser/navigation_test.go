//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"net/http/httptest"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/ui"
)

// showPage opens a page of the dashboard by its address.
func showPage(p *browser.Page, key string) {
	p.Text(fmt.Sprintf(`location.hash = %q`, key))
	if key == "software" { // It is part of Machines.
		key = "machines"
	}
	if key != "help" {
		wait(p, fmt.Sprintf(`nav a[href="#%s"][aria-current]`, key))
	}
}

// waitTicked waits until exactly these steps of the checklist are ticked.
func waitTicked(p *browser.Page, steps string) {
	p.When(fmt.Sprintf(`document.querySelector("[data-step]") && [...document.querySelectorAll("[data-step][data-done]")].map((li) => li.dataset.step).join(" ") === %q`, steps))
}

// search types into the dashboard's search, and waits for a result.
func search(p *browser.Page, text, result string) {
	p.Text(`document.querySelector(".palette")?.close(), ""`)
	p.When(`!document.querySelector(".palette")`)
	p.Text(fmt.Sprintf(`(() => {
		document.getElementById("find").click();
		const input = document.querySelector(".palette input");
		input.value = %q;
		input.dispatchEvent(new Event("input"));
		return "";
	})()`, text))
	p.When(searchResult(result))
}

func searchResult(words string) string {
	return fmt.Sprintf(`[...document.querySelectorAll(".palette [role=option] .grow")].find((o) => o.textContent === %q)`, words)
}

var serverWords = regexp.MustCompile(`(?i)comfyume-agent|\s--[a-z]+|COMFYUME_|\b(sudo|chmod|leaders?|gateways?|drain(ed|ing)|node drain|raft|quorum|voters?|voting|tailnet|workers?|(the|a|this|that) node (is offline|has left))\b`)

// wantPlainWords fails if the page shows a command or a server term outside a closed fold.
func wantPlainWords(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	shown := p.Text(`[document.body.innerText, ...[...document.querySelectorAll("[title]")].map((e) => e.title)].join("\n")`)
	for line := range strings.Lines(shown) {
		if word := serverWords.FindString(line); word != "" {
			t.Errorf("%s shows %q in: %s", name, word, line)
		}
	}
}

func TestInstructorFindsHerWayOnTheFirstVisit(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	p := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard"})
	p.WaitText("Set up your course")
	p.Screen(1440, 900, false)
	waitTicked(p, "gpu") // neither the numbered accounts nor the example templates count
	look(t, p, "first-visit")

	beginStep(t, p, "people", "Add people")
	wait(p, "dialog textarea")
	p.Text(`(() => { const list = document.querySelector("dialog textarea"); list.value = "Mara Lindqvist"; list.dispatchEvent(new Event("input")); return ""; })()`)
	p.WaitText("1 person to add")
	press(p, "Add and create cards")
	wait(p, "dialog .cards")
	closeDialog(t, p)
	waitTicked(p, "people gpu")

	for _, page := range []string{"checklist", "templates", "machines", "connections", "storage", "activity", "class", "queue", "people", "plan", "screening", "help"} {
		p.Screen(1440, 900, false)
		p.ClickOn(fmt.Sprintf(`:is(#subnav, header) a[href^="#%s"]:not(.brand)`, page), 1)
		p.When(fmt.Sprintf(`document.title.toLowerCase().startsWith(%q)`, page))
		if page == "plan" {
			p.WaitText("Expected in total")
			p.Text(`document.querySelectorAll("details.card").forEach((d) => { d.open = true }), ""`)
		}
		if !strings.Contains("templates machines connections storage activity help", page) {
			wantPlainWords(t, p, page)
		}
		look(t, p, "page-"+page) // opens every fold
		p.Screen(390, 844, false)
		look(t, p, "page-"+page+"-390")
	}

	p.Screen(1440, 900, false)
	for _, c := range [][2]string{
		{"template", "Templates"},
		{"template", "Default template"},
		{"backup", "Connections"},
		{"help", "Help"},
		{"Verda", "Add a GPU"},
		{"budget", "Budget and GPUs"},
		{"time zone", "Time zone"},
	} {
		search(p, c[0], c[1])
		keep(p, "search-"+c[0])
	}
	p.Text(searchResult("Time zone") + `.click(), ""`)
	p.When(`document.activeElement.name === "time-zone"`)
	closeDialog(t, p)
	showPage(p, "queue")
	search(p, "spend", "Budget and GPUs")
	p.Text(searchResult("Budget and GPUs") + `.click(), ""`)
	p.WaitText("When the budget is spent")

	// Once a participant has run a job, the dashboard opens on the wall.
	a.Client("user002").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Slow(7, 16, 0, 2)}, nil)
	allEnded(t, a.Client("user002"))
	e2e.Until(t, time.Minute, "the feed, which reuses a view for a fraction of a second, has the job", func() bool {
		return p.Read(`import(new URL("store.js", document.querySelector("script[type=module][src]").src)).then(({ view }) => String(view.recent.some((job) => job.user === "user002")))`) == "true"
	})
	p.Text(`history.replaceState(history.state, "", location.pathname + location.search), ""`)
	p.Reload()
	wait(p, "#tile-user002")
	p.Click("^Setup$")
	p.WaitText("Set up your course")
	quiet(t, p)
}

// answers returns a route that always replies with a JSON text.
func answers(text string) http.HandlerFunc {
	return func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, text) }
}

func serveLesson(t *testing.T, change func(*status.View), rooms ...ui.Room) string {
	t.Helper()
	server := httptest.NewServer(ui.Handler(lesson{change: change}, rooms...))
	t.Cleanup(server.Close)
	return server.URL
}

// everyCondition returns one problem of each kind that the readiness check can show.
func everyCondition() (problems []status.Problem, checkup status.Checkup) {
	args := condition.Args{Node: "studio", Worker: "studio/1", User: "user001", Template: "flux", Model: "vae/a", Name: "verda", Value: "3", Detail: "something is wrong"}
	checkup = status.Checkup{Level: status.Fail, Words: "Not ready for class."}
	for _, kind := range condition.All() {
		if p := kind.New(args); p.Level != status.ToDo {
			problems, checkup.Findings = append(problems, p), append(checkup.Findings, condition.Finding(p))
		}
	}
	return problems, checkup
}

func TestTeachingPagesShowNoCommandsOrServerTerms(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	problems, checkup := everyCondition()
	plan := ui.Room{
		"GET /api/plan": answers(`null`),
	}
	p := browser.Open(t, browser.Options{FrontendLabel: "words", URL: serveLesson(t, func(v *status.View) {
		v.Attention, v.Problems, v.Verdict.Words = problems, checkup.Findings, checkup.Words
		last := len(v.Queue) - 1
		v.Queue[last].Reason, v.Queue[last-1].Reason = jobs.Because(jobs.WhyDrained, "admin").Say(), jobs.Because(jobs.WhyWorkerPaused).Say()
	}, pictures(), plan)})
	showAttention(p)
	p.WaitText("Technical details")
	wantPlainWords(t, p, "class")
	showPage(p, "queue")
	wantPlainWords(t, p, "queue")
	showPage(p, "plan")
	p.WaitText(checkup.Words)
	p.WaitText("Ask your administrator to renew it.")
	wantPlainWords(t, p, "plan")
	p.Text(`document.querySelectorAll(".advice details").forEach((d) => { d.open = true }), ""`)
	p.WaitText(cure.Renew.Say())

	for _, state := range []string{"read-only", "lost"} {
		p := browser.Open(t, browser.Options{FrontendLabel: state, URL: serveLesson(t, states()[state], pictures())})
		p.WaitText("Take over")
		wantPlainWords(t, p, state)
	}
}

func TestDashboardNamesTemplatesByTheirTitles(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	const name, title = "ltx2_text_to_video_distilled", "LTX-2 Text to Video"
	p := browser.Open(t, browser.Options{FrontendLabel: "titles", URL: serveLesson(t, func(v *status.View) {
		v.Templates = []status.Template{{Name: name, Title: title}}
		for i := range v.Queue {
			v.Queue[i].Title = []string{name, name + " (2)", "Rehearsal: " + name}[i%3]
		}
		if err := json.Unmarshal([]byte(`[{"number":1,"name":"`+name+`","to":[],"opened":[]}]`), &v.Classroom.Handouts); err != nil {
			t.Error(err)
		}
	}, pictures())})
	check := func(where string) {
		t.Helper()
		p.When(fmt.Sprintf(`document.querySelector(%q)?.innerText.includes(%q)`, where, title))
		if strings.Contains(p.Text(`document.body.innerText`), name) {
			t.Errorf("%s shows the file name", where)
		}
	}
	check(".wall")
	p.Text(`[...document.querySelectorAll(".tile")].find((tile) => tile.innerText.includes("LTX-2 Text")).click(), ""`)
	check("#panel")
	showPage(p, "queue")
	check(".table")
	press(p, "More class actions")
	p.Click("^Sent workflows")
	check("dialog[open]")
}

func TestPlayerShowsThePromptAndCommentsOfASharedTake(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	room := pictures()
	room["GET /api/results"] = answers(`[{"title":"Shared","ended":2,"files":[{"name":"a.png","kind":"image","bytes":9,"id":"user001","share":"7"}]}]`)
	room["GET /api/result"] = answers(`{"facts":{"prompt":"a wet street at night","seeds":["4242"]}}`)
	room["GET /api/shares/comments"] = func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"comments":[{"id":"1","author_name":"Mara","text":"On share %s","created":1}]}`, r.URL.Query().Get("share"))
	}
	p := browser.Open(t, browser.Options{FrontendLabel: "player", URL: show(t, lesson{}, room)})
	wait(p, "#tile-user001")
	p.ClickOn("#tile-user001", 1)
	wait(p, "#panel .take")
	p.Text(`document.querySelector("#panel .take").click(), ""`)
	for _, text := range []string{"a wet street at night", "4242", "On share 7"} {
		p.WaitText(text)
	}
	wait(p, `.player textarea[name="comment"]`)
	keep(p, "player-shared")
}
