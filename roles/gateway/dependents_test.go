package gateway_test

import (
	"context"
	"fmt"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway"
)

// withQueuedRender returns a filmmaker whose only draft has a full render in the queue.
func withQueuedRender(t *testing.T) (f *filmmaker, draft string, render jobs.Job) {
	f = newFilmmaker(t, filmmakerVideo(t), options{})
	take := f.newShot(nil)
	f.renderInFull(take, false)
	open, _ := f.waiting()
	return f, take.versions[0], open[0]
}

func withDependents(takes ...string) map[string]any {
	return map[string]any{"ids": takes, "dependents": true}
}

func (f *filmmaker) wantWork(want ...jobs.State) {
	f.t.Helper()
	open, rows := f.waiting()
	var got []jobs.State
	for _, j := range open {
		got = append(got, j.State)
	}
	for _, row := range rows {
		got = append(got, jobs.State(row.State))
	}
	if slices.Sort(got); !slices.Equal(got, want) {
		f.t.Fatalf("the jobs and overnight renders are %v, want %v", got, want)
	}
}

func (f *filmmaker) wantDependents(query, want string) {
	f.t.Helper()
	if got := f.get(ann, "/workshop/dependents?"+query).want(f.t, 200).body; !strings.Contains(got, want) {
		f.t.Errorf("the dependents of %s are %s, want %s", query, got, want)
	}
}

func (f *filmmaker) addFilm() string {
	var film struct{ ID string }
	f.send("films", map[string]any{"title": "Advert"}).json(f.t, &film)
	return film.ID
}

func TestUndoQueuesADeletedDraftsRunningRenderAgain(t *testing.T) {
	f, draft, render := withQueuedRender(t)
	f.assign(ann, render.ID.Prompt).begin()
	f.send("takes/remove", withDependents(draft))
	f.wantWork(jobs.Cancelling)
	f.do(&jobs.Requeue{Lease: jobs.Lease{Job: render.ID, Worker: "gpu/0", Epoch: 1}})
	f.send("takes/restore", withDependents(draft))
	f.wantWork(jobs.Pending)
	f.runAll()
	if full := f.details(f.chosen[0].wanted); full.ID == draft || full.VersionOf != draft || full.N != 1 {
		t.Errorf("the render is %+v, want a version of take 1", full)
	}
}

func TestUndoSetsAStartedOvernightRenderForTheNightAgain(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	take := f.newShot(nil)
	f.renderInFull(take, true)
	_, rows := f.waiting()
	f.do(&dailies.Begin{ID: rows[0].Job.ID, Try: 1})
	f.send("takes/remove", withDependents(take.versions...))
	f.wantWork()
	f.send("takes/restore", withDependents(take.versions...))
	if f.runAll(); len(take.versions) != 2 {
		t.Errorf("the take has the versions %v, want a full render too", take.versions)
	}
}

func TestDeleteKeepsARunningPaidJobAndUndoBuysNone(t *testing.T) {
	f, draft, render := withQueuedRender(t)
	f.addFilm()
	queuePaid := func(id string) {
		f.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: id}, Body: render.Body, WorkflowID: render.WorkflowID, Recipe: render.Recipe, APINodes: true})
	}
	queuePaid("running")
	f.assign(ann, "running").begin()

	queuePaid("first")
	f.wantDependents("takes="+draft, `"jobs":2,"paid":1`)
	f.send("takes/remove", withDependents(draft))
	f.wantWork(jobs.Running)
	f.send("takes/restore", withDependents(draft))
	f.wantWork(jobs.Pending, jobs.Running)

	queuePaid("second")
	f.wantDependents("film=first", `"jobs":2,"paid":1`)
	f.send("films/delete", map[string]any{"id": "first", "dependents": true})
	f.wantWork(jobs.Running)
	f.send("films/delete", map[string]any{"id": "first", "dependents": true, "undo": true})
	f.wantWork(jobs.Pending, jobs.Running)
}

// discardHook calls before ahead of the commit that deletes a take.
type discardHook struct {
	cluster.Proposer
	before func()
}

func (h discardHook) Propose(ctx context.Context, cmds ...cluster.Command) (cluster.Outcome, error) {
	if _, deletes := cmds[0].(*files.Discard); deletes {
		h.before()
	}
	return h.Proposer.Propose(ctx, cmds...)
}

