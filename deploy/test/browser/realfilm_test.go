//go:build real

package browser_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const (
	stillTemplate = "flux2_klein_4b_text_to_image"
	clipFrames    = 25 // of the small LTX-2 templates
)

// realFilm is one participant's way from a prompt to a screened cut.
type realFilm struct {
	*realClass
	desk   *browser.Page
	seen   map[string]bool // take IDs
	shots  []filmTake      // in the order that they were made
	cut    []filmClip
	clicks map[string]int
}

type filmTake struct {
	classTake
	Kind, Mark string
	ShotTitle  string `json:"shot_title"`
}

// TestRealFilm makes a film on the Desk without opening ComfyUI's canvas, and then reproduces
// every take in a plain ComfyUI.
func TestRealFilm(t *testing.T) {
	c := &realClass{classFixture: newClassFixture(t)}
	runTool(t, c.python, filepath.Join(tinyTemplates, "write_templates.py"), c.templates, c.modelHub, "--official", officialTemplate+".json")
	runTool(t, "cp", "-R", c.models, filepath.Join(c.root, "models"))
	c.agent = e2e.Start(t, e2e.Options{
		StateDir: c.folder(t, "state"),
		Args: []string{
			"--comfyui-dir", c.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t),
			"--models-dir", c.folder(t, "models"), "--templates", c.templates,
		},
	})
	c.api, c.browser = c.agent.Client("user001"), browser.NewBrowser(t)
	waitForNode(t, c.api, "LTXVImgToVideoInplace")
	f := &realFilm{realClass: c, seen: map[string]bool{}, clicks: map[string]int{}}
	f.desk = browser.Open(t, browser.Options{URL: c.api.Base + "/workshop/desk", User: c.api.User, Password: c.api.Pass, FrontendLabel: "desk", Browser: c.browser})
	f.desk.Screen(1440, 900, false)
	for _, step := range []struct {
		name string
		run  func(*testing.T, *browser.Page)
	}{
		{"still", f.makeStill},
		{"video", f.makeVideo},
		{"variations", f.makeVariations},
		{"next shot", f.makeNextShot},
		{"text to video", f.makeVideoFromText},
		{"export takes", f.exportTakes},
		{"cut", f.edit},
		{"render", f.render},
		{"export for editing", f.exportCut},
		{"screen", f.screen},
		{"plain ComfyUI", func(t *testing.T, _ *browser.Page) { c.rerunInPlainComfyUI(t) }},
	} {
		if !t.Run(step.name, func(t *testing.T) { step.run(t, f.desk.In(t)) }) {
			keep(f.desk, "film-failed")
			return // Each step needs the ones before it.
		}
	}
	fmt.Printf("film clicks_still=%d clicks_video=%d clicks_variations=%d clicks_next_shot=%d exported=%d identical_in_plain_comfyui=%d\n",
		f.clicks["still"], f.clicks["video"], f.clicks["variations"], f.clicks["next"], len(c.exported), c.identical)
}

// countClicks counts the user's clicks on the page until the returned function is called.
func (f *realFilm) countClicks(t *testing.T, p *browser.Page, goal string) func() {
	p.Text(`window.clicks = 0, window.counter ??= (addEventListener("pointerdown", () => clicks++, true), true), ""`)
	return func() { f.clicks[goal] = readJSON[int](t, p, "clicks") }
}

// show keeps a screenshot at phone and laptop width.
func (f *realFilm) show(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	f.pictures++
	p.Screen(390, 844, false)
	look(t, p, fmt.Sprintf("film-%02d-%s-phone", f.pictures, name))
	p.Screen(1440, 900, false)
	look(t, p, fmt.Sprintf("film-%02d-%s", f.pictures, name))
}

// newTakes waits for n more takes, and returns them oldest first.
func (f *realFilm) newTakes(t *testing.T, n int) []filmTake {
	t.Helper()
	var list struct{ Takes []filmTake }
	e2e.Until(t, 3*classTimeout, fmt.Sprint(n, " new takes"), func() bool {
		var failures struct{ Failures []any }
		if f.api.JSON(t, "GET", "/workshop/failures", nil, &failures); len(failures.Failures) > 0 {
			t.Fatalf("a job failed: %v", failures)
		}
		list.Takes = nil
		f.api.JSON(t, "GET", "/workshop/takes", nil, &list)
		list.Takes = slices.DeleteFunc(list.Takes, func(take filmTake) bool { return f.seen[take.ID] || take.N == 0 || take.Kind == "film" && !take.Poster })
		return len(list.Takes) == n
	})
	for _, take := range list.Takes {
		f.seen[take.ID] = true
	}
	slices.Reverse(list.Takes)
	return list.Takes
}

func (f *realFilm) queue(t *testing.T, p *browser.Page, prompt, name string) {
	t.Helper()
	waitFor(t, p, "the prompt has the focus", `document.activeElement.matches("[data-new-take] [name=prompt]")`)
	p.Type(prompt)
	f.show(t, p, name)
	p.Click("^Queue take$")
	waitFor(t, p, "the dialog has closed", `!document.querySelector("dialog.new-take")`)
}

