package gateway_test

import (
	"cmp"
	"encoding/json"
	"fmt"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
)

// newFilm returns the new film's ID.
func (w *world) newFilm(u cluster.User, body string) string {
	w.t.Helper()
	var created struct{ ID string }
	w.post(u, "/workshop/films", body).want(w.t, 200).json(w.t, &created)
	return created.ID
}

func (w *world) openFilmPage(query string) answer {
	return w.ask(ask{user: ann, method: "GET", target: "/user001/workshop/film" + query, header: []string{"Sec-Fetch-Site: none", "Sec-Fetch-Mode: navigate"}})
}

func (w *world) queueFromCanvas(job, extraData string) {
	w.t.Helper()
	body := `{"prompt_id":"` + job + `","prompt":` + graph(job) + `,"extra_data":` + extraData + `}`
	w.ask(ask{user: ann, method: "POST", target: "/prompt", body: body, header: []string{"Origin: http://workshop.test"}}).want(w.t, 200)
}

// wantFilm compares a film's title, format and shots. Those that are set aside are in parentheses.
func (w *world) wantFilm(u cluster.User, id, want string) {
	w.t.Helper()
	var f filmView
	w.get(u, "/workshop/film?film="+id).want(w.t, 200).json(w.t, &f)
	got := fmt.Sprint(f.Title, " ", f.Shape, " ", f.FPS)
	for _, shot := range f.Shots {
		name := cmp.Or(shot.Title, shot.ID)
		if shot.Aside {
			name = "(" + name + ")"
		}
		got += " " + name
	}
	if got = strings.TrimSpace(got); got != want {
		w.t.Errorf("the film is %q, want %q", got, want)
	}
}

func (w *world) setClassFormat(shape string, fps int) {
	w.asInstructor(&course.SetDefaults{Defaults: course.Defaults{Shape: shape, FPS: fps}, KeepFormer: true})
}

func TestFilmsKeepTheirCanvasShots(t *testing.T) {
	w, _ := withCut(t, options{})
	second := w.newFilm(ann, `{"title":"Advert","shape":"9:16"}`)
	w.openFilmPage("?film="+second).want(t, 200)
	bottle := w.videoTake("p2", "bottle", "", "16.mp4")
	w.videoTake("p3", "street", "", "16.mp4")
	w.wantFilm(ann, "", "16:9 24 street")
	if to := w.openFilmPage("").want(t, 302).header.Get("Location"); !strings.HasSuffix(to, "/workshop/film?film="+second) {
		t.Errorf("Film opens %s", to)
	}
	w.post(ann, "/workshop/takes/remove", idList(bottle)).want(t, 200)
	w.openFilmPage("?film=first").want(t, 200)
	w.post(ann, "/workshop/takes/restore", idList(bottle)).want(t, 200)
	w.wantFilm(ann, second, "Advert 9:16 24 bottle")
	w.post(ann, "/workshop/cut/add?film="+second, idList(bottle)).want(t, 200)
	w.wantCutTiming(ann, trimmedCut)
	if page := w.get(ann, "/workshop/files").body; strings.Count(page, "in your cut") != 3 {
		t.Errorf("My files doesn't mark the clips of both cuts: %s", page)
	}

	w.post(ann, "/workshop/films/delete", `{"id":"first"}`).want(t, 200)
	w.post(ann, "/workshop/films/delete", `{"id":"`+second+`"}`).want(t, 400)
	w.post(ann, "/workshop/cut?film=first", `{"clips":[]}`).want(t, 404)
	w.wantFilm(ann, "", "Advert 9:16 24 bottle (street)")
	w.post(ann, "/workshop/films/delete", `{"id":"first","undo":true}`).want(t, 200)
	w.wantCutTiming(ann, trimmedCut)
	w.editFilm(ann, "/shot", map[string]any{"id": "street", "film": second})
	w.wantFilm(ann, second, "Advert 9:16 24 bottle street")
	w.get(bob, "/workshop/film?film="+second).want(t, 404)

	for id, n := second, 0; n < 11; n++ {
		w.post(ann, "/workshop/films/delete", `{"id":"`+id+`"}`).want(t, 200)
		id = w.newFilm(ann, "{}")
	}
	w.post(ann, "/workshop/films/delete", `{"id":"`+second+`","undo":true}`).want(t, 404)
	w.wantFilm(ann, "", "16:9 24 (street) (bottle)")
	for range 18 {
		w.newFilm(ann, "{}")
	}
	w.post(ann, "/workshop/films", "{}").want(t, 400)
}