func TestDeleteKeepsAPaidJobThatStartsMeanwhile(t *testing.T) {
	f, draft, render := withQueuedRender(t)
	f.do(&jobs.Submit{ID: jobs.ID{User: ann, Prompt: "paid"}, Body: render.Body, WorkflowID: render.WorkflowID, Recipe: render.Recipe, APINodes: true})
	f.reopen(t, func(c *gateway.Config) {
		c.Propose = discardHook{c.Propose, func() { f.assign(ann, "paid").begin() }}
	})
	f.send("takes/remove", withDependents(draft))
	f.wantWork(jobs.Running)
}

func TestRepeatedUndoOfAFilmSucceedsAndQueuesNothingMore(t *testing.T) {
	f, _, _ := withQueuedRender(t)
	f.addFilm()
	for range 2 {
		f.send("films/delete", map[string]any{"id": "first", "dependents": true})
		f.wantWork()
		for range 2 {
			f.send("films/delete", map[string]any{"id": "first", "dependents": true, "undo": true})
			f.wantWork(jobs.Pending)
		}
	}
}

func TestChainedRendersForNowAreNotCalledOvernight(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	f.newShot(f.newShot(nil))
	f.renderCutInFull(false)
	f.wantDependents("film=first", `"jobs":2,"paid":0,"overnight":0`)
}

func TestACancelFromTheCommandLineNamesNoSystemAccount(t *testing.T) {
	f, _, render := withQueuedRender(t)
	f.do(&jobs.Cancel{IDs: []jobs.ID{render.ID}, Reason: jobs.Because(jobs.WhyCancelled, "local/root")})
	if got := f.get(ann, "/workshop/failures").want(t, 200).body; !strings.Contains(got, "cancelled by your instructor") {
		t.Errorf("the participant is told %s", got)
	}
}

func TestDeleteWarnsOfTheRendersThatContinueFromADraft(t *testing.T) {
	for _, tonight := range []bool{false, true} {
		f := newFilmmaker(t, filmmakerVideo(t), options{})
		first := f.newShot(nil)
		second := f.newShot(first)
		third := f.newShot(second)
		f.renderCutInFull(tonight)
		f.wantDependents("takes="+first.versions[0], `"held":2`)
		f.wantDependents("takes="+first.versions[0]+","+second.versions[0], `"held":1`)
		f.wantDependents("takes="+third.versions[0], `"held":0`)
		f.wantDependents("film=first", `"held":0`)
		f.send("takes/remove", withDependents(first.versions...))
		f.wantWork(jobs.State(dailies.Following), jobs.State(dailies.Following))
		f.send("takes/restore", withDependents(first.versions...))
		if f.runAll(); len(third.versions) != 2 {
			t.Errorf("after Undo the last take has the versions %v, want a full render too", third.versions)
		}
	}
}

func TestUndoQueuesARenderThatThePageDidNotExpect(t *testing.T) {
	f, draft, _ := withQueuedRender(t)
	undo := map[string]any{"ids": []string{draft}, "dependents": true, "if_known": true}
	f.send("takes/remove", withDependents(draft))
	f.send("takes/restore", undo)
	f.wantWork(jobs.Pending)

	f.send("takes/remove", map[string]any{"ids": []string{draft}}) // The gateway remembers nothing, as after a restart.
	f.send("takes/restore", undo)
}

func TestCancelledJobKeepsItsPrompt(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	take := f.newShot(nil)
	f.addFilm()
	queue := func(text string) jobs.ID {
		var q queued
		values := []map[string]string{{"node": "1", "widget": "prompt", "value": text}}
		f.send("new", map[string]any{"template": "sketch_text_to_video.json", "values": values, "shot": map[string]any{"id": take.shot}}).json(t, &q)
		return jobs.ID{User: ann, Prompt: q.Jobs[0]}
	}
	wantListed := func(query string, want ...string) {
		t.Helper()
		var list struct{ Failures []failedJob }
		f.get(ann, "/workshop/failures"+query).want(t, 200).json(t, &list)
		if !slices.EqualFunc(list.Failures, want, func(j failedJob, text string) bool {
			return strings.Contains(f.get(ann, "/workshop/new?job="+j.ID).want(t, 200).body, text)
		}) {
			t.Fatalf("failures%s lists %+v, want the prompts %q", query, list.Failures, want)
		}
	}

	byStaff := queue("Fog on the pier")
	f.do(&jobs.Cancel{IDs: []jobs.ID{byStaff}, Reason: jobs.Because(jobs.WhyCancelled, "admin")})
	f.post(ann, "/queue", fmt.Sprintf(`{"delete":[%q]}`, queue("Rain on the roof").Prompt)).want(t, 200)
	queue("Snow on the road")
	f.send("films/delete", map[string]any{"id": "first", "dependents": true})
	wantListed("", "Fog on the pier")
	wantListed("?cancelled=1", "Snow on the road", "Rain on the roof", "Fog on the pier")
	f.get(bob, "/workshop/new?job="+byStaff.Prompt).want(t, 404)

	f.send("films/delete", map[string]any{"id": "first", "dependents": true, "undo": true})
	for range 2 {
		f.send("failures/"+byStaff.Prompt+"/retry", map[string]any{})
	}
	f.wantWork(jobs.Pending, jobs.Pending)
	wantListed("?cancelled=1", "Rain on the roof")
}

