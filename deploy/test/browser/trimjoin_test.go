//go:build browser

package browser_test

import (
	"fmt"
	"os/exec"
	"testing"
)

func TestCutTrimsToTheContinuedFrameAndSaysWhatIsPending(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: continued shots were not tested")
	}
	a := start(t, usual)
	w := newDraftWorkspace(t, a)
	var planned struct{ Added []string }
	w.post("film/shots", `{"shots":[{"title":"One"},{"title":"Two"}]}`, &planned)
	one := w.make(planned.Added[0], `"template":"sketch_text_to_video.json","draft":true,"values":[{"node":"1","widget":"length","value":"9"}]`)
	var frame struct{ Value string }
	w.post("frames", fmt.Sprintf(`{"take":%q,"frame":4}`, one.ID), &frame)
	two := w.make(planned.Added[1], shortDraftFrom(frame.Value))
	w.post("takes/mark", fmt.Sprintf(`{"ids":[%q,%q],"mark":"star"}`, one.ID, two.ID), nil)

	p := deskPage(t, a, "cut")
	p.WaitText("Shot 2 continues from an earlier frame of shot 1")
	p.Click("^Export for editing$")
	p.WaitText("Your cut has 1 broken join")
	p.Click("^Cancel$")
	p.ClickOn("[data-cut=trim-join]", 1)
	p.When(`!document.querySelector("[data-cut=trim-join]") && document.querySelector(".editor[data-state=saved]")`)
	var cut struct {
		Clips []struct{ Out int }
		Joins []any `json:"broken_joins"`
	}
	if w.ann.JSON(t, "GET", "/workshop/cut", nil, &cut); cut.Clips[0].Out != 5 || len(cut.Joins) > 0 {
		t.Errorf("the cut is %+v, want the first clip to end after frame 4", cut)
	}

	// The second shot's full render starts from the first one's draft, so using both full renders breaks their join.
	instruct(t, a, "queue", "pause")
	w.post("new", fmt.Sprintf(`{"take":%q,"in_full":true,"as_version":true,"alone":true}`, two.ID), nil)
	w.post("new", fmt.Sprintf(`{"take":%q,"in_full":true,"as_version":true}`, one.ID), nil)
	p.Click("^Render cut$")
	p.WaitText("Their full renders are already queued")
	p.Click("^Wait for them$")
	instruct(t, a, "queue", "resume")
	full := waitForTakes(t, w.ann, 4)
	w.post("takes/mark", fmt.Sprintf(`{"ids":[%q,%q],"mark":"reject"}`, full[0].ID, full[1].ID), nil)
	p.Click("^Render cut$")
	p.Click("^Use the full renders$")
	p.WaitText("Render with a broken join?")
}
