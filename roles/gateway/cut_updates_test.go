package gateway_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
)

// wantUpdates compares the offer with lines such as "chosen p1>p2", which name takes by their jobs. It returns their keys.
func (w *world) wantUpdates(want string) (keys []string) {
	w.t.Helper()
	var page struct{ Updates []cut.Update }
	w.get(ann, "/workshop/cut").want(w.t, 200).json(w.t, &page)
	jobs := map[string]string{}
	for _, k := range w.takes(ann) {
		jobs[k.ID] = k.Job
	}
	var lines []string
	for _, u := range page.Updates {
		lines, keys = append(lines, fmt.Sprintf("%s %s>%s", u.Reason, jobs[u.From], jobs[u.To])), append(keys, u.Key)
	}
	if got := strings.Join(lines, ", "); got != want {
		w.t.Fatalf("the cut offers %q, want %q", got, want)
	}
	return keys
}

func (w *world) starredVideo(job, shot string) string {
	w.t.Helper()
	id := w.videoTake(job, shot, "", "16.mp4")
	w.post(ann, "/workshop/takes/mark", idList(id)).want(w.t, 200)
	return id
}

func TestCutOffersUpdatesUntilTheyAreDeclined(t *testing.T) {
	w, c := withCut(t, options{})
	decline := func(keys []string) {
		w.editCut(func(body map[string]any, _ []map[string]any) { body["declined"] = keys }).want(t, 200)
	}
	w.wantUpdates("")
	w.starredVideo("p2", "street")
	zoo := w.starredVideo("p3", "zoo")
	decline(w.wantUpdates("chosen p1>p2, new >p3")[:1])
	if check := w.get(ann, editingZIP+"?check=1").want(t, 200).body; strings.Count(check, `"reason"`) != 1 {
		t.Errorf("the export should mention one update: %s", check)
	}
	decline(w.wantUpdates("new >p3"))
	w.finishWithVideo(w.beginFinal(zoo), "", "23.976.mp4")
	w.saveCut(ann, w.readCut(ann)).want(t, 200) // as a program that doesn't know about updates
	w.wantUpdates("")
	w.starredVideo("p4", "street")
	w.wantUpdates("chosen p1>p4")
	w.post(ann, "/workshop/takes/mark", `{"mark":"reject","ids":["`+c.ids()[0]+`"]}`).want(t, 200)
	w.wantUpdates("rejected p1>p4")
	w.editFilm(ann, "/shot", map[string]any{"id": c.Clips[0]["shot_id"], "aside": true})
	w.wantUpdates("aside p1>")
	w.wantCutTiming(ann, trimmedCut)
}

func TestCutOffersAFullRenderThatAwaitsAChoice(t *testing.T) {
	w, c := withCut(t, options{})
	w.post(ann, "/workshop/new", `{"take":"`+c.ids()[0]+`","overnight":true,"values":[{"node":"1","widget":"width","value":"128"}]}`).want(t, 200)
	var list struct{ Dailies []struct{ ID string } }
	w.get(ann, "/workshop/dailies").json(t, &list)
	w.do(&dailies.Begin{ID: jobs.ID{User: ann, Prompt: list.Dailies[0].ID}, Try: 1})
	job := list.Dailies[0].ID + "-1"
	render := w.finishWithVideo(job, "", "23.976.mp4")
	w.wantUpdates("final p1>" + job)
	w.post(ann, "/workshop/takes/mark", `{"mark":"reject","ids":["`+render+`"]}`).want(t, 200)
	w.wantUpdates("")
}

func TestCutDoesNotOfferToReverseAnEdit(t *testing.T) {
	w, c := withCut(t, options{})
	swap := func(id string, offered ...string) {
		w.editCut(func(body map[string]any, clips []map[string]any) {
			clips[0]["id"], body["offered"], body["declined"] = id, offered, nil
		}).want(t, 200)
	}
	first := c.ids()[0]
	w.post(ann, "/workshop/takes/mark", `{"mark":"reject","ids":["`+first+`"]}`).want(t, 200)
	w.wantUpdates("rejected p1>")
	second := w.starredVideo("p2", "street")
	keys := w.wantUpdates("rejected p1>p2")
	swap(second)
	swap(first, keys...) // Undo
	w.wantUpdates("rejected p1>p2")
	swap(second)
	swap(first)
	w.wantUpdates("")
	swap(second)
	final := w.beginFinal(second)
	w.finishWithVideo(final, "", "23.976.mp4")
	w.wantUpdates("final p2>" + final)
	w.editCut(func(body map[string]any, clips []map[string]any) { body["clips"] = clips[1:] }).want(t, 200)
	w.wantUpdates("")
	w.post(ann, "/workshop/cut/add", idList(first)).want(t, 200)
	w.wantUpdates("")
}

func TestCommentKeepsFilmsNumberOnANewTake(t *testing.T) {
	w, c := withCut(t, options{})
	render := w.videoTake("render", "rendered", cut.RenderFolder, "23.976.mp4")
	w.putCutDocument(".workshop/renders/"+string(w.put(w.sampleVideo("23.976.mp4")))+".json",
		map[string]any{"clips": c.Clips, "rate": map[string]int{"num": 24, "den": 1}, "lengths": []int{30, 24}})
	w.comment(bob, w.share(ann, render, `{"class":true}`).ID, `{"text":"slower","at_ms":83}`)
	second := w.starredVideo("p2", "street")
	w.editCut(func(body map[string]any, clips []map[string]any) {
		clips[0]["id"], body["clips"] = second, []any{clips[1], clips[0]}
	}).want(t, 200)
	var page struct{ Comments []cut.Comment }
	w.get(ann, "/workshop/cut").want(t, 200).json(t, &page)
	if got := page.Comments; len(got) != 1 || got[0].Clip != 1 || got[0].Shot != 1 {
		t.Errorf("the comments are %+v, want one on the second clip, which is shot 1", got)
	}
	zip := w.unzipped(ann, editingZIP)
	for _, want := range [][2]string{{"Cut.edl", "slower"}, {"Cut.edl", "* SHOT: 1"}, {"Sources.html", "<h3><bdi>Shot 1 ("}, {"Sources.html", "<h3><bdi>plate.mp4"}} {
		if !strings.Contains(zip[want[0]], want[1]) {
			t.Errorf("%s lacks %q:\n%s", want[0], want[1], zip[want[0]])
		}
	}
}
