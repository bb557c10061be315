package gateway_test

import (
	"encoding/json"
	"fmt"
	"image/jpeg"
	"maps"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
)

// placedTake is a take's place in its shot.
type placedTake struct {
	ID, Job string
	Shot    string `json:"shot_id"`
	Title   string `json:"shot_title"`
	N       int
}

// placedTakes returns ann's takes by job.
func (w *world) placedTakes() map[string]placedTake {
	w.t.Helper()
	var list struct{ Takes []placedTake }
	w.get(ann, "/workshop/takes").want(w.t, 200).json(w.t, &list)
	out := map[string]placedTake{}
	for _, k := range list.Takes {
		out[k.Job] = k
	}
	return out
}

func (w *world) wantPlaces(want ...string) {
	w.t.Helper()
	var got []string
	for job, k := range w.placedTakes() {
		got = append(got, fmt.Sprintf("%s %s #%d", job, k.Title, k.N))
	}
	slices.Sort(got)
	if diff := cmp.Diff(want, got); diff != "" {
		w.t.Errorf("takes (-want +got):\n%s", diff)
	}
}

// editShots posts a rename or a move of ann's, and returns a function that undoes it.
func (w *world) editShots(route string, request map[string]any) (undo func()) {
	w.t.Helper()
	var answer struct{ Undo json.RawMessage }
	w.post(ann, "/workshop/"+route, string(rawjson.Encode(request))).want(w.t, 200).json(w.t, &answer)
	body := string(answer.Undo)
	if route == "takes/move" {
		body = `{"undo":` + body + `}`
	}
	return func() { w.post(ann, "/workshop/"+route, body).want(w.t, 200) }
}

func twoShots(t *testing.T) (w *world, ltx, distilled string) {
	w = sharedIDWorld(t)
	ltx, distilled = w.get(ann, workflowRoute("ltx")).want(t, 200).body, w.get(ann, workflowRoute("ltx_distilled")).want(t, 200).body
	w.renderShot("a1", ltx)
	w.renderShot("a2", ltx)
	w.renderShot("b1", distilled)
	return w, ltx, distilled
}

func TestRenamedShotKeepsLaterTakesAndNamesItsJobs(t *testing.T) {
	w, ltx, _ := twoShots(t)
	shot := w.placedTakes()["a1"].Shot
	w.post(ann, "/prompt", `{"prompt_id":"a3","prompt":`+graph("a3")+`,"extra_data":{"extra_pnginfo":{"workflow":`+ltx+`}}}`).want(t, 200)
	undo := w.editShots("shots/rename", map[string]any{"shot_id": shot, "title": " Roof\n<b>top\u202e "})
	if waiting := w.get(ann, "/workshop/waiting").want(t, 200).body; !strings.Contains(waiting, "Roof ") {
		t.Errorf("the queue shows %s", waiting)
	}
	w.finishShot("a3")
	w.renderShot("a4", ltx)
	w.wantPlaces("a1 Roof <b>top #1", "a2 Roof <b>top #2", "a3 Roof <b>top #3", "a4 Roof <b>top #4", "b1 LTX Distilled #1")
	for job, want := range map[string]string{"a1": "Roof <b>top", "a4": "Roof <b>top", "b1": "LTX Distilled"} {
		if got := w.job(ann, job).Title; got != want {
			t.Errorf("job %s is named %q, want %q", job, got, want)
		}
	}
	for status, body := range map[int]string{
		409: fmt.Sprintf(`{"shot_id":%q,"title":"ltx distilled"}`, shot),
		400: fmt.Sprintf(`{"shot_id":%q,"title":%q}`, shot, strings.Repeat("é", 61)),
		404: `{"shot_id":"unknown","title":"x"}`,
	} {
		w.post(ann, "/workshop/shots/rename", body).want(t, status)
	}
	undo()
	w.wantPlaces("a1 LTX #1", "a2 LTX #2", "a3 LTX #3", "a4 LTX #4", "b1 LTX Distilled #1")
	if got := w.job(ann, "a4").Title; got != "LTX" {
		t.Errorf("after Undo the job is named %q", got)
	}
}

func TestMovedTakesAreNumberedInTheirNewShot(t *testing.T) {
	w, ltx, distilled := twoShots(t)
	at := w.placedTakes()
	undoFirst := w.editShots("takes/move", map[string]any{"ids": []string{at["a1"].ID, at["b1"].ID}, "shot_id": at["b1"].Shot})
	w.renderShot("b2", distilled)
	w.renderShot("a3", ltx)
	before := []string{"a1 LTX Distilled #2", "a2 LTX #2", "a3 LTX #3", "b1 LTX Distilled #1", "b2 LTX Distilled #3"}
	w.wantPlaces(before...)

	undoSecond := w.editShots("takes/move", map[string]any{"ids": []string{at["a2"].ID, at["a1"].ID}, "title": "ltx"})
	w.wantPlaces("a1 ltx 2 #1", "a2 ltx 2 #2", "a3 LTX #3", "b1 LTX Distilled #1", "b2 LTX Distilled #3")
	var again struct {
		ID string `json:"prompt_id"`
	}
	w.post(ann, "/workshop/takes/"+at["a1"].ID+"/again", "").want(t, 200).json(t, &again)
	if job := w.job(ann, again.ID); job.WorkflowID != w.placedTakes()["a1"].Shot || job.Title != "ltx 2" {
		t.Errorf("a job made from a moved take is %q in shot %q", job.Title, job.WorkflowID)
	}
	w.post(ann, "/workshop/takes/remove", `{"ids":["`+at["a1"].ID+`"]}`).want(t, 200)
	w.post(ann, "/workshop/takes/restore", `{"ids":["`+at["a1"].ID+`"]}`).want(t, 200)
	w.wantPlaces("a1 ltx 2 #1", "a2 ltx 2 #2", "a3 LTX #3", "b1 LTX Distilled #1", "b2 LTX Distilled #3")
	undoSecond()
	w.wantPlaces(before...)
	undoFirst()
	w.wantPlaces("a1 LTX #1", "a2 LTX #2", "a3 LTX #3", "b1 LTX Distilled #1", "b2 LTX Distilled #3")
	w.post(ann, "/workshop/takes/move", `{"ids":["`+at["a1"].ID+`"],"title":" "}`).want(t, 400)
}

