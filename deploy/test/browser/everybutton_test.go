//go:build browser

package browser_test

import (
	_ "embed"
	"fmt"
	"math/rand/v2"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

//go:embed testdata/buttons.js
var buttonsScript string

// clickOutcome records the effects of a click.
type clickOutcome struct {
	Sent, Opened, Dialogs, Messages []string
	NewDialogs                      int
	Playing                         bool
}

// clickStyle says whether there is a second click, and when.
type clickStyle string

const (
	oneClick    clickStyle = "one click"
	beforeReply clickStyle = "a double click before the first reply"
	afterReply  clickStyle = "a double click around the reply"
)

// buttonPage is a tab whose requests can't change the workshop.
type buttonPage struct {
	t         *testing.T
	tab       *browser.Page
	root      string // contains the buttons
	ready     string // a condition
	reply     []byte // to every request that would change something
	start     []string
	needsLoad bool
}

// foundButton is reached by clicking each name in its path. The last is its own.
type foundButton struct {
	page    *buttonPage
	path    []string
	outcome clickOutcome
}

func (b *buttonPage) watch() {
	b.tab.When(b.ready)
	b.tab.Text(fmt.Sprintf(`%s; watchButtons(%q, %s), ""`, buttonsScript, b.root, b.reply))
	b.settle()
	b.needsLoad = false
}

func (b *buttonPage) settle() { b.tab.WaitIdle("buttons.isIdle()") }

// finish also waits for what follows a reply. The browser's own record lacks the requests that the page answers itself.
func (b *buttonPage) finish() {
	b.tab.WaitQuiet()
	b.tab.WaitIdle("buttons.isIdle(20)")
}

func (b *buttonPage) names() []string { return readJSON[[]string](b.t, b.tab, "buttons.names()") }

// reset shows the page as it first was. It reloads only if closing the dialogs isn't enough.
func (b *buttonPage) reset() {
	b.tab.BringToFront()
	b.tab.Text(`buttons.closeAll(), ""`)
	b.settle()
	if b.needsLoad || !slices.Equal(b.names(), b.start) {
		b.tab.Text(`buttons.forget(), ""`)
		b.tab.Reload()
		b.watch()
		b.start = b.names()
	}
}

// try follows a path and clicks its last button. It reports false if a button is missing or covered.
func (b *buttonPage) try(path []string, style clickStyle, settle func()) (clickOutcome, bool) {
	b.reset()
	for _, name := range path[:len(path)-1] {
		if !readJSON[bool](b.t, b.tab, fmt.Sprintf("buttons.open(%q)", name)) {
			return clickOutcome{}, false
		}
		settle()
	}
	point := [2]float64{}
	if _, err := fmt.Sscan(b.tab.Text(fmt.Sprintf("buttons.aim(%q)", path[len(path)-1])), &point[0], &point[1]); err != nil {
		return clickOutcome{}, false
	}
	b.tab.ClickAt(point[0], point[1], 1)
	if style == beforeReply {
		b.tab.ClickAt(point[0], point[1], 2)
	}
	b.tab.Text(`buttons.release(), ""`)
	settle()
	if style == afterReply {
		b.tab.ClickAt(point[0], point[1], 2)
		settle()
	}
	outcome := readJSON[clickOutcome](b.t, b.tab, "buttons.outcome()")
	b.needsLoad = slices.Contains(outcome.Sent, "DELETE /admin/api/tab") // Signing out changes no button.
	return outcome, true
}

// crawl clicks each button that no page has shown yet, and then those that it reveals.
func (b *buttonPage) crawl(seen map[string]bool) (found []foundButton) {
	const maxDepth = 4
	var paths [][]string
	add := func(path []string) {
		for _, name := range b.names() {
			if !seen[name] {
				seen[name] = true
				paths = append(paths, append(slices.Clone(path), name))
			}
		}
	}
	b.reset()
	add(nil)
	page := b.tab.Location()
	for i := 0; i < len(paths); i++ {
		path := paths[i]
		outcome, ok := b.try(path, oneClick, b.settle)
		if !ok {
			b.needsLoad = true
			outcome, ok = b.try(path, oneClick, b.finish)
		}
		if !ok {
			b.t.Logf("%q is covered, or only appeared briefly", path)
			continue
		}
		if !strings.Contains(path[len(path)-1], ": checkbox ") && len(outcome.Sent)+len(outcome.Opened)+outcome.NewDialogs > 0 {
			b.t.Log(strings.Join(path, " > "), outcome.Sent)
			found = append(found, foundButton{b, path, outcome})
		}
		if len(path) < maxDepth && (len(outcome.Dialogs) > 0 || b.tab.Location() == page) {
			add(path)
		}
	}
	return found
}

// check double-clicks the button. A difference only counts if it remains on a fresh page that has time to finish.
func (f foundButton) check(style clickStyle) {
	b := f.page
	if got, ok := b.try(f.path, style, b.settle); ok && reflect.DeepEqual(got, f.outcome) {
		return
	}
	var outcomes []clickOutcome
	for _, style := range []clickStyle{oneClick, style} {
		b.needsLoad = true
		outcome, ok := b.try(f.path, style, b.finish)
		if !ok {
			b.t.Errorf("%q can no longer be clicked", f.path)
			return
		}
		outcomes = append(outcomes, outcome)
	}
	if !reflect.DeepEqual(outcomes[0], outcomes[1]) {
		b.t.Errorf("%q\n%s: %+v\n%s: %+v", f.path, oneClick, outcomes[0], style, outcomes[1])
	}
}

// busyWorkshop has something on every page, and a paused queue so that it stays the same.
func busyWorkshop(t *testing.T) *e2e.Agent {
	a := start(t, usual)
	w := newDraftWorkspace(t, a)
	var planned struct{ Added []string }
	w.post("film/shots", `{"shots":[{"title":"Shot 1"},{"title":"Shot 2","prompt":"Fog"},{"title":"Pier","prompt":"Rain"}]}`, &planned)
	still := w.make(planned.Added[0], `"template":"sketch_text_to_image.json"`)
	w.post("film/references", fmt.Sprintf(`{"name":"Red","value":"%s [output]"}`, still.File.Filename), nil)
	draft := w.make(planned.Added[1], shortDraftFrom(still.File.Filename+" [output]"))
	w.post("takes/mark", fmt.Sprintf(`{"ids":[%q,%q],"mark":"star"}`, still.ID, draft.ID), nil)
	w.post("cut/add", fmt.Sprintf(`{"ids":[%q]}`, draft.ID), nil)
	upload(t, w.ann, nil, "corrupt.png", []byte("\x89PNG\r\n\x1a\n and no more"))
	w.post("new", fmt.Sprintf(`{"shot":{"id":%q},%s}`, planned.Added[1], shortDraftFrom("corrupt.png")), nil)
	allEnded(t, w.ann)
	w.make(planned.Added[0], `"template":"sketch_text_to_image.json"`) // The prompt bar starts from the latest take.
	sendFiveMessages(t, a)
	for range 2 {
		w.post("new", fmt.Sprintf(`{"shot":{"id":%q},"template":"sketch_text_to_image.json"}`, planned.Added[0]), nil)
	}
	a.Client("user002").JSON(t, "POST", "/workshop/hand", map[string]string{"text": "Help"}, nil)
	return a
}

// openButtonPage opens one of user001's pages, or the dashboard's if the name begins with #.
func openButtonPage(t *testing.T, a *e2e.Agent, name string) *buttonPage {
	ann := a.Client("user001")
	b := &buttonPage{t: t, root: "body", ready: `document.querySelector("button.me") && !document.querySelector("[aria-busy=true]")`}
	_, _, b.reply, _ = ann.Do("GET", "/workshop/class", nil)
	options := browser.Options{URL: a.URL + "/user001/workshop/" + name, User: ann.User, Password: ann.Pass, ReducedMotion: true}
	switch {
	case name == "access":
		options.URL = a.URL + "/user001/workshop/"
	case name == "comfyui":
		options.URL, b.root = a.URL+"/user001/", "#workshop"
		// The panel reads the waiting jobs a moment after everything else.
		b.ready = `document.querySelector(".destination:not([hidden])") && !app.extensionManager.spinner && document.querySelector("#workshop").textContent.includes("more waiting")`
	case name[0] == '#':
		options.URL, options.User, options.Password = a.URL+"/admin/", "admin", "secret-admin"
		b.reply, b.ready = []byte("{}"), `document.querySelector("#live .pill") && !document.querySelector("main > .nothing, [aria-busy=true]")`
	}
	b.tab = browser.Open(t, options)
	b.tab.Screen(1440, 900, false)
	if strings.HasPrefix(name, "#") {
		wait(b.tab, "#live .pill")
		showPage(b.tab, name[1:])
	}
	b.tab.WaitQuiet()
	b.watch()
	b.start = b.names()
	return b
}

// doubleClickButtons crawls each page, and plays the seeds in COMFYUME_TEST_SEEDS. The first double-clicks every button,
// and each later one a sample. A seed chooses their order, and whether the reply arrives between the clicks.
func doubleClickButtons(t *testing.T, minChanging int, pages ...string) {
	t.Parallel()
	const sampleOneIn = 50
	a, seen := busyWorkshop(t), map[string]bool{}
	var crawled, total, changing, clicks int
	for n, name := range pages {
		t.Run(name, func(t *testing.T) {
			found := openButtonPage(t, a, name).crawl(seen)
			crawled++
			total += len(found)
			changing += len(slices.DeleteFunc(slices.Clone(found), func(f foundButton) bool { return len(f.outcome.Sent) == 0 }))
			for i, seed := range testSeeds(t, "1-3") {
				random := rand.New(rand.NewPCG(seed, uint64(n)))
				for _, at := range random.Perm(len(found)) {
					if i == 0 || random.IntN(sampleOneIn) == 0 {
						found[at].check([]clickStyle{beforeReply, afterReply}[random.IntN(2)])
						clicks++
					}
				}
			}
		})
	}
	t.Logf("%d double clicks on %d buttons: %d send a change, and the rest open a dialog, a window or a download", clicks, total, changing)
	if crawled == len(pages) && changing < minChanging { // -run can leave pages out.
		t.Errorf("only %d buttons send a change, want at least %d", changing, minChanging)
	}
}

func TestEveryButtonDoubleClicked(t *testing.T) {
	doubleClickButtons(t, 130, "film", "cut", "shared", "uploads", "files", "access", "help", "comfyui",
		"#class", "#queue", "#people", "#plan", "#screening", "#checklist", "#templates", "#machines", "#connections", "#storage", "#activity")
}

func TestSomeButtonsDoubleClicked(t *testing.T) {
	doubleClickButtons(t, 45, "uploads", "comfyui", "#queue")
}
