//go:build e2e

package gateway_test

import (
	"encoding/binary"
	"encoding/json"
	"fmt"
	"math"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/lineage"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// chainOfTakes stars takes of 25 frames, each of which continues from the last frame of the one before. Their frames
// are numbered from 0, 100 and so on. As with LTX, the audio ends 32 ms before the picture.
func (w *world) chainOfTakes(rates ...int) (ids []string) {
	for i, rate := range rates {
		job, frame := fmt.Sprint("p", i), fmt.Sprint("frame", i, ".png")
		if i == 0 {
			w.queueFromCanvas(job, `{"extra_pnginfo":{"workflow":{"id":"street","nodes":[]}}}`)
		} else {
			w.putFrame(frame, blankPNG(w.t, i), lineage.Record{Take: ids[i-1], Frame: 24})
			w.post(ann, "/prompt", fmt.Sprintf(`{"prompt_id":%q,"extra_data":{"extra_pnginfo":{"workflow":{"id":%[1]q,"nodes":[]}}},"prompt":{%s,
				"2":{"class_type":"Newer","inputs":{"image":["1",0],"frame_idx":0}},
				"9":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"a"}}}}`, job, loadNode("1", frame))).want(w.t, 200)
		}
		clip := mediatest.Clip{Rate: fmt.Sprint(rate), Frames: 25, First: 100 * i, AudioSeconds: 25/float64(rate) - 0.032}
		ids = append(ids, w.finishWithContent(job, "", clip.Bytes(w.t)))
		w.post(ann, "/workshop/takes/mark", idList(ids[i])).want(w.t, 200)
	}
	return ids
}

// longestSilence returns milliseconds. It leaves out the start and the last 100 ms.
func longestSilence(t *testing.T, movie string) float64 {
	const perMilli = 48
	pcm := mediatest.FFmpeg(t, nil, "-i", movie, "-ac", "1", "-ar", "48000", "-f", "f32le", "-")
	longest, run := 0, 0
	for i := 100 * perMilli; i < len(pcm)/4-100*perMilli; i++ {
		if run++; math.Abs(float64(math.Float32frombits(binary.LittleEndian.Uint32(pcm[4*i:])))) > 0.02 {
			run = 0
		}
		longest = max(longest, run)
	}
	return float64(longest) / perMilli
}

// exportedRanges returns the first source frame and the length of each clip in the OpenTimelineIO export.
func exportedRanges(t *testing.T, otio string) (tracks []string) {
	type time struct{ Value float64 }
	var timeline struct {
		Tracks struct {
			Children []struct {
				Children []struct {
					Range struct {
						Start    time `json:"start_time"`
						Duration time
					} `json:"source_range"`
				}
			}
		}
	}
	if err := json.Unmarshal([]byte(otio), &timeline); err != nil {
		t.Fatal(err)
	}
	for _, track := range timeline.Tracks.Children {
		var clips []string
		for _, clip := range track.Children {
			clips = append(clips, fmt.Sprint(clip.Range.Start.Value, "+", clip.Range.Duration.Value))
		}
		tracks = append(tracks, strings.Join(clips, " "))
	}
	return tracks
}

func TestJoinHasNoGapInItsAudio(t *testing.T) {
	w := openClass(t)
	ids := w.chainOfTakes(24, 24, 24)
	w.saveTrims("Joins", trim{ids[0], 0, 25}, trim{ids[1], 1, 25}, trim{ids[2], 1, 25})
	movie := w.renderCut("Joins")
	silence := longestSilence(t, movie)
	t.Logf("the longest silence is %.1f ms", silence)
	if silence >= 10 {
		t.Errorf("the render is silent for %.1f ms", silence)
	}
	if frames := mediatest.Numbers(t, movie); len(frames) != 73 || !slices.Equal(frames[23:26], []int{23, 100, 101}) || !slices.Equal(frames[47:50], []int{123, 200, 201}) {
		t.Errorf("the render has the frames %v", frames)
	}
	w.wantCutTiming(ann, "0-25 at 0+25, 1-25 at 25+24, 1-25 at 49+24")
	if got, want := fmt.Sprint(w.readCut(ann).Clips[1]["continues"]), fmt.Sprintf("map[frame:24 id:%s]", ids[0]); got != want {
		t.Errorf("the page is told that the second clip continues from %s, want %s", got, want)
	}

	// Comments on the shared frame, and on the one after it, keep their places.
	all := w.takes(ann)
	render := w.share(ann, all[slices.IndexFunc(all, func(k take) bool { return !slices.Contains(ids, k.ID) })].ID, `{"class":true}`)
	w.comment(bob, render.ID, `{"text":"shared","at_ms":1000}`)
	w.comment(bob, render.ID, `{"text":"next","at_ms":1042}`)
	w.comment(bob, w.share(ann, ids[0], `{"class":true}`).ID, `{"text":"ending","at_ms":1000}`)
	var page struct{ Comments []cut.Comment }
	w.get(ann, "/workshop/cut").want(t, 200).json(t, &page)
	if c := page.Comments; len(c) != 2 || c[0].Frame != 24 || c[1].Frame != 25 {
		t.Errorf("the comments are %+v", c)
	}

	for _, address := range []string{editingZIP, "/workshop/takes/home.zip"} {
		var edl, otio string
		for name, content := range w.unzipped(ann, address) {
			if strings.HasSuffix(name, ".edl") && strings.Contains(content, "TITLE: Joins") {
				edl += content
			} else if strings.HasSuffix(name, ".otio") {
				otio = content
			}
		}
		if got := exportedRanges(t, otio); !slices.Equal(got, []string{"0+24 0+24 0+25", "0+24 0+24 0+25"}) {
			t.Errorf("%s has the picture and audio %q", address, got)
		}
		for _, want := range []string{
			"00:00:00:00 00:00:01:00 01:00:00:00 01:00:01:00", "00:00:00:00 00:00:01:00 01:00:01:00 01:00:02:00", "00:00:00:00 00:00:01:01 01:00:02:00 01:00:03:01",
			"01:00:00:23 BLUE    user002: shared", "01:00:00:23 BLUE    user002: ending", "01:00:01:01 BLUE    user002: next",
		} {
			if !strings.Contains(edl, want) {
				t.Errorf("%s lacks %q:\n%s", address, want, edl)
			}
		}
	}
}

func TestJoinAtAnotherFrameRateHasNoGapInItsAudio(t *testing.T) {
	w := openClass(t)
	ids := w.chainOfTakes(25, 25, 25)
	w.saveTrims("Joins", trim{ids[0], 0, 25}, trim{ids[1], 1, 25}, trim{ids[2], 1, 25})
	w.wantCutTiming(ann, "0-25 at 0+24, 1-25 at 24+23, 1-25 at 47+23")
	movie := w.renderCut("Joins")
	silence := longestSilence(t, movie)
	t.Logf("the longest silence is %.1f ms", silence)
	if silence >= 10 {
		t.Errorf("the render is silent for %.1f ms", silence)
	}
	if frames := mediatest.Numbers(t, movie); len(frames) != 70 || !slices.Equal(frames[22:25], []int{23, 100, 101}) || frames[69] != 224 {
		t.Errorf("the render has the frames %v", frames)
	}
	if got := exportedRanges(t, w.unzipped(ann, editingZIP)["content.otio"]); len(got) != 2 || got[0] != got[1] || got[1] != "0.084+23 0.084+23 0.042+24" {
		t.Errorf("the export has the picture and audio %q", got)
	}
}

func TestOnlyAnIntactJoinMoves(t *testing.T) {
	w := openClass(t)
	ids := w.chainOfTakes(24, 24, 16)
	for _, c := range []struct {
		name  string
		trims []trim
		want  string
	}{
		{"far ends trimmed", []trim{{ids[0], 23, 25}, {ids[1], 1, 2}}, "23+1 0+2"},
		{"one frame before", []trim{{ids[0], 24, 25}, {ids[1], 1, 25}}, "24+1 1+24"},
		{"earlier out point", []trim{{ids[0], 0, 20}, {ids[1], 1, 25}}, "0+20 1+24"},
		{"later in point", []trim{{ids[0], 0, 25}, {ids[1], 2, 25}}, "0+25 2+23"},
		{"frame repeated", []trim{{ids[0], 0, 25}, {ids[1], 0, 25}}, "0+25 0+25"},
		{"another take before", []trim{{ids[1], 0, 25}, {ids[1], 1, 25}}, "0+25 1+24"},
		{"another rate", []trim{{ids[1], 0, 25}, {ids[2], 1, 25}}, "0+24 0+37"},
	} {
		w.saveTrims("Joins", c.trims...)
		if got := exportedRanges(t, w.unzipped(ann, editingZIP)["content.otio"])[0]; got != c.want {
			t.Errorf("%s: the clips are %s, want %s", c.name, got, c.want)
		}
	}
}

func TestResumedRenderKeepsItsJoins(t *testing.T) {
	w := openClass(t)
	ids := w.chainOfTakes(24, 24)
	const path = "/userdata/.workshop%2Frender-requests.json"
	var requests map[string]struct{ Account json.RawMessage }
	w.post(ann, "/workshop/cut/render", "{}").want(t, 200)
	w.get(ann, path).want(t, 200).json(t, &requests)
	w.post(ann, "/workshop/cut/render/cancel", "{}").want(t, 200)
	w.post(ann, "/userdata/.workshop%2Frendering%2F0.json", fmt.Sprintf(`{"title":"Joins","joins":[-1,0,1,2],"names":{%[1]q:"a",%[2]q:"b"},
		"clips":[{"id":%[1]q,"in":23,"out":25,"rate":%[3]s},{"id":%[2]q,"in":1,"out":3,"rate":%[3]s}],
		"format":{"follows_film":true},"output":{"rate":%[3]s,"width":320,"height":192}}`, ids[0], ids[1], `{"num":24,"den":1}`)).want(t, 200)
	w.post(ann, path, fmt.Sprintf(`{"first":{"id":"0","state":"waiting","account":%s}}`, requests["first"].Account)).want(t, 200)
	if frames := mediatest.Numbers(t, w.awaitMovie("Joins")); !slices.Equal(frames, []int{23, 100, 101, 102}) {
		t.Errorf("the render has the frames %v", frames)
	}
}
