//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"net/url"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestCarelessPerson plays the seeds in COMFYUME_TEST_SEEDS, such as 1-50, each in a new workshop. After every step,
// each text that was saved or queued must still be in its owner's workspace, and none may be in the other person's.
func TestCarelessPerson(t *testing.T) {
	t.Parallel()
	const steps = 12
	for _, seed := range testSeeds(t, "2-3") {
		t.Run(fmt.Sprint(seed), func(t *testing.T) {
			t.Parallel()
			c := newCarelessClass(t, seed)
			for range steps {
				c.step()
				c.checkWorkspaces()
			}
			t.Logf("kept %d saved and %d queued texts", len(c.saved), len(c.queued))
		})
	}
}

// carelessText matches what was typed. It begins with its author's username, which a shot's title capitalises.
var carelessText = regexp.MustCompile(`(?i)user00\dtext\d+x`)

var otherUser = map[string]string{"user001": "user002", "user002": "user001"}

type carelessClass struct {
	t        *testing.T
	random   *rand.Rand
	agent    *e2e.Agent
	url      string
	tabs     []*carelessTab
	typed    int
	loads    int               // of ComfyUI, which take most of the time
	isHidden bool              // the template "rain"
	edited   map[string]string // the text that was on the screen, by the one that was typed over it
	saved    map[string]bool
	queued   map[string]bool
}

type carelessComputer struct {
	name, user string
	browser    *browser.Browser
}

type carelessTab struct {
	*carelessComputer
	page   string // after the username in its address; empty for ComfyUI
	p      *browser.Page
	isOpen bool
}

// carelessTemplate has a prompt for Film and a prefix for the canvas. If it fails, that is after it has been queued.
func carelessTemplate(text string, fails bool) []byte {
	middle, values := "ImageInvert", `[]`
	if fails {
		middle, values = "SketchFail", `["raise"]`
	}
	return []byte(strings.NewReplacer("EmptyImage", "SketchImage", "[64,64,1,1]", `["Hills",64,64,1,"randomize"]`,
		"ImageInvert", middle, `"widgets_values":[]`, `"widgets_values":`+values).Replace(graphWithText(text)))
}

func newCarelessClass(t *testing.T, seed uint64) *carelessClass {
	dir := t.TempDir()
	requireOK(t, os.WriteFile(filepath.Join(dir, "rain.json"), carelessTemplate("RAIN", false), 0o600))
	requireOK(t, os.WriteFile(filepath.Join(dir, "storm.json"), carelessTemplate("STORM", true), 0o600))
	a := start(t, usual, "--templates", dir, "--default-template", "storm")
	c := &carelessClass{
		t: t, random: rand.New(rand.NewPCG(seed, 0)), agent: a, url: proxyTo(t, a, overPlainHTTP),
		edited: map[string]string{}, saved: map[string]bool{}, queued: map[string]bool{},
	}
	for _, user := range []string{"user001", "user002"} {
		text := c.newText(user, "")
		a.Client(user).JSON(t, "POST", "/userdata/workflows%2Fharbour.json", json.RawMessage(carelessTemplate(text, false)), nil)
		c.saved[text] = true
	}
	e2e.Until(t, 2*time.Minute, "a template has a form", func() bool {
		var form struct{ Fields []any }
		a.Client("user001").JSON(t, "GET", "/workshop/new?template=storm.json", nil, &form)
		return len(form.Fields) > 0
	})
	laptop := &carelessComputer{"laptop", "user001", browser.NewBrowser(t)}
	desktop := &carelessComputer{"desktop", "user001", browser.NewBrowser(t)}
	c.tabs = []*carelessTab{
		{carelessComputer: laptop},
		{carelessComputer: oneOf(c, desktop, desktop, laptop)},
		{carelessComputer: oneOf(c, desktop, laptop), page: "workshop/film"},
	}
	return c
}

func oneOf[T any](c *carelessClass, choices ...T) T { return choices[c.random.IntN(len(choices))] }

