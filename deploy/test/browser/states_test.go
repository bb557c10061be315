//go:build browser

package browser_test

import (
	"context"
	"embed"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"net/http"
	"net/http/httptest"
	"path"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/ui"
	"github.com/chromedp/chromedp"
	"github.com/chromedp/chromedp/kb"
)

// afternoon is a believable class: twenty filmmakers, two GPUs at work and a third one that
// starts. view.json is a status.View whose times belong to its "now"; beside it are the
// newest pictures.
//
//go:embed testdata/class
var afternoon embed.FS

// lesson is that class as a Source, with one thing changed.
type lesson struct {
	class
	change func(*status.View)
}

func (l lesson) View() status.View {
	raw, err := afternoon.ReadFile("testdata/class/view.json")
	if err != nil {
		panic(err)
	}
	var v map[string]any
	d := json.NewDecoder(strings.NewReader(string(raw)))
	d.UseNumber()
	if err := d.Decode(&v); err != nil {
		panic(err)
	}
	then, err := v["now"].(json.Number).Int64()
	if err != nil {
		panic(err)
	}
	if raw, err = json.Marshal(later(v, then, began.UnixMilli()-then)); err != nil {
		panic(err)
	}
	var out status.View
	if err := json.Unmarshal(raw, &out); err != nil {
		panic(err)
	}
	if l.change != nil {
		l.change(&out)
	}
	out.Now = time.Now().UnixMilli()
	out.Machines = attention.Machines(attention.Facts{}, out)
	return out
}

// began is the class's "now": nothing in it moves but the clock.
var began = time.Now()

// later moves every time that is near another one.
func later(v any, near, by int64) any {
	const close = 100 * 24 * 60 * minute
	switch v := v.(type) {
	case map[string]any:
		for k := range v {
			v[k] = later(v[k], near, by)
		}
	case []any:
		for i := range v {
			v[i] = later(v[i], near, by)
		}
	case json.Number:
		if n, err := v.Int64(); err == nil && n > near-close && n < near+close {
			return n + by
		}
	}
	return v
}

// pictures is the class's stream, and one result that everybody has.
func pictures() ui.Room {
	send := func(w http.ResponseWriter, name string) {
		raw, err := afternoon.ReadFile("testdata/class/" + name)
		if err != nil {
			panic(err)
		}
		user, kind, _ := strings.Cut(strings.TrimSuffix(name, path.Ext(name)), "-")
		head := fmt.Sprintf(`{"user":%q,"kind":%q,"prompt_id":"","at":0}`, user, kind)
		for _, part := range [][]byte{[]byte(head), raw} {
			_ = binary.Write(w, binary.BigEndian, uint32(len(part)))
			_, _ = w.Write(part)
		}
	}
	return ui.Room{
		"GET /api/pictures": func(w http.ResponseWriter, r *http.Request) {
			all, err := fs.Glob(afternoon, "testdata/class/*.jpg")
			if err != nil {
				panic(err)
			}
			slices.SortFunc(all, func(a, b string) int { return len(a) - len(b) }) // previews are newer
			for _, name := range all {
				send(w, path.Base(name))
			}
			_ = http.NewResponseController(w).Flush()
			<-r.Context().Done()
		},
		"GET /api/results": func(w http.ResponseWriter, _ *http.Request) {
			_, _ = fmt.Fprintf(w, `[{"prompt_id":"a","title":"Greenhouse, wide","ended":%d,"files":[{"name":"wide.png","kind":"image","bytes":1400000,"id":"user001"}]}]`, time.Now().UnixMilli())
		},
		"POST /api/playback":     func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{"ticket":"T"}`) },
		"POST /api/playback/end": func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{}`) },
		"GET /playback": func(w http.ResponseWriter, r *http.Request) {
			raw, err := afternoon.ReadFile("testdata/class/" + r.URL.Query().Get("id") + ".jpg")
			if err != nil {
				http.NotFound(w, r)
				return
			}
			_, _ = w.Write(raw)
		},
	}
}

