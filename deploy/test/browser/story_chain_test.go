//go:build browser

package browser_test

import (
	"fmt"
	"net/url"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestChainStory(t *testing.T) {
	t.Parallel()
	f := newSketchStory(t)
	f.play(t, f.page, (&chainStory{filmStory: f}).steps()...)
}

// chainStory makes three continued shots as drafts, cuts them, and renders them in full.
type chainStory struct {
	*filmStory
	renders []filmTake
	before  chainCut
}

type chainCut struct {
	Revision string           `json:"revision"`
	Clips    []map[string]any `json:"clips"`
	Comments []struct {
		Clip, Frame int
	} `json:"comments,omitempty"`
	Updates []any `json:"updates,omitempty"`
}

func (s *chainStory) steps() []storyStep {
	return []storyStep{{"drafts", s.continueDrafts}, {"cut", s.trimAndComment}, {"request", s.requestChain}, {"night", s.renderChain}, {"morning", s.checkCut}}
}

// continueDrafts stars a variation of each draft, and continues from it.
func (s *chainStory) continueDrafts(t *testing.T, p *browser.Page) {
	chooseTemplate(p, s.templates.textToVideo)
	setDraft(p, true)
	p.WaitText("Faces and voices may change")
	for i, prompt := range []string{"The rider sets out", "The rider stops", "The rider turns"} {
		if i > 0 {
			openTake(p, s.shots[i-1])
			p.Click("^Continue from last frame$")
			wait(p, fmt.Sprintf(`.prompt-bar:not([aria-busy]) .file[title^="Last frame"][title$=%q]`, s.shots[i-1].ShotTitle))
		}
		typePrompt(p, prompt)
		queueFromBar(p)
		openTake(p, s.newTakes(t, 1)[0])
		p.Click("^Variations$")
		p.WaitText("Queue 4 takes")
		selectOption(p, ".prompt-bar [name=count]", "1 take")
		queueFromBar(p)
		s.shots = append(s.shots, s.newTakes(t, 1)[0])
		openTake(p, s.shots[i])
		s.star(t, p, s.shots[i])
		closePlayer(p)
		wait(p, fmt.Sprintf(`[data-take=%q][data-chosen] [aria-label*=", draft"]`, s.shots[i].ID))
	}
	keep(p, "chain-drafts")
}

func (s *chainStory) readCut(t *testing.T) (cut chainCut) {
	s.api.JSON(t, "GET", "/workshop/cut", nil, &cut)
	return cut
}

// trimAndComment trims the second clip, and has a classmate comment on it in a render of the cut.
func (s *chainStory) trimAndComment(t *testing.T, _ *browser.Page) {
	cut := s.waitForCut(t, s.shots)
	cut.Clips[1]["in"], cut.Clips[1]["out"] = 3, s.templates.frames-4
	s.api.JSON(t, "POST", "/workshop/cut", cut, nil)
	s.api.JSON(t, "POST", "/workshop/cut/render", "{}", nil)
	var render struct{ State, Take string }
	e2e.Until(t, classTimeout, "the cut is rendered", func() bool {
		s.api.JSON(t, "GET", "/workshop/cut/render", nil, &render)
		return render.State == "done"
	})
	s.seen[render.Take] = true
	var share struct{ ID string }
	s.api.JSON(t, "POST", "/workshop/takes/"+render.Take+"/share", map[string]any{"class": true}, &share)
	s.agent.Client("user002").JSON(t, "POST", "/workshop/shared/"+share.ID+"/comments", map[string]any{"text": "Hold longer.", "at_ms": (s.templates.frames + 6) * 1000 / 24}, nil)
	if s.before = s.readCut(t); len(s.before.Comments) != 1 || s.before.Comments[0].Clip != 1 {
		t.Fatalf("the comments are %+v", s.before.Comments)
	}
}

// requestChain asks for the last shot only, withdraws the first, and asks for that again.
func (s *chainStory) requestChain(t *testing.T, p *browser.Page) {
	clickInView(p, fmt.Sprintf(`[data-take=%q] .again`, s.shots[2].ID))
	p.WaitText("Also render 2 earlier drafts")
	p.WaitText("Framing and motion stay the same")
	s.show(t, p, "chain-dialog")
	p.ClickOn("dialog [name=join]", 1)
	p.WaitText("so the join may jump")
	p.ClickOn("dialog [name=join]", 1)
	p.Click("^Render tonight$")
	waitForTonight(p, 1)
	clickInView(p, "[data-job=tonight] p button")
	p.WaitText("whose full render was cancelled")
	p.WaitText("whose full render is on hold too")
	s.show(t, p, "chain-stalled")
	clickInView(p, "[data-job=stalled] .note")
	p.WaitText("If it doesn't wait")
	keep(p, "chain-stalled-dialog")
	p.Click("^Close$")
	clickInView(p, fmt.Sprintf(`[data-take=%q] .again`, s.shots[0].ID))
	p.Click("^Render tonight$")
	waitForTonight(p, 1)
}

// renderChain compares the image that each second stage loaded with the last frame of the full render before it.
func (s *chainStory) renderChain(t *testing.T, p *browser.Page) {
	runTool(t, e2e.Binary(t), "class", "overnight", "--until", time.Now().Add(8*time.Hour).Format("15:04"), "--state-dir", s.agent.StateDir)
	s.renders = s.newTakes(t, 3)
	pixels := func(content []byte, frame int) string {
		return runTool(t, "ffmpeg", "-v", "error", "-i", writeTemp(t, content), "-an", "-vf", fmt.Sprintf(`select=eq(n\,%d),format=rgb24,scale=16:9:flags=area`, frame), "-frames:v", "1", "-f", "rawvideo", "-")
	}
	for i, render := range s.renders[1:] {
		var history map[string]struct{ Prompt []any }
		s.api.JSON(t, "GET", "/history/"+render.Job, nil, &history)
		loader := history[render.Job].Prompt[2].(map[string]any)["workshop_start_image"].(map[string]any)["inputs"].(map[string]any)
		start, at := loader["image"], 0
		if start == nil { // LTX loads the second that ends on the frame.
			start, at = loader["file"], 24
		}
		_, _, image, err := s.api.Do("GET", "/view?type=input&filename="+url.QueryEscape(start.(string)), nil)
		if err != nil {
			t.Fatal(err)
		}
		got, video := pixels(image, at), download(t, s.api, s.renders[i].File)
		last, earlier := difference(got, pixels(video, s.templates.frames-1)), difference(got, pixels(video, s.templates.frames-6))
		if want := fmt.Sprintf("{frame %s %d}", s.renders[i].ID, s.templates.frames-1); last > 3 || last >= earlier || !strings.Contains(s.sources(t, render), want) {
			t.Errorf("shot %d starts from %s, which differs from the last frame by %.1f and from an earlier one by %.1f", i+2, s.sources(t, render), last, earlier)
		}
	}
	wait(p, fmt.Sprintf(`[data-take=%q][data-chosen]`, s.renders[2].ID))
	keep(p, "chain-rendered")
}

// difference returns the mean absolute difference of two images' bytes.
func difference(a, b string) (mean float64) {
	for i := range len(a) {
		mean += float64(max(a[i], b[i])-min(a[i], b[i])) / float64(len(a))
	}
	return mean
}

func (s *chainStory) checkCut(t *testing.T, p *browser.Page) {
	goTo(p, "cut")
	s.waitForCut(t, s.renders)
	after := s.readCut(t)
	sameTrim := func(a, b map[string]any) bool { return a["in"] == b["in"] && a["out"] == b["out"] }
	if !slices.EqualFunc(after.Clips, s.before.Clips, sameTrim) || !slices.Equal(after.Comments, s.before.Comments) || len(after.Updates) > 0 {
		t.Errorf("the cut was %+v, and is now %+v", s.before, after)
	}
	p.WaitText("Shot 3 no longer joins shot 2, because it continues from another frame")
	keep(p, "chain-cut")
}