func TestJobReturnsToTheFilmThatQueuedIt(t *testing.T) {
	w := openDesk(t, nil)
	second := w.newFilm(bob, "{}")
	for _, query := range []string{"?film=" + second, ""} {
		var q queued
		w.post(bob, "/workshop/new"+query, "{"+fromTemplate+`,"shot":{"title":"Door"}}`).want(t, 200).json(t, &q)
		w.finish(q.Jobs[0])
		w.post(bob, "/workshop/film/shots"+query, `{"shots":[{"title":"End"}]}`).want(t, 200)
	}
	w.post(bob, "/workshop/new?film=gone", "{"+fromTemplate+"}").want(t, 404)
	w.wantFilm(bob, second, "16:9 24 Door End")
	w.wantFilm(bob, "", "16:9 24 Door End")
}

func TestUnsavedFilmKeepsTheFormatThatItBeganIn(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.setClassFormat("4:3", 25)
	take := w.videoTake("p1", "street", "", "16.mp4")
	w.setClassFormat("9:16", 30)
	w.wantFilm(ann, "", "4:3 25 street")
	second := w.newFilm(ann, "{}")
	w.setClassFormat("1:1", 24)
	w.post(ann, "/workshop/takes/move?film="+second, `{"title":"Moved","ids":["`+take+`"]}`).want(t, 200)
	w.wantFilm(ann, second, "9:16 30 Moved")
	w.wantFilm(ann, "", "4:3 25")
}

func TestStarredTakesFromBeforeFilmsKeepTheirFormat(t *testing.T) {
	w := open(t, options{visited: true})
	w.do(&state.SetLevel{Level: state.Level})
	w.post(ann, "/workshop/takes/mark", idList(w.videoTake("p1", "street", "", "23.976.mp4"))).want(t, 200)
	w.wantCutFormat("24/1 640x360 16:9")
	w.forgetFilms()
	w.wantCutFormat("24000/1001 16x16 ")
	w.saveCut(ann, w.readCut(ann)).want(t, 200)
	w.wantCutFormat("24000/1001 16x16 ")
}

func TestEarlierReleasesDocumentsAreTheFirstFilm(t *testing.T) {
	for _, suffix := range []string{"", " (restored)", " (restored 2)"} {
		w := open(t, options{visited: true})
		w.do(&state.SetLevel{Level: 14})
		const clips = `"clips":[{"id":"a","in":5,"out":30,"rate":{"num":25,"den":1},"width":360,"height":640}],"format":{"follows_film":true}`
		put := func(name, text string) { w.putCutDocument(".workshop/"+name+suffix+".json", json.RawMessage(text)) }
		put("film", `{"shape":"9:16","shots":[{"id":"s","title":"Pier","prompt":"Dawn"}]}`)
		put("cut", `{"title":"Harbour",`+clips+`}`)
		put("cut-versions", `[{"at":1,"reason":"render","cut":{"title":"Draft",`+clips+`}}]`)
		check := func() {
			t.Helper()
			w.wantFilm(ann, "", "Harbour 9:16 24 Pier")
			w.wantCutFormat("24/1 360x640 9:16")
			if c := w.readCut(ann); len(c.Clips) != 1 || fmt.Sprint(c.Clips[0]["in"], c.Clips[0]["out"], c.Clips[0]["length"]) != "5 30 24" {
				t.Errorf("%q: the cut is %v", suffix, c.Clips)
			}
			if !slices.ContainsFunc(w.cutVersions(), func(v cutVersion) bool { return v.Reason == "render" && v.Shots == 1 }) {
				t.Errorf("%q: the versions are %v", suffix, w.cutVersions())
			}
		}
		w.post(ann, "/workshop/film", `{"title":"Too early"}`).want(t, 503)
		if list := w.get(ann, "/workshop/films").body; !strings.Contains(list, "upgraded") {
			t.Errorf("the list doesn't say why editing is paused: %s", list)
		}
		check()
		w.do(&state.SetLevel{Level: state.Level})
		w.setClassFormat("1:1", 30)
		check()
		w.newFilm(ann, "{}")
		put("cut", `{"clips":[]}`) // as an old gateway would
		put("film", `{"shots":[]}`)
		check()
	}
}

