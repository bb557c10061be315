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
	still, fromReference, imageToVideo, textToVideo string
	frames                                          int      // of each video
	models                                          []string // that the Sources page must name
}

// filmStory is one participant's way through Getting started, to a cut that is exported and screened.
type filmStory struct {
	*story
	templates    filmTemplates
	page         *browser.Page
	boardBrowser *browser.Browser
	seen         map[string]bool // take IDs
	still        filmTake
	shots        []filmTake // in the order that they were made
	cut          []filmClip
	clicks       map[string]int

	queueOverWiFi func(*browser.Page) // set on an unreliable link, where the story takes no screenshots
}

func TestParticipantStory(t *testing.T) {
	t.Parallel()
	f := newSketchStory(t)
	f.play(t, f.page, f.shootingSteps()...)
	f.play(t, f.page, f.editingSteps()...)
	f.play(t, f.page, f.secondDaySteps()...)
}

func newSketchStory(t *testing.T) *filmStory {
	browser.Require(t)
	dir := t.TempDir()
	examples, _ := filepath.Glob("../../../roles/gateway/templates/workflows/sketch_*.json") // The pattern is valid.
	runTool(t, "cp", append(examples, "testdata/sketch_image_from_reference.json", dir)...)
	c := &story{agent: e2e.Start(t, e2e.Options{Env: []string{slowPosters(t)}, Args: []string{"--templates", dir}}), silent: true}
	return newFilmStory(t, c, filmTemplates{
		still: "sketch_text_to_image", fromReference: "sketch_image_from_reference", imageToVideo: "sketch_image_to_video", textToVideo: "sketch_text_to_video", frames: 48,
	})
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

// newFilmStory signs the participant and the instructor in with their links, which opens Film.
func newFilmStory(t *testing.T, c *story, templates filmTemplates) *filmStory {
	link := func(user string) string {
		return regexp.MustCompile(`http\S+`).FindString(runTool(t, e2e.Binary(t), "user", "link", user, "--state-dir", c.agent.StateDir))
	}
	c.api, c.browser = c.agent.Client("user001"), browser.NewBrowser(t)
	f := &filmStory{story: c, templates: templates, boardBrowser: browser.NewBrowser(t), seen: map[string]bool{}, clicks: map[string]int{}}
	f.page = browser.Open(t, browser.Options{URL: link(c.api.User), FrontendLabel: "film", Browser: c.browser})
	f.page.Click("^Open my film$")
	wait(f.page, "main.film")
	f.page.Screen(1440, 900, false)
	f.board = browser.Open(t, browser.Options{URL: link("admin"), FrontendLabel: "dashboard", Browser: f.boardBrowser})
	f.board.Submit()
	f.board.Screen(1440, 900, false)
	return f
}

func (f *filmStory) shootingSteps() []storyStep {
	return []storyStep{
		{"shot list", f.pasteShotList},
		{"reference", f.makeReference},
		{"still", f.makeStill},
		{"video", f.makeVideo},
		{"variations", f.makeVariations},
		{"next shot", f.makeNextShot},
		{"failure", f.editAndRetry},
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
	if f.queueOverWiFi != nil {
		return
	}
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

// queue replaces the prompt, unless it is "", and queues a take.
func (f *filmStory) queue(t *testing.T, p *browser.Page, prompt, name string) {
	t.Helper()
	waitForBar(p)
	if prompt != "" {
		p.When(`document.activeElement.matches(".prompt-bar [name=prompt]")`)
		p.Text(`document.activeElement.select(), ""`)
		p.Type(prompt)
	}
	f.show(t, p, name)
	if f.queueOverWiFi != nil {
		f.queueOverWiFi(p)
		return
	}
	queueFromBar(p)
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
	link := fmt.Sprintf(`nav a[href^=%q]`, page)
	p.ClickOn(link, 1)
	wait(p, link+"[aria-current]")
}

// openTake opens a take in the player, once Film shows it in its shot with its number.
func openTake(p *browser.Page, take filmTake) {
	clickTile(p, fmt.Sprintf("Take %d · %s", take.N, take.ShotTitle))
	wait(p, "dialog.player[open]")
}

func closePlayer(p *browser.Page) {
	p.ClickOn(`.player [aria-label="Close"]`, 1)
	p.When(`!document.querySelector("dialog[open]") && !history.state?.dialog`)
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

func (f *filmStory) pasteShotList(t *testing.T, p *browser.Page) {
	wait(p, ".first [data-template]")
	f.show(t, p, "first-visit")
	defer f.countClicks(t, p, "list")()
	p.Click("^Paste a shot list$")
	p.CopyAndPaste(`<p>Here is your shot list.</p><ol>
		<li><strong>The keeper</strong><ul><li><strong>Prompt:</strong> A portrait of the old keeper<li>Duration: 5 s</ul>
		<li><strong>Boats drift</strong><ul><li><strong>Prompt:</strong> A harbour at dawn<li>Duration: 4 s</ul>
		<li><strong>Prompt:</strong> The ferry arrives<ul><li>Duration: 3 s</ul>
		<li><strong>Prompt:</strong> Night falls</ol><p>Would you like me to add lenses?</p>`)
	p.WaitText("Add 4 shots")
	f.show(t, p, "shot-list")
	p.Click("^Add 4 shots$")
	p.WaitText("4 shots, 0 chosen")
	p.When(barPrompt + ` === "A portrait of the old keeper"`)
}

func (f *filmStory) makeReference(t *testing.T, p *browser.Page) {
	defer f.countClicks(t, p, "reference")()
	chooseTemplate(p, f.templates.still)
	f.queue(t, p, "", "reference-form")
	f.still = f.newTakes(t, 1)[0]
	openTake(p, f.still)
	playerMenu(p, "^Save as reference$")
	wait(p, ".dialog [name=reference]:focus")
	p.Type("Keeper\r")
	p.WaitText("Saved Keeper as a reference")
	closePlayer(p)
}

func (f *filmStory) makeStill(t *testing.T, p *browser.Page) {
	defer f.countClicks(t, p, "still")()
	reference := f.still
	selectShot(p, "Boats drift")
	p.Click("^References$")
	wait(p, ".references .use")
	f.show(t, p, "references")
	p.Click("^Keeper$")
	wait(p, `.prompt-bar .file[title="Keeper"]`)
	f.queue(t, p, "", "still-form")
	if f.still = f.newTakes(t, 1)[0]; f.still.Kind != "picture" || f.still.Prompt != "A harbour at dawn" || f.sources(t, f.still) != "[{take "+reference.ID+" 0}]" {
		t.Errorf("the still is %+v, from %s", f.still, f.sources(t, f.still))
	}
}

func (f *filmStory) makeVideo(t *testing.T, p *browser.Page) {
	defer f.countClicks(t, p, "video")()
	openTake(p, f.still)
	p.WaitText("Reference: Keeper")
	p.Click("^Use this image$")
	wait(p, `.prompt-bar .file[title$="Boats drift"]`)
	f.queue(t, p, "Boats drift", "video-form")
	f.shots = f.newTakes(t, 1)
	kind := p.Text(`document.querySelector(".file .crop").hidden ? "take" : "frame"`) // A crop is recorded as a frame.
	if got, want := f.sources(t, f.shots[0]), "[{"+kind+" "+f.still.ID+" 0}]"; got != want || f.shots[0].ShotTitle != f.still.ShotTitle {
		t.Errorf("the video in %s came from %s, want %s", f.shots[0].ShotTitle, got, want)
	}
}

func (f *filmStory) makeVariations(t *testing.T, p *browser.Page) {
	counted := f.countClicks(t, p, "variations")
	openTake(p, f.shots[0])
	p.Click("^Variations$")
	p.WaitText("Queue 4 takes")
	p.WaitText("of GPU time")
	f.show(t, p, "variations-form")
	p.Click("^Queue 4 takes$")
	counted()
	p.WaitText("Queued 4 variations.")
	wait(p, "[data-job=running], .batch")
	keep(p, "film-jobs")
	batch, pictures := f.newTakes(t, 4), map[string]bool{}
	for _, take := range append(batch, f.shots[0]) {
		picture, _, _ := strings.Cut(decodedStreams(t, writeTemp(t, download(t, f.api, take.File))), "\n")
		pictures[picture] = true
	}
	if len(pictures) != 5 {
		t.Errorf("the take and its four variations have %d different pictures", len(pictures))
	}
	p.WaitText("Your variations are ready")
	p.Click("^Compare variations$")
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
	wait(p, `.prompt-bar .file[title^="Last frame"]`)
	if got := p.Text(barPrompt); got != "Boats drift" {
		t.Errorf("the next shot starts with the prompt %q", got)
	}
	f.queue(t, p, "Gulls take off", "next-shot-form")
	counted()
	next := f.newTakes(t, 1)[0]
	if got, want := f.sources(t, next), fmt.Sprintf("[{frame %s %d}]", f.shots[0].ID, f.templates.frames-1); got != want {
		t.Errorf("the next shot came from %s, want %s", got, want)
	}
	f.shots = append(f.shots, next)
	openTake(p, next)
	p.WaitText(fmt.Sprintf("Frame %d", f.templates.frames))
	f.show(t, p, "lineage")
	f.star(t, p, next)
	closePlayer(p)
}

// editAndRetry queues a video from an image that can't be read, and then from the reference instead.
func (f *filmStory) editAndRetry(t *testing.T, p *browser.Page) {
	upload(t, f.api, nil, "corrupt.png", []byte("\x89PNG\r\n\x1a\n and no more"))
	selectShot(p, "Night falls")
	chooseInput(p, "corrupt.png")
	queueFromBar(p)
	waitFor(t, p, "the job has failed", `document.querySelector("[data-job=failed]")`)
	f.show(t, p, "failed")
	counted := f.countClicks(t, p, "retry")
	p.Click("^Edit and retry$")
	chooseInput(p, "Keeper")
	if got := p.Text(barPrompt); got != "Night falls" {
		t.Errorf("the failed job's prompt is %q", got)
	}
	queueFromBar(p)
	counted()
	p.When(`!document.querySelector("[data-job=failed]")`)
	waitUntilSaved(p)
	if take := f.newTakes(t, 1)[0]; take.ShotTitle != "Night falls" || take.Kind != "film" {
		t.Errorf("the retry made %+v", take)
	}
}

func (f *filmStory) makeVideoDuringPause(t *testing.T, p *browser.Page) {
	const reason = "Back after lunch"
	board := f.board.In(t)
	board.Click("^Pause$")
	setField(board, "Reason", reason)
	confirm(t, board)

	chooseTemplate(p, f.templates.textToVideo)
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Queue several shots")
	p.Click("^Queue 1 take$")
	wait(p, "[data-job=waiting]")
	undoMessage(p, "Queued 1 take.")
	p.When(`!document.querySelector("[data-job=waiting]")`)
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Queue several shots")
	p.WaitText("Each shot gets one take")
	f.show(t, p, "queue-shots")
	p.Click("^Queue 1 take$")
	p.When(fmt.Sprintf(`document.querySelector("[data-job=waiting]")?.textContent.includes(%q)`, reason))
	board.WaitText("1 job waiting")
	f.show(t, p, "waiting")

	board.Click("^Resume$")
	take := f.newTakes(t, 1)[0]
	f.shots = append(f.shots, take)
	openTake(p, take)
	f.star(t, p, take)
	closePlayer(p)
	p.WaitQuiet()
	f.show(t, p, "film")
}