func (c *carelessClass) newText(user, shown string) string {
	c.typed++
	text := fmt.Sprintf("%stext%dx", user, c.typed)
	c.edited[text] = shown
	return text
}

func (c *carelessClass) step() {
	const maxLoads = 4
	tab := oneOf(c, c.tabs...)
	for tab.page == "" && !tab.isOpen && c.loads >= maxLoads {
		tab = oneOf(c, c.tabs...)
	}
	c.show(tab)
	actions := []func(*carelessTab){c.queueOnFilm, c.queueOnFilm, c.queueOnFilm, c.editAndRetry, c.editAndRetry}
	if tab.page == "" {
		actions = []func(*carelessTab){c.save, c.save, c.save, c.save, c.run, c.leaveUnsaved}
	}
	if tab.page != "" || c.loads < maxLoads {
		actions = append(actions, oneOf(c, c.reload, c.goBack))
	}
	if c.loads < maxLoads && c.typed > 5 {
		actions = append(actions, c.changeUser)
	}
	oneOf(c, actions...)(tab)
	c.checkTab(tab)
}

func (c *carelessClass) log(tab *carelessTab, words ...any) {
	c.t.Helper()
	c.t.Logf("%s, tab %d on the %s: %s", tab.user, slices.Index(c.tabs, tab)+1, tab.name, strings.TrimSpace(fmt.Sprintln(words...)))
}

// show switches to a tab, and loads its page if it has none or was signed out.
func (c *carelessClass) show(tab *carelessTab) {
	if tab.p == nil {
		tab.p = browser.Open(c.t, browser.Options{URL: c.url + "/login", Browser: tab.browser, ReducedMotion: true})
	}
	tab.p.BringToFront()
	if tab.isOpen {
		return
	}
	tab.p.Goto(c.url + "/" + tab.user + "/" + tab.page)
	tab.p.SignInAs(tab.user, c.agent.Client(tab.user).Pass)
	c.waitForPage(tab)
}

func (c *carelessClass) waitForPage(tab *carelessTab) {
	tab.isOpen = true
	if tab.page != "" {
		wait(tab.p, "button.me")
		waitForBar(tab.p)
		return
	}
	c.loads++
	wait(tab.p, "#workshop") // The page loads twice if someone else left work in the browser.
	tab.p.WaitAppReady()
	tab.p.CloseDialogs()
}

func (c *carelessClass) reload(tab *carelessTab) {
	c.log(tab, "reload")
	tab.p.Reload()
	c.waitForPage(tab)
}

func (c *carelessClass) goBack(tab *carelessTab) {
	c.log(tab, "open Uploads, and go back")
	tab.p.Goto(c.url + "/" + tab.user + "/workshop/uploads")
	wait(tab.p, "button.me")
	tab.p.Text(`setTimeout(() => history.back(), 200), ""`) // The script must return before its page is left.
	tab.p.When(`!location.pathname.endsWith("/uploads")`)
	c.waitForPage(tab)
}

// changeUser signs out and in again, or lets the other person sign in, with or without signing out first.
func (c *carelessClass) changeUser(tab *carelessTab) {
	next := oneOf(c, tab.user, otherUser[tab.user])
	signsOut := next == tab.user || oneOf(c, true, false)
	if signsOut {
		c.log(tab, "sign out")
		if tab.page == "" {
			tab.p.Click("^Sign out$")
			tab.p.WaitText("This browser is signed in as")
		} else {
			signOutFrom(tab.p)
		}
		tab.p.Submit()
		tab.p.WaitText("You're signed out")
	}
	tab.user, tab.isOpen = next, false
	c.log(tab, "sign in")
	c.show(tab)
	for _, other := range c.tabs {
		if other != tab && other.carelessComputer == tab.carelessComputer && other.isOpen {
			other.isOpen = false
			waitForSignInPage(other.p)
			c.checkTab(other)
		}
	}
}