// states are those that the page must be able to show.
func states() map[string]func(*status.View) {
	paused := func(v *status.View) {
		v.Head.Paused = true
		v.Head.Pauses = append(v.Head.Pauses, status.Pause{Scope: "all", Actor: "admin", Why: "Lunch until two", At: v.Now - 4*minute})
		idle(v)
	}
	doing := func(mode string) func(*status.View) { return func(v *status.View) { v.Head.Doing = mode } }
	alone := func(v *status.View) {
		v.Head.Leader, v.Head.Ready, v.Head.Alone, v.Head.Lost = "", false, v.Now-2*minute, []string{"mello"}
		v.Head.ReadOnlySummary = "Too few servers are responding. You can view everything, but you can't queue jobs or make changes."
		v.Head.ReadOnly = "There is no leader, usually because too few voting servers are responding. You can view everything, but you cannot queue jobs or make changes."
	}
	return map[string]func(*status.View){
		"running": nil,
		"paused":  paused,
		"demo":    doing("demo"), "hands-off": doing("hands-off"), "sprint": doing("sprint"), "wind-down": doing("wind-down"),
		"no-gpu": func(v *status.View) { idle(v); v.Workers = nil },
		"read-only": func(v *status.View) {
			alone(v)
			v.Head.Voters = 3
		},
		"lost": func(v *status.View) {
			alone(v)
			idle(v)
			v.Head.Node = "mac"
			for i := range v.People {
				v.People[i].Online = 0
			}
		},
		"gpu-machine": func(v *status.View) {
			v.Head.Node, v.Head.Via, v.Head.ReadOnly = "verda-1", "mello", "This is a GPU-only machine, so you can view the workshop here but cannot change it. To make changes, use mello."
		},
		"empty": func(v *status.View) {
			*v = status.View{Now: v.Now, Head: status.Head{Node: "mello", Leader: "mello", Voters: 1, Mode: "fair", Ready: true}, Nodes: v.Nodes[:1]}
		},
	}
}

// idle takes every job off the GPUs and puts it back to the front of the queue.
func idle(v *status.View) {
	for i := range v.Queue {
		if j := &v.Queue[i]; j.State != jobs.Held {
			j.State, j.Position, j.Worker, j.Start, j.End, j.Started = jobs.Pending, i+1, "", 0, 0, 0
		}
	}
	for i := range v.Workers {
		if w := &v.Workers[i]; w.Job != nil {
			w.State, w.Job, w.Percent = "idle", nil, -1
		}
	}
	v.Counts.Waiting, v.Counts.Running = v.Counts.Waiting+v.Counts.Running, 0
}

