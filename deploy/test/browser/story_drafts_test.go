//go:build browser

package browser_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"math"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestDraftsStory(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	dir := t.TempDir()
	runTool(t, "cp", "../../../roles/gateway/templates/workflows/sketch_text_to_video.json", "testdata/sketch_image_from_references.json", dir)
	c := &story{agent: e2e.Start(t, e2e.Options{Args: []string{"--templates", dir}})}
	f := newFilmStory(t, c, filmTemplates{fromReference: "sketch_image_from_references", textToVideo: "sketch_text_to_video"})
	f.playDrafts(t)
	goTo(f.page, "film")
	waitForBar(f.page)
	f.checkAllowanceWarning(t, f.page)
}

// playDrafts goes from two references to a cut of three full renders, without typing a size.
func (f *filmStory) playDrafts(t *testing.T) {
	f.play(t, f.page, storyStep{"still", f.stillFromReferences}, storyStep{"drafts", f.makeDrafts},
		storyStep{"tonight", f.renderCutTonight}, storyStep{"morning", f.findFullRendersInCut})
	fmt.Printf("drafts clicks=%v\n", f.clicks)
}

func (f *filmStory) sizeOf(t *testing.T, take filmTake) (width, height int) {
	t.Helper()
	size := runTool(t, "ffprobe", "-v", "error", "-select_streams", "v", "-show_entries", "stream=width,height", "-of", "csv=p=0", writeTemp(t, download(t, f.api, take.File)))
	if _, err := fmt.Sscanf(size, "%d,%d", &width, &height); err != nil {
		t.Fatal(err)
	}
	return width, height
}

func (f *filmStory) stillFromReferences(t *testing.T, p *browser.Page) {
	names := []string{"person.png", "place.png"}
	for i, name := range names {
		var portrait bytes.Buffer
		if err := png.Encode(&portrait, image.NewGray(image.Rect(0, 0, 90+i, 160))); err != nil {
			t.Fatal(err)
		}
		upload(t, f.api, nil, name, portrait.Bytes())
	}
	p.Goto(p.Text("location.href"))
	defer f.countClicks(t, p, "list and still")()
	p.Click("^Paste a shot list$")
	p.Type("1. The keeper\r2. Boats drift\r3. Night falls")
	p.Click("^Add 3 shots$")
	p.When(barPrompt + ` === "The keeper"`)
	chooseTemplate(p, f.templates.fromReference)
	for i, name := range names {
		waitForBar(p)
		p.ClickOn(fmt.Sprintf(".prompt-bar .file:nth-child(%d)", i+1), 1)
		clickInView(p, fmt.Sprintf(`.panel .picker:nth-child(%d) .tiles [title^=%q]`, i+1, name))
		wait(p, fmt.Sprintf(`.prompt-bar .file[title=%q]`, name))
	}
	f.queue(t, p, "", "drafts-references")
	if width, height := f.sizeOf(t, f.newTakes(t, 1)[0]); math.Abs(float64(width)/float64(height)-16.0/9) > 0.12 {
		t.Errorf("the still is %d x %d in a 16:9 film", width, height)
	}
}

func (f *filmStory) makeDrafts(t *testing.T, p *browser.Page) {
	counted := f.countClicks(t, p, "drafts and stars")
	chooseTemplate(p, f.templates.textToVideo)
	p.ClickOn(".prompt-bar [name=draft]", 1)
	p.Click("^Queue shots$")
	p.ClickOn("dialog [type=checkbox]:not(:checked)", 1)
	p.Click("^Queue 3 takes$")
	f.shots = f.newTakes(t, 3)
	for _, take := range f.shots {
		openTake(p, take)
		f.star(t, p, take)
		closePlayer(p)
		wait(p, fmt.Sprintf(`[data-take=%q][data-chosen] [aria-label*=", draft"]`, take.ID))
	}
	counted()
	p.Goto(p.Text("location.href")) // The open prompt bar would cover a phone's screen.
	waitForBar(p)
	f.show(t, p, "drafts")
	f.api.JSON(t, "POST", "/workshop/cut", f.waitForCut(t, f.shots), nil) // An edited cut no longer follows Film.
}

