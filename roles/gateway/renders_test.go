package gateway_test

import (
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/mediatest"
)

type renderStatus struct {
	ID, State, Take, Error string
	Frames                 int
}

func (w *world) awaitRender(query string) (status renderStatus) {
	w.t.Helper()
	for poll := time.Tick(50 * time.Millisecond); ; <-poll {
		w.get(ann, "/workshop/cut/render"+query).want(w.t, 200).json(w.t, &status)
		if status.State != "waiting" && status.State != "rendering" {
			return status
		}
	}
}

// openWithCut returns a world in which ann's cut is one upload, and that upload's ID.
func openWithCut(t *testing.T) (*world, string) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.upload(ann, "/upload/image", part{"image", "a.mp4", string(mediatest.Clip{Frames: 6}.Bytes(t))}).want(t, 200)
	id := w.readCut(ann).Sources[0].ID
	w.post(ann, "/workshop/cut/add", idList(id)).want(t, 200)
	return w, id
}

func TestRenderHasItsOwnIdentityAndFilm(t *testing.T) {
	w, source := openWithCut(t)
	render := func(query string) string {
		w.post(ann, "/workshop/cut/render"+query, "{}").want(t, 200)
		return w.awaitRender(query).Take
	}
	first := render("")
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+first+`"],"mark":"reject"}`).want(t, 200)
	w.post(ann, "/workshop/takes/remove", idList(first)).want(t, 200)
	second := render("")
	w.post(ann, "/workshop/takes/restore", idList(first)).want(t, 200)
	var other struct{ ID string }
	w.post(ann, "/workshop/films", "{}").want(t, 200).json(t, &other)
	w.post(ann, "/workshop/cut/add?film="+other.ID, idList(source)).want(t, 200)
	third := render("?film=" + other.ID)

	type row struct {
		ID, Mark string
		Shot     string `json:"shot_id"`
	}
	var list struct{ Takes []row }
	w.get(ann, "/workshop/takes").want(t, 200).json(t, &list)
	want := []row{{third, "", "rendered-cuts-" + other.ID}, {second, "", "rendered-cuts"}, {first, "reject", "rendered-cuts"}}
	if got := w.awaitRender(""); !slices.Equal(list.Takes, want) || got.Take != second {
		t.Errorf("the takes are %v, want %v; the first film's render is %+v", list.Takes, want, got)
	}
	if got := w.get(ann, "/workshop/cut?versions=1").want(t, 200).body; !strings.Contains(got, `"reason":"render"`) {
		t.Errorf("the same frames in another film replaced the rendered version: %s", got)
	}
}

func TestResumedRenderUsesItsSnapshotAndOnlyItsOwnersFiles(t *testing.T) {
	w, source := openWithCut(t)
	const path = "/userdata/.workshop%2Frender-requests.json"
	w.post(ann, "/workshop/cut/render", "{}").want(t, 200)
	var requests map[string]map[string]any
	w.get(ann, path).want(t, 200).json(t, &requests)
	w.post(ann, "/workshop/cut/render/cancel", "{}").want(t, 200)
	snapshot := fmt.Sprintf(`{"clips":[{"id":%q,"in":1,"out":4,"rate":{"num":24,"den":1}}],"format":{"follows_film":true},
		"output":{"rate":{"num":60,"den":1},"width":64,"height":64},"names":{%[1]q:"a.mp4"}}`, source)
	bobs := w.render(takeJob{name: "b.mp4", content: string(w.sampleVideo("16.mp4"))})
	for i, c := range []struct{ snapshot, want string }{
		{snapshot, "done 8"},
		{strings.ReplaceAll(snapshot, source, bobs), "a.mp4 was deleted or replaced"},
		{strings.Replace(snapshot, `"width":64`, `"width":0`, 1), "corrupt"},
	} {
		w.post(ann, fmt.Sprintf("/userdata/.workshop%%2Frendering%%2F%d.json", i), c.snapshot).want(t, 200)
		raw, err := json.Marshal(map[string]any{"first": map[string]any{"id": fmt.Sprint(i), "state": "waiting", "account": requests["first"]["account"]}})
		if err != nil {
			t.Fatal(err)
		}
		w.post(ann, path, string(raw)).want(t, 200)
		if got := w.awaitRender(""); !strings.Contains(fmt.Sprintln(got.State, got.Frames, got.Error), c.want) {
			t.Errorf("got %+v, want %q", got, c.want)
		}
	}
}

func TestRestoreThatCannotHappenIsReported(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	add := func(content string) {
		w.do(&files.Adopt{User: ann, Files: []files.File{{Place: files.PlaceOf(files.Output, "a.png"), Ref: w.put([]byte(content)), Size: 3, Created: 1}}})
	}
	add("old")
	id := w.takes(ann)[0].ID
	w.post(ann, "/workshop/takes/remove", idList(id)).want(t, 200)
	w.post(ann, "/workshop/takes/restore", idList(id, "expired")).want(t, 404)
	w.post(ann, "/workshop/takes/remove", idList(id)).want(t, 200)
	add("new")
	w.post(ann, "/workshop/takes/restore", idList(id)).want(t, 409)
}

func TestDownloadAllHasTheNewestRenderInItsFilmsFolder(t *testing.T) {
	w, _ := openWithCut(t)
	const path = "Films/Untitled film/Untitled film.mp4"
	render := func() (id, content string) {
		w.post(ann, "/workshop/cut/render", "{}").want(t, 200)
		return w.awaitRender("").Take, w.carried(ann, "")[path]
	}
	_, first := render()
	id, second := render()
	w.post(ann, "/workshop/takes/mark", `{"ids":["`+id+`"],"mark":"reject"}`).want(t, 200)
	all := w.carried(ann, "")
	if first == "" || second == "" || second == first || all[path] != first {
		t.Errorf("the film's folder had %d, %d and, after rejecting the second render, %d bytes", len(first), len(second), len(all[path]))
	}
	for name, content := range all {
		if strings.HasPrefix(name, "Takes/Rendered cuts/") && content == first {
			return
		}
	}
	t.Error("the render is missing from its released path")
}

func TestDownloadAllMarksAnOutdatedRender(t *testing.T) {
	w, _ := openWithCut(t)
	const note = "Films/Untitled film/Render is out of date.txt"
	w.post(ann, "/workshop/cut/render", "{}").want(t, 200)
	w.awaitRender("")
	w.editCut(func(map[string]any, []map[string]any) {}).want(t, 200)
	if w.carried(ann, "")[note] != "" {
		t.Error("the render of an unchanged cut is called out of date")
	}
	w.editCut(func(_ map[string]any, clips []map[string]any) { clips[0]["muted"] = true }).want(t, 200)
	if w.carried(ann, "")[note] == "" {
		t.Error("the render of an earlier cut isn't marked")
	}
}

func TestCutReportsThatARenderHasAnotherShape(t *testing.T) {
	w, _ := openWithCut(t)
	w.post(ann, "/workshop/cut/render", "{}").want(t, 200)
	render := w.awaitRender("").Take
	for _, step := range []struct {
		edit string
		want bool
	}{{`{"title":"Harbour"}`, false}, {`{"shape":"9:16"}`, true}, {`{"shape":"16:9"}`, false}} {
		w.post(ann, "/workshop/film", step.edit).want(t, 200)
		var cut struct {
			Outdated bool `json:"render_outdated"`
		}
		if w.get(ann, "/workshop/cut?render="+render).want(t, 200).json(t, &cut); cut.Outdated != step.want {
			t.Errorf("after %s, outdated is %t", step.edit, cut.Outdated)
		}
	}
}