func TestVersionRestoresTheWholeFilm(t *testing.T) {
	w, _ := withCut(t, options{})
	w.editFilm(ann, "", map[string]any{"title": "Lighthouse"})
	pier := w.planShots(ann, "Pier: Boats at dawn").Added[0]
	restore := func(id string) string {
		var result struct{ Previous string }
		w.editCut(func(body map[string]any, clips []map[string]any) {
			body["title"], body["restore"], body["keep_previous"] = "", id, true
			clips[0]["muted"] = true
		}).want(t, 200).json(t, &result)
		return result.Previous
	}
	earlier := restore("")
	w.editFilm(ann, "/shot", map[string]any{"id": pier, "prompt": "", "before": "street"})
	w.editFilm(ann, "", map[string]any{"title": "Advert", "shape": "9:16"})
	w.planShots(ann, "Bottle: It turns")
	later := restore(earlier)
	w.wantFilm(ann, "", "Lighthouse 16:9 24 street (Bottle) Pier")
	if got := w.readFilm(ann).Shots[2].Prompt; got != "Pier: Boats at dawn" {
		t.Errorf("the restored prompt is %q", got)
	}
	restore(later)
	w.wantFilm(ann, "", "Advert 9:16 24 Pier street Bottle")
}

func TestRenderedVersionOutlastsAutomaticOnes(t *testing.T) {
	w, c := withCut(t, options{})
	w.videoTake("render", "rendered", cut.RenderFolder, "23.976.mp4")
	w.putCutDocument(".workshop/renders/"+string(w.put(w.sampleVideo("23.976.mp4")))+".json",
		map[string]any{"clips": c.Clips, "rate": map[string]int{"num": 24, "den": 1}, "lengths": []int{30, 24}})
	for out := 41; out < 75; out++ {
		w.editCut(func(body map[string]any, clips []map[string]any) { clips[0]["out"], body["keep_previous"] = out, true }).want(t, 200)
	}
	list := slices.DeleteFunc(w.cutVersions(), func(v cutVersion) bool { return v.Reason != "render" })
	if len(list) != 1 || w.cutVersion(list[0].ID).timing() != trimmedCut {
		t.Errorf("the rendered versions are %v", list)
	}
}

func TestRepeatedRestoreChangesNothing(t *testing.T) {
	w, before := withCut(t, options{})
	var kept, first, second struct{ Revision, Previous string }
	w.editCut(func(body map[string]any, clips []map[string]any) { body["keep_previous"], clips[0]["out"] = true, 41 }).want(t, 200).json(t, &kept)
	restore := func(body map[string]any, _ []map[string]any) {
		body["revision"], body["restore"], body["clips"] = kept.Revision, kept.Previous, before.Clips
	}
	w.editCut(restore).want(t, 200).json(t, &first)
	w.planShots(ann, "Pier: Boats")
	w.editCut(restore).want(t, 200).json(t, &second)
	w.wantFilm(ann, "", "16:9 24 street Pier")
	if first != second || first.Previous == "" {
		t.Errorf("the restore answers %v, and its repeat %v", first, second)
	}
}

func TestShotListFileIsDecoded(t *testing.T) {
	w := open(t, options{visited: true})
	for encoding, file := range map[string]string{"Windows-1252": "Q2Fm6Q==", "UTF-16": "//5DAGEAZgDpAA=="} {
		var got struct{ Text string }
		w.post(ann, "/workshop/film/list", `{"file":"`+file+`"}`).want(t, 200).json(t, &got)
		if got.Text != "Café" {
			t.Errorf("%s is read as %q", encoding, got.Text)
		}
	}
}

func TestDeletedFilmIsDownloadedAndLeavesOtherCutsAlone(t *testing.T) {
	w, _ := withCut(t, options{})
	second := w.newFilm(ann, `{"title":"Advert"}`)
	w.openFilmPage("?film="+second).want(t, 200)
	w.post(ann, "/workshop/cut/add", idList(w.starredVideo("p2", "bottle"))).want(t, 200)
	w.post(ann, "/workshop/film/shots?film="+second, `{"shots":[{"title":"End"}]}`).want(t, 200)
	w.post(ann, "/workshop/films/delete", `{"id":"`+second+`"}`).want(t, 200)
	w.wantUpdates("")
	home := w.carried(ann, "")
	if list, edl := home["Films/Advert (deleted)/Shots.csv"], home["Films/Advert (deleted)/Cut.edl"]; !strings.Contains(list, "2,End") || edl == "" {
		t.Errorf("the deleted film's shots are %q, and its cut %q", list, edl)
	}
}

