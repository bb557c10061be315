package gateway_test

import (
	"fmt"
	"strings"
	"testing"
)

func (w *world) wantCutFormat(want string) {
	w.t.Helper()
	var c struct {
		Rate          struct{ Num, Den int }
		Width, Height int
		Shape         string
	}
	w.get(ann, "/workshop/cut").want(w.t, 200).json(w.t, &c)
	if got := fmt.Sprintf("%d/%d %dx%d %s", c.Rate.Num, c.Rate.Den, c.Width, c.Height, c.Shape); got != want {
		w.t.Errorf("the cut's format is %q, want %q", got, want)
	}
}

func TestNewCutFollowsTheFilmsFormat(t *testing.T) {
	w, _ := withCut(t, options{})
	w.wantCutFormat("24/1 640x360 16:9")
	w.post(ann, "/workshop/film", `{"shape":"9:16","fps":30}`).want(t, 200)
	w.editCut(func(body map[string]any, _ []map[string]any) { body["format"] = map[string]any{"width": 2} }).want(t, 200)
	w.wantCutFormat("30/1 360x640 9:16")
	w.wantCutTiming(ann, "10-40 at 0+38, 0-16 at 38+30")
	if zip := w.unzipped(ann, editingZIP); !strings.Contains(zip["Cut.edl"], ", 30 fps\n") || !strings.Contains(zip["content.otio"], `"rate": 30,`) {
		t.Errorf("the export has another rate:\n%s", zip["Cut.edl"])
	}
}

func TestCutFromAnEarlierReleaseKeepsItsFormat(t *testing.T) {
	w, c := withCut(t, options{})
	w.forgetFilms()
	store := func(num, den int) {
		clip := map[string]any{"id": "deleted", "out": 48, "rate": map[string]int{"num": num, "den": den}, "width": 100, "height": 200}
		w.putCutDocument(".workshop/cut.json", map[string]any{"title": "Old", "clips": []any{clip}})
	}
	store(29982, 1000)
	w.wantCutFormat("30000/1001 100x200 ")
	store(24000, 1001)
	w.post(ann, "/workshop/film", `{"title":"Renamed"}`).want(t, 200)
	w.editCut(func(body map[string]any, _ []map[string]any) { body["clips"] = c.Clips[1:] }).want(t, 200)
	w.post(ann, "/workshop/cut/add", idList(c.ids()[0])).want(t, 200)
	w.wantCutFormat("24000/1001 100x200 ")
	w.post(ann, "/workshop/film", `{"fps":25}`).want(t, 200)
	w.wantCutFormat("25/1 640x360 16:9")
}