// checkAllowanceWarning expects a warning for a huge size, and none for the draft. It queues nothing.
func (f *filmStory) checkAllowanceWarning(t *testing.T, p *browser.Page) {
	set := func(name, value string) {
		p.Text(fmt.Sprintf(`((e) => { e.value = %q; for (const type of ["input", "change"]) e.dispatchEvent(new Event(type, { bubbles: true })); })(
			document.querySelector(".prompt-bar [name=%s]")), ""`, value, name))
	}
	runTool(t, e2e.Binary(t), "queue", "quota", "--gpu-minutes", "1", "--state-dir", f.agent.StateDir)
	setDraft(p, false)
	for _, setting := range [][2]string{{"size", "custom"}, {"width", "1920"}, {"height", "1080"}, {"seconds", "120"}, {"count", "4"}} {
		set(setting[0], setting[1])
	}
	p.WaitText("This exceeds your GPU allowance")
	f.show(t, p, "drafts-allowance")
	set("size", "full")
	setDraft(p, true)
	set("seconds", "1")
	set("count", "1")
	wait(p, ".prompt-bar:not(:has(.over-limit))")
}

func (f *filmStory) waitForCut(t *testing.T, want []filmTake) (cut struct {
	Revision string           `json:"revision"`
	Clips    []map[string]any `json:"clips"`
},
) {
	t.Helper()
	e2e.Until(t, time.Minute, "the cut has the expected takes", func() bool {
		f.api.JSON(t, "GET", "/workshop/cut", nil, &cut)
		return slices.EqualFunc(cut.Clips, want, func(clip map[string]any, take filmTake) bool { return clip["id"] == take.ID })
	})
	return cut
}

func waitForTonight(p *browser.Page, tiles int) {
	p.When(fmt.Sprintf(`document.querySelectorAll("[data-job=tonight]").length === %d`, tiles))
}

func (f *filmStory) renderCutTonight(t *testing.T, p *browser.Page) {
	counted := f.countClicks(t, p, "tonight")
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Render in full…")
	p.When(`/3 drafts.*of GPU time.*No night is scheduled/.test(document.querySelector("dialog")?.textContent)`)
	f.show(t, p, "drafts-render-in-full")
	p.Click("^Render tonight$")
	counted()
	waitForTonight(p, 3)
	p.WaitText("No night is scheduled")
	f.show(t, p, "drafts-tonight")

	clickInView(p, ".shot:last-child [data-job=tonight] button")
	waitForTonight(p, 2)
	clickInView(p, ".tile .again")
	p.Click("^Render tonight$")
	waitForTonight(p, 3)
}

func (f *filmStory) findFullRendersInCut(t *testing.T, p *browser.Page) {
	runTool(t, e2e.Binary(t), "class", "overnight", "--until", time.Now().Add(8*time.Hour).Format("15:04"), "--state-dir", f.agent.StateDir)
	renders := f.newTakes(t, 3)
	for i, render := range renders {
		small, _ := f.sizeOf(t, f.shots[i])
		if large, _ := f.sizeOf(t, render); large <= small || render.Seed != f.shots[i].Seed {
			t.Errorf("%+v is %d pixels wide, and its draft %+v is %d", render, large, f.shots[i], small)
		}
		wait(p, fmt.Sprintf(`[data-take=%q][data-chosen] .new`, render.ID))
	}
	f.show(t, p, "drafts-rendered")
	goTo(p, "cut")
	f.waitForCut(t, renders)
	p.WaitText("Up to date")
	wait(p, ".editor:has(.clip):not([data-draft], :has(.clip .take-tag))")
	f.show(t, p, "drafts-cut")
}
