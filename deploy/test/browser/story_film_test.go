//go:build browser

package browser_test

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// filmTemplates names the templates that a film is made with, and what they produce.
type filmTemplates struct {
	still, imageToVideo, textToVideo string
	frames                           int      // of each video
	models                           []string // that the Sources page must name
}

// filmStory is one participant's way through Getting started, to a cut that is exported and screened.
type filmStory struct {
	*story
	templates    filmTemplates
	desk         *browser.Page
	boardBrowser *browser.Browser
	seen         map[string]bool // take IDs
	shots        []filmTake      // in the order that they were made
	cut          []filmClip
	clicks       map[string]int
}

func TestParticipantStory(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	c := &story{agent: e2e.Start(t, e2e.Options{Env: []string{slowPosters(t)}}), silent: true}
	f := newFilmStory(t, c, filmTemplates{still: "sketch_text_to_image", imageToVideo: "sketch_image_to_video", textToVideo: "sketch_text_to_video", frames: 48})
	f.play(t, f.desk, f.shootingSteps()...)
	f.play(t, f.desk, f.editingSteps()...)
}

// slowPosters returns a PATH whose ffmpeg takes two seconds longer for a poster. As with a real video,
// a job then ends well after it has announced its output.
func slowPosters(t *testing.T) string {
	ffmpeg, err := exec.LookPath("ffmpeg")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	script := fmt.Sprintf("#!/bin/sh\ncase \"$*\" in *mjpeg*) sleep 2 ;; esac\nexec %q \"$@\"\n", ffmpeg)
	// An agent that runs as root starts ffmpeg as another user.
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755), os.WriteFile(filepath.Join(dir, "ffmpeg"), []byte(script), 0o755)); err != nil {
		t.Fatal(err)
	}
	return "PATH=" + dir + string(os.PathListSeparator) + os.Getenv("PATH")
}

// newFilmStory signs the participant and the instructor in with their links, and opens the Desk.
func newFilmStory(t *testing.T, c *story, templates filmTemplates) *filmStory {
	link := func(user string) string {
		return regexp.MustCompile(`http\S+`).FindString(runTool(t, e2e.Binary(t), "user", "link", user, "--state-dir", c.agent.StateDir))
	}
	c.api, c.browser = c.agent.Client("user001"), browser.NewBrowser(t)
	f := &filmStory{story: c, templates: templates, boardBrowser: browser.NewBrowser(t), seen: map[string]bool{}, clicks: map[string]int{}}
	canvas := browser.Open(t, browser.Options{URL: link(c.api.User), FrontendLabel: "ComfyUI", Browser: c.browser, ReducedMotion: true})
	canvas.Submit()
	canvas.WaitAppReady()
	canvas.CloseDialogs()
	canvas.Click("^My desk$")
	f.desk = c.browser.Window(t, browser.Options{URL: c.api.Base + "/workshop/desk", FrontendLabel: "desk"})
	f.desk.Screen(1440, 900, false)
	canvas.Goto("about:blank") // ComfyUI's page keeps a core busy.
	f.board = browser.Open(t, browser.Options{URL: link("admin"), FrontendLabel: "dashboard", Browser: f.boardBrowser})
	f.board.Submit()
	f.board.Screen(1440, 900, false)
	return f
}

func (f *filmStory) shootingSteps() []storyStep {
	return []storyStep{
		{"still", f.makeStill},
		{"video", f.makeVideo},
		{"variations", f.makeVariations},
		{"next shot", f.makeNextShot},
		{"pause", f.makeVideoDuringPause},
	}
}

type filmTake struct {
	classTake
	Kind, Mark string
	ShotTitle  string `json:"shot_title"`
}

// countClicks counts the user's clicks on the page until the returned function is called.
func (f *filmStory) countClicks(t *testing.T, p *browser.Page, goal string) func() {
	p.Text(`window.clicks = 0, window.counter ??= (addEventListener("pointerdown", () => clicks++, true), true), ""`)
	return func() { f.clicks[goal] = readJSON[int](t, p, "clicks") }
}

// show keeps a screenshot at phone and laptop width.
func (f *filmStory) show(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	f.pictures++
	p.Screen(390, 844, false)
	look(t, p, fmt.Sprintf("film-%02d-%s-phone", f.pictures, name))
	p.Screen(1440, 900, false)
	look(t, p, fmt.Sprintf("film-%02d-%s", f.pictures, name))
}