func TestUndoRestoresTheTitleOfAnEmptiedShot(t *testing.T) {
	w, _, _ := twoShots(t)
	at := w.placedTakes()
	w.editShots("shots/rename", map[string]any{"shot_id": at["b1"].Shot, "title": "Harbour"})
	w.editShots("takes/move", map[string]any{"ids": []string{at["b1"].ID}, "shot_id": at["a1"].Shot})()
	w.wantPlaces("a1 LTX #1", "a2 LTX #2", "b1 Harbour #1")
}

func TestRandomMovesRenumberOnlyTheMovedTake(t *testing.T) {
	w, ltx, distilled := twoShots(t)
	random := rand.New(rand.NewPCG(53, 5))
	for step := range 30 {
		before := w.placedTakes()
		jobs := slices.Sorted(maps.Keys(before))
		changed, other := jobs[random.IntN(len(jobs))], before[jobs[random.IntN(len(jobs))]]
		switch ids := []string{before[changed].ID}; random.IntN(4) {
		case 0:
			changed = fmt.Sprint("p", step)
			w.renderShot(changed, []string{ltx, distilled}[random.IntN(2)])
		case 1:
			w.editShots("takes/move", map[string]any{"ids": ids, "title": "New"})
		default:
			w.editShots("takes/move", map[string]any{"ids": ids, "shot_id": other.Shot})
		}
		seen := map[string]bool{}
		for job, k := range w.placedTakes() {
			place := fmt.Sprint(k.Shot, " #", k.N)
			if seen[place] || k.N < 1 || job != changed && k != before[job] {
				t.Fatalf("step %d: %s is %+v and was %+v; its number is taken: %v", step, job, k, before[job], seen[place])
			}
			seen[place] = true
		}
	}
}

func TestShotTitlesBecomeSafeAndDistinctFolders(t *testing.T) {
	w, ltx, _ := twoShots(t)
	w.renderShot("a3", ltx)
	at := w.placedTakes()
	for job, title := range map[string]string{"a1": "../a/b", "a2": `..\a:b`, "a3": "ltx distilled."} {
		w.editShots("takes/move", map[string]any{"ids": []string{at[job].ID}, "title": title})
	}
	var folders []string
	for name := range w.carried(ann, "") {
		if _, path, ok := strings.Cut(name, "Takes/"); ok && strings.HasSuffix(name, ".png") {
			folders = append(folders, path[:strings.LastIndexByte(path, '/')])
		}
	}
	slices.Sort(folders)
	if want := []string{".._a_b", ".._a_b (2)", "LTX Distilled", "ltx distilled (2)"}; !slices.Equal(folders, want) {
		t.Errorf("folders %q, want %q", folders, want)
	}
}

func TestNobodyEditsAnotherParticipantsShots(t *testing.T) {
	w, _, _ := twoShots(t)
	w.film(bob, "own", "flow", 1)
	a1, own := w.placedTakes()["a1"], w.takes(bob)[0].ID
	w.post(bob, "/workshop/shots/rename", fmt.Sprintf(`{"shot_id":%q,"title":"x"}`, a1.Shot)).want(t, 404)
	w.post(bob, "/workshop/takes/move", fmt.Sprintf(`{"ids":[%q],"title":"x"}`, a1.ID)).want(t, 404)
	w.post(bob, "/workshop/takes/move", fmt.Sprintf(`{"ids":[%q],"shot_id":%q}`, own, a1.Shot)).want(t, 404)
	w.post(bob, "/workshop/takes/move", fmt.Sprintf(`{"undo":[{"id":%q,"shot_id":"flow"}]}`, a1.ID)).want(t, 404)
	w.wantPlaces("a1 LTX #1", "a2 LTX #2", "b1 LTX Distilled #1")
}

func TestSketchTemplatesHaveThumbnails(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	for _, name := range []string{"sketch_text_to_image", "sketch_text_to_video", "sketch_image_to_video"} {
		image, err := jpeg.Decode(strings.NewReader(w.get(ann, "/api/workflow_templates/workshop/"+name+".jpg").want(t, 200).body))
		if err != nil || image.At(0, 0) == image.At(0, 150) {
			t.Errorf("%s has no thumbnail, or a plain colour: %v", name, err)
		}
	}
}
