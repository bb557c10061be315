package gateway_test

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/events"
)

// workspaceFile is a result whose content is its name.
func (w *world) workspaceFile(item, name string, role files.Role, companionOf string) files.PlacedResult {
	return files.PlacedResult{
		Place: files.PlaceOf(files.Output, name), Item: item, Ref: w.put([]byte(name)), Size: int64(len(name)),
		Origin: files.Origin{Series: "s", Role: role, CompanionOf: companionOf},
	}
}

// saveFromWorkspace runs a job of ann's in the shot Rain.
func (w *world) saveFromWorkspace(prompt string, results ...files.PlacedResult) {
	w.t.Helper()
	w.post(ann, "/prompt", `{"prompt_id":"`+prompt+`","prompt":`+graph("a")+`,"extra_data":{"extra_pnginfo":{"workflow":{"id":"flow-a","nodes":[]}}}}`).want(w.t, 200)
	s := w.assign(ann, prompt).begin()
	w.do(&files.PutResults{User: ann, Prompt: prompt, Worker: "gpu/0", Epoch: 1, Files: results})
	s.end(jobs.Done, `{}`, events.ExecutionSuccess(prompt, 2), nil)
}

func TestCompanionsAndUnreportedFramesAreOneTake(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.post(ann, "/userdata/workflows%2FRain.json", `{"id":"flow-a","nodes":[]}`).want(t, 200)
	video := func(stem string) []files.PlacedResult {
		return []files.PlacedResult{
			w.workspaceFile("9/gifs/0", stem+"-audio.mp4", files.RoleReported, ""),
			w.workspaceFile("9/a/0", stem+".mp4", files.RoleCompanion, "9/gifs/0"),
			w.workspaceFile("9/b/0", stem+".png", files.RoleCompanion, "9/gifs/0"),
		}
	}
	w.saveFromWorkspace("p1", video("x_00001")...)
	w.saveFromWorkspace("p2",
		w.workspaceFile("9/a/0", "p_00001_.tiff", files.RoleFrame, ""), w.workspaceFile("9/a/1", "p_00002_.tiff", files.RoleFrame, ""),
		w.workspaceFile("9/a/2", "p_00003_.tiff", files.RoleFrame, ""), w.workspaceFile("9/b/1", "p_00002_.txt", files.RoleCompanion, "9/a/1"))
	w.saveFromWorkspace("p3", video("x_00002")...)

	ids := map[int64]string{}
	wantTakes := func(want ...string) {
		t.Helper()
		var list struct {
			Takes []struct {
				take
				Companions []string
			}
		}
		w.get(ann, "/workshop/takes").want(t, 200).json(t, &list)
		var got []string
		for _, k := range list.Takes {
			got, ids[k.N] = append(got, fmt.Sprint(k.N, " ", k.File.Filename, " ", k.Companions)), `{"ids":["`+k.ID+`"]}`
		}
		slices.Sort(got)
		if diff := cmp.Diff(want, got); diff != "" {
			t.Fatalf("takes (-want +got):\n%s", diff)
		}
	}
	first, frames, last := "1 x_00001-audio.mp4 [x_00001.mp4 x_00001.png]", "2 p_00001_.tiff [p_00002_.txt]", "3 x_00002-audio.mp4 [x_00002.mp4 x_00002.png]"
	wantTakes(first, frames, last)

	home := w.carried(ann, "")
	for name, content := range map[string]string{
		"001 x_00001-audio.mp4": "x_00001-audio.mp4", "001 x_00001.mp4": "x_00001.mp4", "003 x_00002.png": "x_00002.png",
		"002 p/p_00002.tiff": "p_00002_.tiff", "002 p/p_00002.txt": "p_00002_.txt",
	} {
		if got := home["Takes/Rain/"+name]; got != content {
			t.Errorf("%s in the ZIP has %q", name, got)
		}
	}
	if rows := takesCSV(t, home); len(rows) != 3 {
		t.Errorf("Takes.csv has %d rows", len(rows))
	}
	if page := w.get(ann, "/workshop/files").want(t, 200).body; !strings.Contains(page, "x_00001.png") {
		t.Error("My files does not list a companion")
	}

	const companion = "/view?type=output&filename=x_00001.png"
	w.post(ann, "/workshop/takes/remove", ids[1]).want(t, 200)
	w.get(ann, companion).want(t, 404)
	wantTakes(frames, last)
	w.post(ann, "/workshop/takes/restore", ids[1]).want(t, 200)
	w.get(ann, companion).want(t, 200)

	w.post(ann, "/workshop/takes/remove", ids[2]).want(t, 200)
	w.do(&files.Expire{User: ann, Before: 1 << 62})
	wantTakes(first, last)

	deleted := video("x_00001")[0]
	w.do(&files.Remove{User: ann, Files: []files.Picked{{Place: deleted.Place, Ref: deleted.Ref}}})
	wantTakes("0 x_00001.mp4 []", "0 x_00001.png []", last)
}
