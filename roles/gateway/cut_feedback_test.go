package gateway_test

import (
	"encoding/json"
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

func (w *world) putCutDocument(path string, value any) {
	w.t.Helper()
	raw, err := json.Marshal(value)
	if err != nil {
		w.t.Fatal(err)
	}
	w.do(&files.PutDoc{User: ann, Path: path, Data: raw, Size: int64(len(raw))})
}

const filmsDocument = "/userdata/.workshop%2Ffilms.json"

// forgetFilms leaves ann with only the documents of earlier releases.
func (w *world) forgetFilms() { w.do(&files.DeleteDoc{User: ann, Path: ".workshop/films.json"}) }

func TestCutAndFilmShareOneTitle(t *testing.T) {
	w, c := withCut(t, options{})
	want := func(film, cut string) {
		t.Helper()
		var f struct{ Title string }
		w.get(ann, "/workshop/film").want(t, 200).json(t, &f)
		if got := w.readCut(ann).Title; f.Title != film || got != cut {
			t.Errorf("the film is %q and the cut %q, want %q and %q", f.Title, got, film, cut)
		}
	}
	want("", "My cut")
	w.putCutDocument(".workshop/cut.json", map[string]any{"title": "Saved before films", "clips": c.Clips})
	want("Saved before films", "Saved before films")
	w.post(ann, "/workshop/film", `{"title":"Rain"}`).want(t, 200)
	want("Rain", "Rain")
	w.editCut(func(body map[string]any, _ []map[string]any) { body["title"] = "Snow" }).want(t, 200)
	want("Snow", "Snow")
	w.editCut(func(body map[string]any, _ []map[string]any) { delete(body, "title") }).want(t, 200)
	want("Snow", "Snow")
	w.post(ann, "/workshop/film", `{"title":""}`).want(t, 200)
	want("", "My cut")
}

func TestAnUntitledFilmIsSharedAsUntitled(t *testing.T) {
	w, c := withCut(t, options{})
	render := w.videoTake("render", "rendered", cut.RenderFolder, "23.976.mp4")
	w.putCutDocument(".workshop/renders/"+string(w.put(w.sampleVideo("23.976.mp4")))+".json",
		map[string]any{"title": c.Title, "clips": c.Clips, "rate": map[string]int{"num": 24, "den": 1}, "lengths": []int{30, 24}})
	if got := w.share(ann, render, `{"class":true}`).Title; got != "Untitled film" {
		t.Errorf("the render is shared as %q", got)
	}
}

func TestCommentsOnARenderedCutFollowTheirFrames(t *testing.T) {
	w, c := withCut(t, options{})
	render := w.videoTake("render", "rendered", cut.RenderFolder, "23.976.mp4")
	w.putCutDocument(".workshop/renders/"+string(w.put(w.sampleVideo("23.976.mp4")))+".json",
		map[string]any{"title": "Who is there?", "clips": c.Clips, "rate": map[string]int{"num": 24, "den": 1}, "lengths": []int{30, 24}})
	share := w.share(ann, render, `{"class":true}`)
	if share.Title != "Who is there?" {
		t.Errorf("the render is shared as %q", share.Title)
	}
	w.comment(bob, share.ID, `{"text":"early","at_ms":83}`)                  // frame 12 of the take
	w.comment(bob, share.ID, `{"text":"secret","at_ms":833,"private":true}`) // frame 30 of the take
	w.comment(bob, share.ID, `{"text":"plate","at_ms":1500}`)                // frame 4 of the upload
	want := func(want string) {
		t.Helper()
		var page struct{ Comments []cut.Comment }
		w.get(ann, "/workshop/cut").want(t, 200).json(t, &page)
		got := ""
		for _, c := range page.Comments {
			got += fmt.Sprintf("%s %d@%d;", c.Text, c.Clip, c.Frame)
		}
		if got != want {
			t.Errorf("the comments are %s, want %s", got, want)
		}
	}
	want("early 0@2;secret 0@20;plate 1@36;")
	w.editCut(func(body map[string]any, clips []map[string]any) {
		clips[0]["in"], body["clips"] = 20, []any{clips[1], clips[0]}
	}).want(t, 200)
	want("plate 0@6;secret 1@34;early -1@44;")

	for _, query := range []string{"", "?notes=1"} {
		zip := w.unzipped(ann, editingZIP+query)
		edl := zip["Cut.edl"]
		if !strings.Contains(edl, "* LOC: 01:00:00:06 BLUE    user002: plate") || !strings.Contains(zip["content.otio"], "user002: plate") ||
			strings.Contains(edl, "early") || strings.Contains(edl, "01:00:01:10 BLUE    user002: secret") != (query != "") {
			t.Errorf("with %q the EDL is\n%s", query, edl)
		}
	}
	if viewed := w.ask(ask{method: "GET", target: w.look(ann, signin.Identity{}) + "/workshop/cut"}).want(t, 200).body; strings.Contains(viewed, "secret") {
		t.Error("an instructor who views the workspace gets private comments")
	}
}