func TestAContinuedShotKeepsItsTitle(t *testing.T) {
	w, _ := withCut(t, options{})
	film, last := w.newFilm(ann, "{}"), ""
	for _, shot := range []map[string]any{{"title": "Climb", "prompt": "Mara climbs"}, {"prompt": "Mara climbs"}, {"prompt": "Mara climbs"}, {"prompt": "Gulls"}} {
		last = w.editFilm(ann, "/shots?film="+film, map[string]any{"shots": []any{shot}, "after": last}).Added[0]
	}
	w.wantFilm(ann, film, "16:9 24 Climb Climb 2 Climb 3 Gulls")
}

func TestShotTitlesBelongToTheirFilm(t *testing.T) {
	w, _ := withCut(t, options{})
	const tab = `{"workshop":{"name":"Open"}}`
	w.queueFromCanvas("p2", tab)
	w.finishWithVideo("p2", "", "16.mp4")
	second, third := w.newFilm(ann, "{}"), w.newFilm(ann, "{}")
	w.post(ann, "/workshop/takes/move?film="+third, `{"title":"Open","ids":["`+w.videoTake("p3", "street", "", "16.mp4")+`"]}`).want(t, 200)
	w.wantFilm(ann, third, "16:9 24 Open")
	exported := 0
	for name := range w.carried(ann, "") {
		if strings.Contains(name, "Open") && strings.HasSuffix(name, ".mp4") {
			exported++
		}
	}
	if exported != 2 {
		t.Errorf("Download all has %d takes of the two shots with one title", exported)
	}
	planned := w.editFilm(ann, "/shots?film="+second, map[string]any{"shots": []map[string]any{{"title": "Open"}}}).Added[0]
	w.openFilmPage("?film="+second).want(t, 200)
	w.queueFromCanvas("p4", tab)
	if got := w.job(ann, "p4").WorkflowID; got != planned {
		t.Errorf("the job joined %s, want %s", got, planned)
	}
	w.post(ann, "/workshop/film/shot?film="+second, `{"id":"`+planned+`","film":"first"}`).want(t, 409)
}

func TestProgramsChooseTheirFilm(t *testing.T) {
	w, _ := withCut(t, options{})
	named, opened := w.newFilm(ann, "{}"), w.newFilm(ann, "{}")
	w.openFilmPage("?film="+opened).want(t, 200)
	for shot, query := range map[string]string{"pier": "", "boat": "?film=" + named, "street": "?film=" + named} {
		w.post(ann, "/prompt"+query, `{"prompt":`+graph(shot)+`,"extra_data":{"extra_pnginfo":{"workflow":{"id":"`+shot+`"}}}}`).want(t, 200)
	}
	w.post(ann, "/api/v2/jobs?film="+named, `{"workflow":`+graph("v2")+`}`).want(t, 201)
	w.post(ann, "/api/v2/jobs?film=gone", `{"workflow":`+graph("v2")+`}`).want(t, 404)
	w.post(ann, "/prompt?film=gone", `{"prompt":`+graph("lost")+`}`).want(t, 404)
	w.wantFilm(ann, "", "16:9 24 street pier")
	w.wantFilm(ann, named, "16:9 24 boat "+shots.APITitle)
	w.wantFilm(ann, opened, "16:9 24")
}

func TestClipsOfARestorableFilmDoNotExpire(t *testing.T) {
	w, _ := withCut(t, options{keepOutputs: time.Hour, now: func() time.Time { return time.Now().Add(2 * time.Hour) }})
	second := w.newFilm(ann, `{"title":"Advert"}`)
	clip, unused := w.videoTake("p2", "bottle", "", "16.mp4"), w.videoTake("p3", "street", "", "16.mp4")
	w.post(ann, "/workshop/cut/add?film="+second, idList(clip)).want(t, 200)
	w.post(ann, "/workshop/films/delete", `{"id":"`+second+`"}`).want(t, 200)
	w.gw.ExpireOutputs(t.Context())
	w.get(ann, "/workshop/takes/"+unused).want(t, 404)
	w.get(ann, "/workshop/takes/"+clip).want(t, 200)
}
