//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	classZone    = "Australia/Sydney"
	classTimeout = 5 * time.Minute
)

// realClass is one class with an instructor and a participant, against a real ComfyUI.
type realClass struct {
	*classFixture
	agent     *e2e.Agent
	api       *e2e.Client // the participant's
	browser   *browser.Browser
	board     *browser.Page // the instructor's dashboard
	list      []classTemplate
	drafts    []draft
	overnight []classTake
	home      string   // the base folder of the participant's own ComfyUI, with the export copied in
	exported  []string // the takes in the export, relative to its Takes folder
	identical int      // how many of them plain ComfyUI reproduced
	pictures  int      // screenshots taken
}

// draft is a job that the participant ran from the page, and its take.
type draft struct {
	classTemplate
	prompt, seed string
	take         classTake
}

type classTake struct {
	ID, Shot, Seed, Prompt, Job string
	N                           int
	Poster                      bool
	File                        e2e.Image
}

// TestRealClass plays a whole class in Chromium, with the browsers in Sydney and the server in UTC.
// The agent starts a real ComfyUI with its default settings plus --cpu.
func TestRealClass(t *testing.T) {
	c := &realClass{classFixture: newClassFixture(t)}
	c.list = c.classTemplates(t)
	c.agent = e2e.Start(t, e2e.Options{
		StateDir: c.folder(t, "state"), Env: []string{"TZ=UTC"},
		Args: []string{
			"--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t),
			"--models-dir", c.folder(t, "models"), "--templates", c.templates,
		},
	})
	c.api, c.browser = c.agent.Client("user001"), browser.NewBrowser(t)
	c.board = browser.Open(t, browser.Options{
		URL: c.agent.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", TimeZone: classZone,
	})
	c.board.Screen(1440, 900, false)
	for _, step := range []struct {
		name string
		run  func(*testing.T)
	}{
		{"time zone", c.acceptTimeZone},
		{"download", c.downloadModels},
		{"rehearse", c.rehearse},
		{"run", c.runTemplates},
		{"watch", c.playOnDashboard},
		{"compare", c.compare},
		{"overnight", c.renderOvernight},
		{"export", c.export},
		{"plain ComfyUI", c.rerunInPlainComfyUI},
	} {
		if !t.Run(step.name, step.run) {
			return // Each step needs the ones before it.
		}
	}
	fmt.Printf("class templates=%d drafts=%d overnight=%d exported=%d identical_in_plain_comfyui=%d\n",
		len(c.list), len(c.drafts), len(c.overnight), len(c.exported), c.identical)
}

// screenshot keeps a numbered screenshot, so that the files sort in the order of the class.
func (c *realClass) screenshot(p *browser.Page, name string) {
	c.pictures++
	keep(p, fmt.Sprintf("real-%02d-%s", c.pictures, name))
}

// open opens a page in the participant's browser.
func (c *realClass) open(t *testing.T, address string) *browser.Page {
	t.Helper()
	p := browser.Open(t, browser.Options{URL: address, FrontendLabel: "participant", Browser: c.browser, TimeZone: classZone})
	p.Screen(1440, 900, false)
	return p
}

func (c *realClass) admin(t *testing.T, path string, answer any) {
	t.Helper()
	client := &e2e.Client{Base: c.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
	client.JSON(t, "GET", path, nil, answer)
}

func (c *realClass) takes(t *testing.T) []classTake {
	t.Helper()
	var list struct{ Takes []classTake }
	c.api.JSON(t, "GET", "/workshop/takes", nil, &list)
	return list.Takes
}

// waitFor waits until a JavaScript expression is true.
func waitFor(t *testing.T, p *browser.Page, what, expression string) {
	t.Helper()
	e2e.Until(t, classTimeout, what, func() bool { return p.Text("String(Boolean("+expression+"))") == "true" })
}

// readJSON evaluates a JavaScript expression and decodes its value.
func readJSON[T any](t testing.TB, p *browser.Page, expression string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(p.Text("JSON.stringify("+expression+")")), &value); err != nil {
		t.Fatal(err)
	}
	return value
}