// newTakes waits for n more takes, and returns them oldest first.
func (f *filmStory) newTakes(t *testing.T, n int) []filmTake {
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

func (f *filmStory) queue(t *testing.T, p *browser.Page, prompt, name string) {
	t.Helper()
	waitFor(t, p, "the prompt has the focus", `document.activeElement.matches("[data-new-take] [name=prompt]")`)
	p.Type(prompt)
	f.show(t, p, name)
	p.Click("^Queue take$")
	waitFor(t, p, "the dialog has closed", `!document.querySelector("dialog.new-take")`)
}

func (f *filmStory) sources(t *testing.T, take filmTake) string {
	var detail struct {
		From []struct {
			Kind, Take string
			Frame      int
		}
	}
	f.api.JSON(t, "GET", "/workshop/takes/"+take.ID, nil, &detail)
	return fmt.Sprint(detail.From)
}

// goTo follows a link in the page's navigation.
func goTo(p *browser.Page, page string) {
	link := fmt.Sprintf(`nav a[href=%q]`, page)
	p.ClickOn(link, 1)
	wait(p, link+"[aria-current]")
}

// openTake opens a take in the player, once Takes shows it under its shot with its number.
func openTake(p *browser.Page, take filmTake) {
	p.ClickOn(fmt.Sprintf(`.cell[title^="Take %d · %s"]`, take.N, take.ShotTitle), 1)
	wait(p, "dialog.player[open]")
}

func closePlayer(p *browser.Page) {
	p.ClickOn(`.player [aria-label="Close"]`, 1)
	p.When(`!document.querySelector("dialog[open]")`)
}

// star stars a take in the player, and waits until the server has the mark.
func (f *filmStory) star(t *testing.T, p *browser.Page, take filmTake) {
	t.Helper()
	p.ClickOn(".player .star", 1)
	e2e.Until(t, classTimeout, "the star is saved", func() bool {
		var saved filmTake
		f.api.JSON(t, "GET", "/workshop/takes/"+take.ID, nil, &saved)
		return saved.Mark == "star"
	})
}

func (f *filmStory) makeStill(t *testing.T, p *browser.Page) {
	wait(p, "[data-template]")
	f.show(t, p, "empty-desk")
	counted := f.countClicks(t, p, "still")
	p.ClickOn(`[data-template="`+f.templates.still+`.json"]`, 1)
	chooseShape(p, "16:9")
	f.queue(t, p, "A harbour at dawn", "still-form")
	counted()
	goTo(p, "takes")
	if f.shots = f.newTakes(t, 1); f.shots[0].Kind != "picture" || f.shots[0].Prompt != "A harbour at dawn" {
		t.Errorf("the still is %+v", f.shots[0])
	}
}

func chooseShape(p *browser.Page, name string) {
	wait(p, "dialog [name=shape]")
	p.Text(fmt.Sprintf(`{ const shape = document.querySelector("dialog [name=shape]");
		shape.value = [...shape.options].find((option) => option.text === %q).value;
		String(shape.dispatchEvent(new Event("change", { bubbles: true }))) }`, name))
}

func (f *filmStory) makeVideo(t *testing.T, p *browser.Page) {
	defer f.countClicks(t, p, "video")()
	still := f.shots[0]
	openTake(p, still)
	p.Click("^Use this image$")
	f.queue(t, p, "Boats drift", "video-form")
	f.shots = f.newTakes(t, 1)
	if got, want := f.sources(t, f.shots[0]), "[{take "+still.ID+" 0}]"; got != want {
		t.Errorf("the video came from %s, want %s", got, want)
	}
}

func (f *filmStory) makeVariations(t *testing.T, p *browser.Page) {
	closePlayer(p)
	counted := f.countClicks(t, p, "variations")
	openTake(p, f.shots[0])
	p.Click("^Variations$")
	p.WaitText("of GPU time")
	f.show(t, p, "variations-form")
	p.Click("^Queue 4 takes$")
	counted()
	waitFor(t, p, "the dialog has closed", `!document.querySelector("dialog.new-take")`)
	closePlayer(p)
	batch, pictures := f.newTakes(t, 4), map[string]bool{}
	for _, take := range append(batch, f.shots[0]) {
		picture, _, _ := strings.Cut(decodedStreams(t, writeTemp(t, download(t, f.api, take.File))), "\n")
		pictures[picture] = true
	}
	if len(pictures) != 5 {
		t.Errorf("the take and its four variations have %d different pictures", len(pictures))
	}
	p.WaitText("Your variations are ready")
	p.Click("^Play together$")
	p.WaitText(fmt.Sprint(" of ", f.templates.frames))
	p.Type("l")
	waitFor(t, p, "all four play", `[...document.querySelectorAll(".variations video")].filter((v) => v.played.length > 0).length === 4`)
	p.Type("k3")
	wait(p, ".variations figure:nth-child(3) .star[aria-pressed=true]")
	f.show(t, p, "variations")
	f.shots[0] = batch[2]
}

func (f *filmStory) makeNextShot(t *testing.T, p *browser.Page) {
	counted := f.countClicks(t, p, "next")
	p.ClickOn(".variations figure:nth-child(3) figcaption button:last-child", 1)
	p.Click("^Continue from last frame$")
	f.queue(t, p, "Gulls take off", "next-shot-form")
	counted()
	next := f.newTakes(t, 1)[0]
	if got, want := f.sources(t, next), fmt.Sprintf("[{frame %s %d}]", f.shots[0].ID, f.templates.frames-1); got != want {
		t.Errorf("the next shot came from %s, want %s", got, want)
	}
	f.shots = append(f.shots, next)
	closePlayer(p)
	openTake(p, next)
	p.WaitText(fmt.Sprintf("(frame %d)", f.templates.frames))
	f.show(t, p, "lineage")
	f.star(t, p, next)
	closePlayer(p)
}

func (f *filmStory) makeVideoDuringPause(t *testing.T, p *browser.Page) {
	const reason = "Back after lunch"
	board := f.board.In(t)
	board.Click("^Pause$")
	setField(board, "Reason", reason)
	confirm(t, board)

	goTo(p, "desk")
	p.Click("^New take$")
	p.ClickOn(`dialog [data-template="`+f.templates.textToVideo+`.json"]`, 1)
	f.queue(t, p, "The ferry arrives", "text-form")
	p.WaitText(reason)
	board.WaitText("1 job waiting")
	goTo(p, "takes")
	p.WaitText("Gulls take off")

	board.Click("^Resume$")
	take := f.newTakes(t, 1)[0]
	f.shots = append(f.shots, take)
	openTake(p, take)
	f.star(t, p, take)
	closePlayer(p)
	p.WaitQuiet()
	f.show(t, p, "takes")
}
