//go:build browser

package browser_test

import (
	"fmt"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// secondDaySteps follow the instructor's comment on the ferry shot.
func (f *filmStory) secondDaySteps() []storyStep {
	return []storyStep{{"remake a shot", f.remakeShot}, {"update the cut", f.updateCut}, {"render again", f.renderAgain}, {"second film", f.makePortraitFilm}}
}

func (f *filmStory) remakeShot(t *testing.T, p *browser.Page) {
	goTo(p, "film")
	selectShot(p, "The ferry arrives")
	chooseTemplate(p, f.templates.textToVideo)
	p.ClickOn(".prompt-bar [name=prompt]", 1)
	f.queue(t, p, "The ferry arrives slowly", "remake-form")
	f.shots[2] = f.newTakes(t, 1)[0]
	openTake(p, f.shots[2])
	f.star(t, p, f.shots[2])
	closePlayer(p)
}

func (f *filmStory) updateCut(t *testing.T, p *browser.Page) {
	goTo(p, "cut")
	p.ClickOn("[data-cut=updates][aria-disabled=false]", 1)
	p.WaitText("Use take 2, now chosen, instead of take 1")
	f.show(t, p, "cut-behind")
	p.Click("^Update cut$")
	p.When(`!document.querySelector(".cut-updates li") && document.querySelector(".editor").dataset.state === "saved"`)
	var saved struct{ Clips []filmClip }
	f.api.JSON(t, "GET", "/workshop/cut", nil, &saved)
	f.cut[1].Width, f.cut[1].Height = saved.Clips[1].Width, saved.Clips[1].Height // those of the new take
	if f.cut[1].ID = f.shots[2].ID; !slices.Equal(saved.Clips, f.cut) {
		t.Fatalf("the updated cut is %+v, want %+v", saved.Clips, f.cut)
	}
	p.WaitText(filmComment)
}

// renderAndLeave starts a render, and waits for it on Film.
func (f *filmStory) renderAndLeave(t *testing.T, p *browser.Page, renders int) filmTake {
	p.Click("^Render cut$")
	p.When(`["waiting", "rendering", "done"].includes(document.querySelector("[data-render]")?.dataset.render)`)
	goTo(p, "film")
	take := f.newTakes(t, 1)[0]
	p.When(`((row) => row && (row.scrollIntoView(), true))(document.querySelector(".renders .shot"))`)
	p.When(fmt.Sprintf(`((row) => row?.textContent.includes("Latest: Render") && row.querySelectorAll(".tile").length === %d)(document.querySelector(".renders .shot"))`, renders))
	return take
}

func (f *filmStory) renderAgain(t *testing.T, p *browser.Page) {
	rendered, clip := f.greyFrames(t, f.renderAndLeave(t, p, 2), false), f.cut[1]
	if first := closestFrame(f.greyFrames(t, f.shots[2], clip.fills()), rendered[clip.Start]); first != clip.In {
		t.Errorf("the new take starts at its frame %d, want %d", first, clip.In)
	}
	f.show(t, p, "latest-render")
}

// firstFilm returns what a program that names no film sees of the film and its cut.
func (f *filmStory) firstFilm(t *testing.T) (both [2]struct{ Title, Shape, FPS, Shots, Clips, Soundtrack, Comments, Width, Height any }) {
	f.api.JSON(t, "GET", "/workshop/film", nil, &both[0])
	f.api.JSON(t, "GET", "/workshop/cut", nil, &both[1])
	return both
}

func (f *filmStory) makePortraitFilm(t *testing.T, p *browser.Page) {
	before := f.firstFilm(t)
	p.ClickOn(".film-title", 1)
	p.Click("^New film")
	wait(p, "dialog [name=title]:focus")
	p.Text(`document.querySelector("dialog [name=shape]").value = "9:16"`)
	p.Type("Perfume advert\r")
	wait(p, ".first [data-template]")
	chooseTemplate(p, f.templates.textToVideo)
	p.ClickOn(".prompt-bar [name=prompt]", 1)
	f.queue(t, p, "A bottle turns", "portrait-form")
	shot := f.newTakes(t, 1)[0]
	openTake(p, shot)
	f.star(t, p, shot)
	closePlayer(p)
	goTo(p, "cut")
	p.WaitText("From your starred takes")
	for _, take := range []filmTake{shot, f.renderAndLeave(t, p, 1)} {
		var width, height int
		size := runTool(t, "ffprobe", "-v", "error", "-select_streams", "v", "-show_entries", "stream=width,height", "-of", "default=nw=1:nk=1", writeTemp(t, download(t, f.api, take.File)))
		if _, err := fmt.Sscan(size, &width, &height); err != nil || width >= height {
			t.Errorf("%s has the size %q, want a portrait one", take.File.Filename, size)
		}
	}
	f.show(t, p, "portrait-film")

	p.ClickOn(".film-title", 1)
	p.Click("^" + screenedTitle)
	p.WaitText("The ferry arrives")
	if after := f.firstFilm(t); !reflect.DeepEqual(after, before) || strings.Contains(p.Text("document.body.textContent"), shot.ShotTitle) {
		t.Errorf("the first film changed, or shows the other's shot. It was\n%+v\nand is\n%+v", before, after)
	}
	f.show(t, p, "first-film-again")
}
