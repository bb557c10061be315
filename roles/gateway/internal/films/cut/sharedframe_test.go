package cut

import (
	"encoding/json"
	"math"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

func TestJoinedClipEndsWithItsAudioAtEveryFilmRate(t *testing.T) {
	for _, rates := range [][2]int64{{24, 24}, {24, 25}, {24, 30}, {25, 24}, {25, 25}, {25, 30}} {
		own, film := mediafile.Fraction{Num: rates[0], Den: 1}, mediafile.Fraction{Num: rates[1], Den: 1}
		worst := 0.0
		for frames := int64(9); frames < 500; frames += 8 {
			whole, continued := clipOf(shot{Out: frames, Rate: own}), clipOf(shot{In: 1, Out: frames, Rate: own})
			line := layOutIn(format{Rate: film}, "", []Clip{whole, continued, continued, continued})
			length := line.Frames()
			line.moveJoins([]int{1, 2, 3})
			audio := math.Round(float64(frames)/own.Float()*25)/25 - 0.03 // LTX has 25 latents a second, and the first is shorter.
			for i, c := range line.Clips {
				if i < 3 {
					worst = max(worst, float64(c.In)/own.Float()+float64(c.Length)/film.Float()-audio)
				}
				if last := line.SourceFrame(c, c.Length-1); last >= c.Out || line.Frames() != length {
					t.Errorf("%v, %d frames: clip %d ends on frame %d, and the cut has %d frames instead of %d", rates, frames, i, last, line.Frames(), length)
				}
			}
		}
		t.Logf("%v: %.1f ms", rates, 1000*worst)
		if worst > 0.0105 {
			t.Errorf("%d fps in a film at %d fps leaves a gap of %.1f ms", rates[0], rates[1], 1000*worst)
		}
	}
}

func TestSnapshotHasTheSavedTrimsAndTheMovedJoins(t *testing.T) {
	whole, continued := shot{Out: 25, Rate: stillRate}, shot{In: 1, Out: 25, Rate: stillRate}
	line := layOut("", []Clip{clipOf(whole), clipOf(continued), clipOf(continued)})
	line.moveJoins([]int{2})
	raw, err := line.Snapshot()
	var saved snapshot
	if err != nil || json.Unmarshal(raw, &saved) != nil || !slices.Equal(saved.Joins, []int{2}) || !slices.Equal(saved.Shots, []shot{whole, continued, continued}) {
		t.Errorf("the snapshot is %s, %v", raw, err)
	}
}
