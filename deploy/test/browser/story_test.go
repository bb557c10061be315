//go:build browser

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The instructor's and the participant's stories run on sketch in `make check`, and the tests with a
// real ComfyUI reuse their steps. A step waits for the page to update itself, and never reloads it.

const (
	classZone     = "Australia/Sydney"
	classTimeout  = 5 * time.Minute
	screenedTitle = "Ferry at dawn"
)

// story holds what one step leaves for the next.
type story struct {
	agent     *e2e.Agent
	api       *e2e.Client      // the participant's
	browser   *browser.Browser // the participant's
	board     *browser.Page    // the instructor's dashboard
	list      []classTemplate
	drafts    []draft
	overnight []classTake
	home      string   // the base folder of the participant's own ComfyUI, which the export is copied into
	exported  []string // the takes in the export, relative to its Takes folder
	silent    bool     // sketch's videos have no audio
	pictures  int      // screenshots taken
}

type storyStep struct {
	name string
	run  func(*testing.T, *browser.Page)
}

// play runs each step as a subtest on a page. It stops at the first failure, because each step needs the ones before it.
func (c *story) play(t *testing.T, p *browser.Page, steps ...storyStep) {
	t.Helper()
	for _, step := range steps {
		if !t.Run(step.name, func(t *testing.T) { step.run(t, p.In(t)) }) {
			c.screenshot(p, "failed")
			t.FailNow()
		}
	}
}

// signInInstructor opens the dashboard in a browser whose time zone differs from the server's.
func (c *story) signInInstructor(t *testing.T) {
	t.Helper()
	c.board = browser.Open(t, browser.Options{URL: c.agent.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", TimeZone: classZone})
	c.board.Screen(1440, 900, false)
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

// classTemplate is a template that saves a result.
type classTemplate struct {
	name  string
	video bool
}

// screenshot keeps a numbered screenshot, so that the files sort in the order of the class.
func (c *story) screenshot(p *browser.Page, name string) {
	c.pictures++
	keep(p, fmt.Sprintf("story-%02d-%s", c.pictures, name))
}

// open opens a page in the participant's browser.
func (c *story) open(t *testing.T, address string) *browser.Page {
	t.Helper()
	p := browser.Open(t, browser.Options{URL: address, FrontendLabel: "participant", Browser: c.browser, TimeZone: classZone})
	p.Screen(1440, 900, false)
	return p
}

func (c *story) admin(t *testing.T, path string, answer any) {
	t.Helper()
	client := &e2e.Client{Base: c.agent.URL + "/admin", User: "admin", Pass: "secret-admin"}
	client.JSON(t, "GET", path, nil, answer)
}

func (c *story) takes(t *testing.T) []classTake {
	t.Helper()
	var list struct{ Takes []classTake }
	c.api.JSON(t, "GET", "/workshop/takes", nil, &list)
	return list.Takes
}

// waitForPlayback waits until the video at a selector has played, with its audio.
func (c *story) waitForPlayback(t *testing.T, p *browser.Page, selector string) {
	t.Helper()
	waitFor(t, p, selector+" plays", c.hasPlayed(selector))
}

// hasPlayed returns a JavaScript expression that is true once the video at a selector has played, with its audio.
func (c *story) hasPlayed(selector string) string {
	return fmt.Sprintf(
		`((v) => v?.played.length > 0 && v.videoWidth > 0 && !v.muted && (%t || v.webkitAudioDecodedByteCount > 0))(document.querySelector(%q))`, c.silent, selector)
}

// waitFor waits until a JavaScript expression is true.
func waitFor(t *testing.T, p *browser.Page, what, expression string) {
	t.Helper()
	e2e.Until(t, classTimeout, what, func() bool { return p.Read("String(Boolean("+expression+"))") == "true" })
}

// readJSON evaluates a JavaScript expression and decodes its value.
func readJSON[T any](t testing.TB, p *browser.Page, expression string) (value T) {
	t.Helper()
	if err := json.Unmarshal([]byte(p.Text("JSON.stringify("+expression+")")), &value); err != nil {
		t.Fatal(err)
	}
	return value
}

// runTool runs a program that must succeed, and returns its standard output.
func runTool(t testing.TB, name string, args ...string) string {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), name, args...)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("%s %s: %v\n%s", name, strings.Join(args, " "), err, stderr.Bytes())
	}
	return string(out)
}

// decodedStreams returns one line for each stream of a media file: its index, type and the SHA-256
// of its decoded content. The files themselves cannot be compared, because they embed the workflow.
func decodedStreams(t *testing.T, file string) string {
	t.Helper()
	return runTool(t, "ffmpeg", "-v", "error", "-i", file, "-map", "0", "-f", "streamhash", "-")
}

func writeTemp(t *testing.T, content []byte) string {
	t.Helper()
	file := filepath.Join(t.TempDir(), "media")
	lay(t, file, content)
	return file
}

func fileText(t *testing.T, path string) string {
	t.Helper()
	content, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	return string(content)
}

func download(t *testing.T, c *e2e.Client, file e2e.Image) []byte {
	t.Helper()
	code, _, content, err := c.Do("GET", file.Path(), nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("%s answered %d, %v", file.Path(), code, err)
	}
	return content
}