// maybeInstruct lets the instructor replace, hide or show the template while someone is working on it.
func (c *carelessClass) maybeInstruct() {
	switch n := c.random.IntN(8); {
	case n == 0 || c.isHidden && n < 4:
		c.isHidden = !c.isHidden
		c.t.Log("instructor: hide the template:", c.isHidden)
		hideTemplate(c.t, c.agent, "rain", c.isHidden)
	case n == 1:
		c.t.Log("instructor: replace the template")
		text := fmt.Sprint("RAIN", c.typed)
		admin := &e2e.Client{Base: c.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
		admin.JSON(c.t, "POST", "/api/templates/add", map[string]any{"name": "rain.json", "replace": "rain", "file": carelessTemplate(text, false)}, nil)
		e2e.Until(c.t, time.Minute, "the new version", func() bool { return strings.Contains(userdata(c.t, c.agent.Client("user001"), "rain"), text) })
	}
}

// edit types a new text into the open workflow, or into a template or file that it opens first.
func (c *carelessClass) edit(tab *carelessTab) string {
	listed := readJSON[[]string](c.t, tab.p, canvasStore+`.persistedWorkflows.map((file) => file.filename).sort()`)
	name := oneOf(c, "", "", "rain", "rain", "storm", "harbour", "harbour", "harbour", oneOf(c, listed...))
	if name == "rain" && (c.isHidden || !slices.Contains(listed, name)) || name == "" && len(tab.p.Nodes()) == 0 {
		name = "harbour"
	}
	if name != "" {
		c.log(tab, "open", name)
		tab.p.OpenWorkflow(name + ".json")
		tab.p.WaitIdle(`new Promise((drawn) => requestAnimationFrame(() => drawn(true)))`)
	}
	shown := tab.p.Text(canvasPrefix)
	text := c.newText(tab.user, shown)
	c.log(tab, "type", text, "over", shown, "in", tab.p.ActiveWorkflow())
	editCanvas(c.t, tab.p, text)
	c.maybeInstruct()
	return text
}

func (c *carelessClass) leaveUnsaved(tab *carelessTab) { c.edit(tab) }

// save may only replace a text that was typed over, and only in the file that the tab showed as saved.
func (c *carelessClass) save(tab *carelessTab) {
	text := c.edit(tab)
	if open := tab.p.ActiveWorkflow(); !open.Temporary {
		file := c.read(tab.user, "/userdata/"+url.PathEscape(open.Path))
		for seen := c.edited[text]; seen != ""; seen = c.edited[seen] {
			if strings.Contains(file, seen) {
				delete(c.saved, seen)
			}
		}
	}
	c.log(tab, "save")
	pressSave(tab.p)
	c.saved[text] = true
}

func (c *carelessClass) run(tab *carelessTab) {
	text := c.edit(tab)
	c.log(tab, "run")
	tab.p.QueueByButton()
	c.waitForJob(tab, text)
	tab.p.WaitQuiet()
	tab.p.CloseDialogs()
}

func (c *carelessClass) waitForJob(tab *carelessTab, text string) {
	e2e.Until(c.t, time.Minute, text+" has run", func() bool { return strings.Contains(c.read(tab.user, "/history"), text) })
	c.queued[text] = true
}

func (c *carelessClass) queueOnFilm(tab *carelessTab) {
	template := oneOf(c, "rain", "storm", "storm")
	if c.isHidden {
		template = "storm"
	}
	c.log(tab, "choose", template)
	chooseTemplate(tab.p, template)
	c.queuePrompt(tab)
}

// queuePrompt types a new prompt and queues it. It must stay in the bar if the template was replaced or hidden meanwhile.
func (c *carelessClass) queuePrompt(tab *carelessTab) {
	p, text := tab.p, c.newText(tab.user, "")
	c.log(tab, "queue", text)
	p.ClickOn(".prompt-bar .text textarea", 1)
	typePrompt(p, text)
	c.maybeInstruct()
	if c.isHidden {
		chooseTemplate(p, "storm")
	}
	queueFromBar(p)
	c.waitForJob(tab, text)
}

// editAndRetry may only replace the failed prompt that it puts in the bar.
func (c *carelessClass) editAndRetry(tab *carelessTab) {
	const buttons = `document.querySelectorAll("[aria-label='Edit and retry']")`
	failures := len(c.failedJobs(tab.user))
	if failures == 0 {
		c.queueOnFilm(tab)
		return
	}
	becomes(c.t, tab.p, buttons+".length", fmt.Sprint(failures))
	tab.p.Text(fmt.Sprintf(`%s[%d].click(), ""`, buttons, c.random.IntN(failures)))
	tab.p.WaitQuiet()
	waitForBar(tab.p)
	shown := tab.p.Text(`[...document.querySelectorAll(".prompt-bar :is(textarea, input)")].map((field) => field.value).join(" ")`)
	c.log(tab, "edit and retry", shown)
	for _, text := range carelessText.FindAllString(shown, -1) {
		delete(c.queued, text)
	}
	c.queuePrompt(tab)
	waitUntilSaved(tab.p)
}

func (c *carelessClass) read(user, path string) string {
	status, _, body, err := c.agent.Client(user).Do("GET", path, nil)
	if err != nil || status != 200 {
		c.t.Fatalf("%s reads %s: %d, %v: %s", user, path, status, err, body)
	}
	return string(body)
}

func (c *carelessClass) failedJobs(user string) (ids []string) {
	var list struct {
		Failures []struct {
			ID string `json:"prompt_id"`
		}
	}
	c.agent.Client(user).JSON(c.t, "GET", "/workshop/failures", nil, &list)
	for _, failure := range list.Failures {
		ids = append(ids, failure.ID)
	}
	return ids
}

// checkWorkspaces looks where a person would: in the saved workflows, and in the takes and failed jobs on Film.
func (c *carelessClass) checkWorkspaces() {
	for user := range otherUser {
		client := c.agent.Client(user)
		var names []string
		var list struct{ Takes []struct{ Job string } }
		client.JSON(c.t, "GET", "/userdata?dir=workflows&recurse=true", nil, &names)
		client.JSON(c.t, "GET", "/workshop/takes", nil, &list)
		var files, jobs string
		for _, name := range names {
			files += userdata(c.t, client, strings.TrimSuffix(name, ".json"))
		}
		ids := c.failedJobs(user)
		for _, take := range list.Takes {
			ids = append(ids, take.Job)
		}
		for _, id := range ids {
			jobs += c.read(user, "/history/"+id)
		}
		c.wantAll(user, "saved", c.saved, files)
		c.wantAll(user, "queued", c.queued, jobs)
		rest := ""
		for _, path := range []string{"/history", "/workshop/takes", "/workshop/film", "/workshop/desk", "/workshop/shared", "/workshop/files"} {
			rest += c.read(user, path)
		}
		c.wantOnlyOwn(user, "the workspace", files+rest)
	}
}

func (c *carelessClass) wantAll(user, kind string, texts map[string]bool, found string) {
	for _, text := range slices.Sorted(maps.Keys(texts)) {
		if strings.HasPrefix(text, user) && !strings.Contains(found, text) {
			c.t.Fatalf("%s was %s, and is lost", text, kind)
		}
	}
}

// checkTab searches the page, its fields, its open workflows and the browser's storage.
func (c *carelessClass) checkTab(tab *carelessTab) {
	const onPage = `document.documentElement.textContent + [...document.querySelectorAll("textarea, input")].map((field) => field.value) +
		JSON.stringify(window.app?.extensionManager?.workflow.openWorkflows.map((open) => open.activeState))`
	c.wantOnlyOwn(tab.user, "the "+tab.name, tab.p.Read(onPage+"+"+stored)+tab.p.Read(inDatabases))
}

func (c *carelessClass) wantOnlyOwn(user, place, found string) {
	for _, text := range carelessText.FindAllString(found, -1) {
		if !strings.HasPrefix(strings.ToLower(text), user) {
			c.t.Fatalf("%s finds %s in %s", user, text, place)
		}
	}
}