func show(t *testing.T, src ui.Source, rooms ...ui.Room) string {
	t.Helper()
	rooms = append(rooms, ui.Room{"GET /api/plan": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"environments":[]}`) }})
	rooms = append(rooms, ui.Room{"GET /api/settings": answers(`{"settings":[]}`), "GET /api/renders": answers(`{"renders":[]}`)})
	h := ui.Handler(src, append(rooms, ui.Room{"GET /api/models": func(w http.ResponseWriter, _ *http.Request) { fmt.Fprint(w, `{"models":[],"terms":{}}`) }})...)
	s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		h.ServeHTTP(w, r.WithContext(cluster.ActedBy(r.Context(), "admin")))
	}))
	t.Cleanup(s.Close)
	return s.URL
}

// Each state of the class says so on every screen: nothing is out of sight, nobody is kept
// out who does not see the page or uses no mouse, and every word is one for people.
func TestEveryStateOfTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	words := map[string]string{
		"running": "Running", "paused": "Lunch until two", "demo": "Your jobs start first", "hands-off": "Only your jobs start", "sprint": "Job limit", "wind-down": "Back to Normal",
		"no-gpu": "Add a GPU", "read-only": "Too few servers have responded since", "lost": "mello is offline", "gpu-machine": "View only", "empty": "Set up your course",
	}
	screens := []struct {
		name          string
		width, height int64
		dark          bool
	}{{"1440-light", 1440, 900, false}, {"820-dark", 820, 1180, true}, {"390-light", 390, 844, false}, {"1440-dark", 1440, 900, true}}
	all := states()
	for n, name := range slices.Sorted(maps.Keys(all)) {
		change := all[name]
		t.Run(name, func(t *testing.T) {
			p := browser.Open(t, browser.Options{URL: show(t, lesson{change: change}, pictures()), FrontendLabel: name})
			p.WaitText(words[name])
			for i, s := range screens {
				if testing.Short() && i != n%len(screens) {
					continue // the gate sees each state once, and each screen
				}
				p.Screen(s.width, s.height, s.dark)
				look(t, p, name+"-"+s.name)
			}
			quiet(t, p)
		})
	}
}

// look judges what the page shows now.
func look(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	p.StopAnimations()
	keep(p, "class-"+name)
	for _, barrier := range p.Barriers() {
		t.Errorf("%s: %s", name, barrier)
	}
	for _, doubt := range browser.Doubts(p.Cells()) {
		t.Errorf("%s: %s", name, doubt)
	}
	if wider := p.Overflow(); wider != "" {
		t.Errorf("%s: the page is %s pixels wider than the screen", name, wider)
	}
}

// The other pages, the side panel and what opens over them, likewise.
func TestEveryPageOfTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	url := show(t, lesson{}, pictures())
	for n, c := range []struct{ name, page, press, wants string }{
		{"queue", "#queue", "", "Waiting for a GPU that has LTX-2 loaded"},
		{"machines", "#machines", "", "All machines"},
		{"software", "#software", "", "Node packs"},
		{"activity", "#activity", "", "Activity log"},
		{"people", "#people", "", "Mara Lindqvist"},
		{"person", "", `document.getElementById("tile-user002")`, "Use a smaller image"},
		{"needs", "#attention", "", "In the Load Image box"},
		{"find", "", `document.getElementById("find")`, "Send a workflow to everyone"},
		{"more", "", `document.querySelector('[aria-label="More class actions"]')`, "Start a lesson"},
		{"pause", "", `document.querySelector("#bar [data-look=main]")`, "Reason (shown to everyone)"},
		{"add", "#people", `[...document.querySelectorAll("main .button")].at(0)`, "Paste names, spreadsheet cells or email recipients"},
	} {
		t.Run(c.name, func(t *testing.T) {
			p := browser.Open(t, browser.Options{URL: url + "/" + c.page, FrontendLabel: c.name})
			p.WaitText("Running")
			if c.press != "" {
				p.When("!!" + c.press) // A page's module loads after the bar is drawn.
				p.Text(c.press + `.click(), ""`)
			}
			p.WaitText(c.wants)
			for i, width := range []int64{1440, 390} {
				if testing.Short() && i != n%2 {
					continue
				}
				p.Screen(width, 900, width == 390)
				look(t, p, fmt.Sprint(c.name, "-", width))
			}
			quiet(t, p)
		})
	}
}

// acts is a class that remembers what it was asked for.
type acts struct {
	lesson
	done chan status.Action
}

func (a acts) Do(_ context.Context, _ string, act status.Action) error {
	a.done <- act
	return nil
}

// Who has no mouse teaches as well: each journey is typed from its first key to its last.
func TestDashboardByKeyboardAlone(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	src := acts{done: make(chan status.Action, 9)}
	p := browser.Open(t, browser.Options{URL: show(t, src, pictures()), FrontendLabel: "keyboard"})
	p.WaitText("Mara Lindqvist")
	asked := func(want string) {
		t.Helper()
		select {
		case a := <-src.done:
			if got := fmt.Sprint(a.Verb, " ", a.Scope, a.Why, a.Text, a.Users, len(a.Jobs)); got != want {
				t.Errorf("it was asked for %q, want %q", got, want)
			}
		case <-time.After(30 * time.Second):
			t.Fatalf("nothing was asked for; the page says %q", p.Text(`document.activeElement.outerHTML`))
		}
	}
	focus := func(want string) {
		t.Helper()
		if got := p.Text(`document.activeElement.id || document.activeElement.tagName`); got != want {
			t.Errorf("the focus is on %q, want %q", got, want)
		}
	}

	p.Type("p") // pauses, and says why
	p.WaitText("Reason (shown to everyone)")
	p.Text(`document.activeElement.value = ""`) // a typed key comes in two parts here, and the second one is too many
	p.Type("lunch\r")
	asked("pause alllunch[] 0")
	p.WaitText("Class paused. Running jobs will finish.")

	p.Type("k", chromedp.ModifierCtrl) // says something to one person, found by name
	p.Type("priya has\r")
	p.WaitText("Reply")
	p.Text(`document.querySelector("#panel .trouble button").focus(), ""`) // Tab leads there, past the arrows
	p.Type("\r")
	p.WaitText("Message to Priya")
	p.Type("In the folder input.\t\t\t\r") // past Lower their hand and Cancel
	asked("say In the folder input.[user003] 0")
	asked("hand [] 0")
	p.WaitText("Sent to Priya.")
	p.Type("j") // the next person, and back to the wall
	p.WaitText("Empty ferry at first light")
	p.Type(kb.Escape)
	focus("tile-user004")
	p.Type(kb.ArrowRight)
	focus("tile-user005")

	p.Type("2") // moves a job
	p.WaitText("Lagos rooftops, handheld")
	p.Text(`document.querySelector("tr[draggable]").focus(), ""`)
	p.Type(kb.ArrowDown, chromedp.ModifierAlt)
	asked("move [] 1")
	quiet(t, p)
}

func TestQueueSelectsAllListedJobs(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	p := browser.Open(t, browser.Options{URL: show(t, lesson{}, pictures()) + "#queue", FrontendLabel: "select-all"})
	p.Screen(1440, 900, false)
	const all, rows = "thead [type=checkbox]", "tbody [type=checkbox]"
	count := func(selector string) int {
		return readJSON[int](t, p, fmt.Sprintf("document.querySelectorAll(%q).length", selector))
	}
	wait(p, rows)
	total := count(rows)
	p.ClickOn(all, 1)
	p.WaitText(fmt.Sprint(total, " jobs selected"))
	look(t, p, "queue-select-all")
	p.ClickOn("tbody tr:first-child [type=checkbox]", 1)
	wait(p, all+":indeterminate")
	press(p, "Clear selection")

	p.ClickOn("#filter", 1)
	p.Type("mara")
	p.When(fmt.Sprintf("document.querySelectorAll(%q).length < %d", rows, total))
	p.ClickOn(all, 1)
	p.When(fmt.Sprintf(`/^%d jobs? selected/.test(document.querySelector(".selection").innerText)`, count(rows)))
	p.ClickOn(all, 1)
	wait(p, ".selection[hidden]")
}