func TestRenderReturnsOnlyWithItsDraft(t *testing.T) {
	f, draft, _ := withQueuedRender(t)
	f.saveCut(ann, f.readCut(ann)).want(t, 200)
	f.addFilm()
	f.send("films/delete", map[string]any{"id": "first", "dependents": true})
	f.wantDependents("takes="+draft, `"cuts":[{"film":"first","title":"","deleted":true}]`)
	f.send("takes/remove", withDependents(draft))
	f.send("films/delete", map[string]any{"id": "first", "dependents": true, "undo": true})
	f.wantWork()
	f.send("takes/restore", withDependents(draft))
	f.wantWork(jobs.Pending)
}

func TestUndoLeavesARenderThatWasQueuedAgain(t *testing.T) {
	f, _, _ := withQueuedRender(t)
	f.addFilm()
	f.send("films/delete", map[string]any{"id": "first", "dependents": true})
	f.renderInFull(f.chosen[0], false)
	f.send("films/delete", map[string]any{"id": "first", "dependents": true, "undo": true})
	f.wantWork(jobs.Pending)
}

func TestNobodyElseSeesOrCancelsADraftsRender(t *testing.T) {
	f, draft, _ := withQueuedRender(t)
	if got := f.get(bob, "/workshop/dependents?takes="+draft).want(t, 200).body; !strings.Contains(got, `"jobs":0`) {
		t.Errorf("a classmate is told %s", got)
	}
	f.post(bob, "/workshop/takes/remove", string(rawjson.Encode(withDependents(draft)))).want(t, 404)
	f.wantWork(jobs.Pending)
}

func TestMyFilesCancelsOnlyTheRenderOfTheDraftThatItDeletes(t *testing.T) {
	f, draft, _ := withQueuedRender(t)
	f.renderInFull(f.newShot(nil), true)
	file := f.files[draft]
	f.post(ann, "/workshop/files", "file="+file.sum+"|output||"+file.name).want(t, 303)
	f.wantWork(jobs.State(dailies.Waiting))
}

// listedID returns the ID that My files asks about before it deletes a file.
func (f *filmmaker) listedID(name string) string {
	f.t.Helper()
	page := f.get(ann, "/workshop/files").want(f.t, 200).body
	match := regexp.MustCompile(regexp.QuoteMeta(name) + `" data-id="(\w+)"`).FindStringSubmatch(page)
	if match == nil {
		f.t.Fatalf("My files has no ID for %s: %s", name, page)
	}
	return match[1]
}

func TestMyFilesLearnsWhatDependsOnAnUpload(t *testing.T) {
	f := newLTXFilmmaker(t)
	job, start := f.queueStart(map[string]any{"take": f.ltx.wanted, "values": f.frameOf(f.ltx.wanted, -1)})
	f.finish(job.ID.Prompt)
	f.send("film/references", map[string]any{"value": start.Image, "name": "Pier"})
	id := f.listedID(start.Image)
	f.send("cut/add", map[string]any{"ids": []string{id}})
	f.wantDependents("takes="+id, `{"cuts":[{"film":"first","title":""}],"references":["Pier"],"takes":1,`)
}

func TestOnlyATakesLastVersionLeavesAGap(t *testing.T) {
	f, draft, _ := withQueuedRender(t)
	f.saveCut(ann, f.readCut(ann)).want(t, 200)
	f.wantDependents("takes="+f.listedID(f.files[draft].name), `"jobs":1`)
	f.runAll()
	full := f.chosen[0].wanted
	f.wantDependents("takes="+draft, `{"takes":0`)
	f.wantDependents("takes="+full, `{"takes":0`)
	f.wantDependents("takes="+draft+","+full, `{"cuts":`)
	f.post(ann, "/workshop/files", "file="+f.files[draft].sum+"|output||"+f.files[draft].name).want(t, 303)
	f.wantDependents("takes="+full, `{"cuts":`)
}