func (f *realFilm) sources(t *testing.T, take filmTake) string {
	var detail struct {
		From []struct {
			Kind, Take string
			Frame      int
		}
	}
	f.api.JSON(t, "GET", "/workshop/takes/"+take.ID, nil, &detail)
	return fmt.Sprint(detail.From)
}

func (f *realFilm) makeStill(t *testing.T, p *browser.Page) {
	wait(p, "[data-template]")
	f.show(t, p, "empty-desk")
	defer f.countClicks(t, p, "still")()
	p.ClickOn(`[data-template="`+stillTemplate+`.json"]`, 1)
	f.queue(t, p, "A harbour at dawn", "still-form")
	if f.shots = f.newTakes(t, 1); f.shots[0].Kind != "picture" || f.shots[0].Prompt != "A harbour at dawn" {
		t.Errorf("the still is %+v", f.shots[0])
	}
}

func (f *realFilm) makeVideo(t *testing.T, p *browser.Page) {
	p.WaitText("Latest take: A harbour at dawn")
	defer f.countClicks(t, p, "video")()
	p.Click("^New take$")
	p.ClickOn(`dialog [data-template="`+officialTemplate+`.json"]`, 1)
	f.queue(t, p, "Boats drift", "video-form")
	still := f.shots[0]
	f.shots = f.newTakes(t, 1)
	if got, want := f.sources(t, f.shots[0]), "[{take "+still.ID+" 0}]"; got != want {
		t.Errorf("the video came from %s, want %s", got, want)
	}
}

func (f *realFilm) makeVariations(t *testing.T, p *browser.Page) {
	p.WaitText("Latest take: Boats drift")
	counted := f.countClicks(t, p, "variations")
	p.Click("^Variations$")
	p.WaitText("of GPU time")
	f.show(t, p, "variations-form")
	p.Click("^Queue 4 takes$")
	counted()
	batch, pictures := f.newTakes(t, 4), map[string]bool{}
	for _, take := range append(batch, f.shots[0]) {
		picture, _, _ := strings.Cut(decodedStreams(t, writeTemp(t, download(t, f.api, take.File))), "\n")
		pictures[picture] = true
	}
	if len(pictures) != 5 {
		t.Errorf("the take and its four variations have %d different pictures", len(pictures))
	}
	p.Click("^Play together$")
	p.WaitText(fmt.Sprint(" of ", clipFrames))
	p.Type("l")
	waitFor(t, p, "all four play", `[...document.querySelectorAll(".variations video")].filter((v) => v.played.length > 0).length === 4`)
	p.Type("k3")
	wait(p, ".variations figure:nth-child(3) .star[aria-pressed=true]")
	f.show(t, p, "variations")
	f.shots[0] = batch[2]
}

func (f *realFilm) makeNextShot(t *testing.T, p *browser.Page) {
	counted := f.countClicks(t, p, "next")
	p.ClickOn(".variations figure:nth-child(3) figcaption button:last-child", 1)
	p.Click("^Continue from last frame$")
	f.queue(t, p, "Gulls take off", "next-shot-form")
	counted()
	next := f.newTakes(t, 1)[0]
	if got, want := f.sources(t, next), fmt.Sprintf("[{frame %s %d}]", f.shots[0].ID, clipFrames-1); got != want {
		t.Errorf("the next shot came from %s, want %s", got, want)
	}
	f.shots = append(f.shots, next)
	p.Goto(f.api.Base + "/workshop/takes#" + next.ID)
	p.Reload()
	p.WaitText(fmt.Sprintf("(frame %d)", clipFrames))
	f.show(t, p, "lineage")
}

func (f *realFilm) makeVideoFromText(t *testing.T, p *browser.Page) {
	p.Goto(f.api.Base + "/workshop/desk")
	p.Click("^New take$")
	p.ClickOn(`dialog [data-template="`+distilledTemplate+`.json"]`, 1)
	f.queue(t, p, "The ferry arrives", "text-form")
	f.shots = append(f.shots, f.newTakes(t, 1)...)
	f.api.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{f.shots[1].ID, f.shots[2].ID}, "mark": "star"}, nil)
	p.Goto(f.api.Base + "/workshop/takes")
	p.WaitText("The ferry arrives")
	p.WaitQuiet()
	f.show(t, p, "takes")
}

func (f *realFilm) fetch(t *testing.T, path string) []byte {
	t.Helper()
	code, _, content, err := f.api.Do("GET", path, nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("%s answered %d, %v", path, code, err)
	}
	return content
}

func (f *realFilm) exportTakes(t *testing.T, _ *browser.Page) {
	f.home = f.folder(t, "export/ComfyUI")
	if f.exported = unpack(t, f.fetch(t, "/workshop/takes/home.zip"), f.home); len(f.exported) != len(f.seen) {
		t.Errorf("exported %q, want %d takes", f.exported, len(f.seen))
	}
}
