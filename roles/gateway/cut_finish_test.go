package gateway_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
)

type finishedCut struct {
	Soundtrack map[string]any
	FadeIn     float64 `json:"fade_in"`
	FadeOut    float64 `json:"fade_out"`
	Sounds     []struct{ ID string }
	Clips      []struct {
		Muted bool
		Card  string
	}
}

func (w *world) readFinish() (c finishedCut) {
	w.t.Helper()
	w.get(ann, "/workshop/cut").want(w.t, 200).json(w.t, &c)
	return c
}

// withFinishedCut gives ann a title card, a muted take and the same take with sound, over a soundtrack.
func withFinishedCut(t *testing.T) (_ *world, soundtrack string) {
	t.Helper()
	w, c := withCut(t, options{})
	w.putUpload("card.png", blankPNG(t, 4))
	w.putUpload("tide.wav", "RIFF\x24\x00\x00\x00WAVEfmt \x10\x00\x00\x00\x01\x00\x01\x00\x80\xbb\x00\x00\x00\x77\x01\x00\x02\x00\x10\x00data\x00\x00\x00\x00")
	w.saveTrims("Tide", trim{w.cutSource("card.png"), 0, 24}, trim{c.ids()[0], 0, 24}, trim{c.ids()[0], 24, 48})
	soundtrack = w.readFinish().Sounds[0].ID
	w.editCut(func(body map[string]any, clips []map[string]any) {
		clips[0]["card"], clips[1]["muted"], body["fade_in"], body["fade_out"] = "灯台\n<b>", true, 0.5, 5
		body["soundtrack"] = map[string]any{"id": soundtrack, "offset": 0.25, "level": -6, "fade_in": 0.5, "fade_out": 1, "seconds": 2}
	}).want(t, 200)
	return w, soundtrack
}

func TestCutSaveKeepsTheFieldsThatItOmits(t *testing.T) {
	w, soundtrack := withFinishedCut(t)
	w.editCut(func(_ map[string]any, clips []map[string]any) {
		delete(clips[0], "card")
		delete(clips[1], "muted")
		slices.Reverse(clips)
	}).want(t, 200)
	w.editCut(func(body map[string]any, _ []map[string]any) { body["soundtrack"] = map[string]any{"level": -12} }).want(t, 200)
	want := w.readFinish()
	if s := want.Soundtrack; fmt.Sprint(want.Clips) != "[{false } {true } {false 灯台\n<b>}]" || want.FadeIn != 0.5 || want.FadeOut != 5 ||
		s["id"] != soundtrack || s["name"] != "tide.wav" || s["offset"] != 0.25 || s["level"] != -12.0 {
		t.Errorf("the cut is %+v", want)
	}
	if ids := w.get(ann, "/workshop/cut?ids=1").body; !strings.Contains(ids, soundtrack) {
		t.Errorf("deleting the soundtrack would give no warning: %s", ids)
	}

	for words, field := range map[string]string{
		"0 to 30 seconds": `"fade_in":-1`, "between -60 and 0 dB": `"soundtrack":{"level":3}`, "within 24 hours": `"soundtrack":{"offset":-1e30}`,
		"must be null": `"soundtrack":"x"`, "needs the ID": `"soundtrack":{"id":""}`, "an audio file. Use": `"soundtrack":{"id":"` + w.cutSource("card.png") + `"}`,
	} {
		if got := w.post(ann, "/workshop/cut", `{"revision":"`+w.readCut(ann).Revision+`","clips":[],`+field+`}`).want(t, 400).body; !strings.Contains(got, words) {
			t.Errorf("%s gives %s", field, got)
		}
	}
	if got := w.readFinish(); fmt.Sprint(got) != fmt.Sprint(want) {
		t.Errorf("refused saves left %+v", got)
	}

	w.editCut(func(body map[string]any, clips []map[string]any) {
		body["soundtrack"], body["fade_in"], clips[1]["muted"] = nil, 0, false
	}).want(t, 200)
	if got := w.readFinish(); got.Soundtrack != nil || got.FadeIn != 0 || got.FadeOut != 5 || got.Clips[1].Muted {
		t.Errorf("after clearing fields, the cut is %+v", got)
	}
}

// otioTracks lists each track's items with their frames.
func otioTracks(t *testing.T, raw string) string {
	t.Helper()
	type frames struct{ Value int }
	var timeline struct {
		Tracks struct {
			Children []struct {
				Name     string
				Children []struct {
					Schema string                    `json:"OTIO_SCHEMA"`
					Range  struct{ Duration frames } `json:"source_range"`
					Before frames                    `json:"in_offset"`
					After  frames                    `json:"out_offset"`
				}
			}
		}
	}
	if err := json.Unmarshal([]byte(raw), &timeline); err != nil {
		t.Fatal(err)
	}
	var b strings.Builder
	for _, track := range timeline.Tracks.Children {
		b.WriteString(track.Name + ":")
		for _, item := range track.Children {
			fmt.Fprintf(&b, " %s %d", item.Schema[:len(item.Schema)-2], item.Range.Duration.Value+item.Before.Value+item.After.Value)
		}
		b.WriteString("\n")
	}
	return b.String()
}

func TestCutExportsItsSoundtrackMutesAndFades(t *testing.T) {
	w, _ := withFinishedCut(t)
	const want = `V1: Transition 12 Clip 24 Clip 24 Clip 24 Transition 23
A1: Gap 24 Gap 24 Clip 24
Soundtrack: Gap 6 Transition 12 Clip 48 Transition 24
`
	editing, home := w.unzipped(ann, editingZIP), w.carried(ann, "")
	for _, otio := range []string{editing["content.otio"], home["Starred films.otio"]} {
		if got := otioTracks(t, otio); got != want || !strings.Contains(otio, "level to -6 dB") {
			t.Errorf("the timeline is\n%s", got)
		}
	}
	linked := false
	for name := range editing {
		linked = linked || strings.HasPrefix(name, "media/tide_") && strings.Contains(editing["content.otio"], name)
	}
	if !linked {
		t.Error("the ZIP lacks the soundtrack")
	}
	const missing = "the soundtrack (tide.wav, from 0.25 s, at -6 dB)"
	if edl := editing["Cut.edl"]; !strings.Contains(edl, "002  AX       V ") || !strings.Contains(edl, "003  AX       AA/V") || !strings.Contains(edl, missing) {
		t.Errorf("the EDL is\n%s", edl)
	}
	if check := w.get(ann, editingZIP+"?check=1").body; !strings.Contains(check, missing) {
		t.Errorf("the check gives %s", check)
	}
	w.putUpload("tide.wav", "replaced")
	if check := w.get(ann, editingZIP+"?check=1").want(t, 200).body; !strings.Contains(check, `"gaps":["tide.wav"]`) {
		t.Errorf("without the soundtrack's file, the check gives %s", check)
	}
}