func TestUndoKeepsTheIDOfAShareWithoutComments(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	first, second := f.newShot(nil).wanted, f.newShot(nil).wanted
	share := f.share(ann, first, `{"class":true}`)
	f.share(ann, second, `{"class":true}`)
	f.send("takes/remove", withDependents(first))
	f.get(bob, "/workshop/shared/"+share.ID+"/comments").want(t, 404)
	f.send("takes/restore", withDependents(first))
	f.get(bob, "/workshop/shared/"+share.ID+"/comments").want(t, 200)
}

func TestLateUndoSaysWhatItLeftOut(t *testing.T) {
	f, draft, _ := withQueuedRender(t)
	f.send("takes/remove", map[string]any{"ids": []string{draft}}) // The gateway remembers nothing, as after a restart.
	f.wantWork(jobs.Pending)
	reply := f.post(ann, "/workshop/takes/restore", string(rawjson.Encode(withDependents(draft)))).want(t, 409)
	if !strings.Contains(reply.body, "Restored, but") || f.details(draft).N != 1 {
		t.Errorf("Undo answered %s", reply.body)
	}
}

func TestDeletedShotReturnsWithItsTake(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	first := f.newShot(nil)
	f.newShot(nil)
	f.send("film/shot", map[string]any{"id": first.shot, "title": "Dusk", "prompt": "Fog", "aside": true})
	shots := func() string {
		var film struct{ Shots []map[string]any }
		f.get(ann, "/workshop/film").want(t, 200).json(t, &film)
		return fmt.Sprint(film.Shots)
	}
	before := shots()
	f.send("takes/remove", withDependents(first.versions...))
	f.send("film/shot", map[string]any{"id": first.shot, "delete": true})
	f.post(ann, "/workshop/film/shot", fmt.Sprintf(`{"id":%q,"prompt":"Rain"}`, first.shot)).want(t, 404)
	f.send("takes/restore", withDependents(first.versions...))
	if after := shots(); after != before {
		t.Errorf("the shots are %s, want %s", after, before)
	}
}

func TestRemovedReferenceReturnsWhileItsTakeIsDeleted(t *testing.T) {
	w := openClass(t)
	take := w.render(takeJob{name: "red.png", content: savedByComfyUI(t, "image.png")})
	w.post(bob, "/workshop/film/references", `{"value":"red.png [output]","name":"Red"}`).want(t, 200)
	w.post(bob, "/workshop/film/references", `{"value":"red.png [output]"}`).want(t, 200)
	w.post(bob, "/workshop/takes/remove", idList(take)).want(t, 200)
	w.post(bob, "/workshop/film/references", `{"value":"red.png [output]","undo":true}`).want(t, 200)
	w.post(bob, "/workshop/film/references", `{"value":"blue.png","undo":true}`).want(t, 404)
	w.post(bob, "/workshop/takes/restore", idList(take)).want(t, 200)
	if film := w.get(bob, "/workshop/film").body; !strings.Contains(film, `"name":"Red"`) {
		t.Errorf("the film lacks the reference: %s", film)
	}
}

func TestUndoOfARestoredVersionKeepsDeclinedUpdates(t *testing.T) {
	f := newFilmmaker(t, filmmakerVideo(t), options{})
	f.newShot(nil)
	f.saveCut(ann, f.readCut(ann)).want(t, 200)
	var kept struct{ Previous string }
	save := func(fields map[string]any) {
		f.editCut(func(body map[string]any, clips []map[string]any) {
			clips[0]["out"] = clips[0]["out"].(float64) - 1
			for name, value := range fields {
				body[name] = value
			}
		}).want(t, 200).json(t, &kept)
	}
	save(map[string]any{"keep_previous": true})
	oneShot := kept.Previous
	f.newShot(nil)
	declined := []string{f.cutPage().Updates[0].Key}
	save(map[string]any{"declined": declined})
	save(map[string]any{"restore": oneShot})
	save(map[string]any{"restore": kept.Previous, "declined": declined})
	if updates := f.cutPage().Updates; len(updates) > 0 {
		t.Errorf("the declined update is offered again: %v", updates)
	}
}
