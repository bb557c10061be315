//go:build e2e

package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestShotsAtOtherRatesEndOnTheirLastFrame(t *testing.T) {
	w := openClass(t)
	// A phone counts in 1/600 s, and every 75th frame takes an extra tick.
	phone := mediatest.Clip{
		Rate: "30", Frames: 600, Ext: ".mov", Filter: "settb=1/600,setpts=N*20+floor(N/75)",
		Args: strings.Fields("-fps_mode passthrough -enc_time_base 1/600 -video_track_timescale 600"),
	}
	for _, c := range []struct {
		film  string
		shots []exportedShot
	}{
		{"24", []exportedShot{{clip: mediatest.Clip{Rate: "24000/1001", Frames: 30}, in: 7, out: 30}, {clip: mediatest.Clip{Rate: "25", Frames: 50}, out: 50}, {clip: phone, in: 84, out: 90}}},
		{"25", []exportedShot{{clip: mediatest.Clip{Rate: "24", Frames: 40}, in: 5, out: 40}, {clip: mediatest.Clip{Rate: "126/5", Frames: 70}, out: 70}, {clip: phone, in: 449, out: 600}}},
		{"30", []exportedShot{{clip: phone, in: 75, out: 160}, {clip: phone, in: 590, out: 600}}},
		{"29.97", []exportedShot{{clip: phone, out: 600}, {clip: mediatest.Clip{Rate: "24"}, out: 9}}},
	} {
		film, shots := c.film, c.shots
		var trims []trim
		for n, s := range shots {
			s.clip.First, s.clip.BT709 = 1000*n, true
			name := fmt.Sprintf("%s-%d.mov", film, n)
			w.putUpload(name, string(s.clip.Bytes(t)))
			trims = append(trims, trim{w.cutSource(name), s.in, s.out})
		}
		w.saveTrims(film, trims...)
		if film == "29.97" { // Only a cut from an earlier release has this rate.
			w.dropCutFormat()
		} else {
			w.post(ann, "/workshop/film", `{"fps":`+film+`}`).want(t, 200)
		}
		var timeline cut.Timeline
		if w.get(ann, "/workshop/cut").want(t, 200).json(t, &timeline); fmt.Sprintf("%.4g", timeline.Rate.Float()) != film {
			t.Fatalf("the cut has %v fps, want %s", timeline.Rate, film)
		}
		rendered := mediatest.Numbers(t, w.renderCut(film))
		exported := e2e.ReadTimeline(t, unpackFiles(t, w.unzipped(ann, editingZIP))+"/content.otio").Numbers(t)
		for n, clip := range timeline.Clips {
			want := []int{1000*n + int(shots[n].in), 1000*n + int(shots[n].out) - 1}
			for name, frames := range map[string][]int{"render": rendered, "export": exported} {
				if got := []int{frames[clip.Start], frames[clip.Start+clip.Length-1]}; !slices.Equal(got, want) {
					t.Errorf("at %s fps, shot %d of the %s starts and ends on %v, want %v", film, n, name, got, want)
				}
			}
		}
	}
}
