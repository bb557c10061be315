package state_test

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/course"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/takes"
)

// What the history's course needs to know about the state before it.
const (
	archivedFingerprint = "0dcab0fcb0b0993dd5e1fa2868b0cc9f31afbf24760d234c72fc7a0dc64b47fc"
	fingerprintWithJobs = "d4badefc1741cd57e6d545dd272acde2618f96c4bc3f84b9514d7b4cac8ef6ca" // from level 12
	fingerprintByNode   = "bf16a01dbb27cac6e4c4c751fa39203d44cbba96e69e51d9905869f2e7e9d325" // from level 17
	restoredAt          = 402_000
)

var archivedPeople = []course.Participant{{User: "ann", Record: ref}}

// history is what a workshop may have gone through: every command, in every way in
// which it writes something else, and refusals of each table. New steps stand at the end,
// behind a look at the level if their commands are newer than those that are left.
func history(level uint32) (all []cluster.Command) {
	do := func(cmds ...cluster.Command) { all = append(all, cmds...) }
	id := func(u cluster.User, prompt string) jobs.ID { return jobs.ID{User: u, Prompt: prompt} }
	lease := func(id jobs.ID, epoch uint64) jobs.Lease { return jobs.Lease{Job: id, Worker: "mello/0", Epoch: epoch} }
	submit := func(id jobs.ID, paid bool) *jobs.Submit {
		return &jobs.Submit{ID: id, BodyHash: "h", Body: []byte("body"), Priority: jobs.Normal, APINodes: paid, Models: []string{"m"}, Form: "f"}
	}
	other := cluster.Ref(strings.Repeat("cd", 32))
	in := func(name string) files.Place { return files.Place{Area: files.Input, Name: name} }
	node := state.Node{Member: cluster.Member{ID: "n1", Name: "mello", Roles: []cluster.Role{cluster.Queue}, Version: "1", Level: 9}, Incarnation: "abcd", Vote: "auto"}
	forever := int64(1) << 50

	do(&state.Noop{}, &state.PutNode{Node: node}, &state.PutNode{}, &state.DrainNode{ID: "n1"}, &state.DrainNode{ID: "n1", Undo: true}, &state.DrainNode{ID: "n9"})
	do(&people.Put{Name: "ann", Hash: "h"}, &people.Put{Name: "bob", Hash: "h"}, &people.Put{Name: "ann", Hash: "h", IfAbsent: true}, &people.Put{Name: "eve", Hash: "h", IfPresent: true}, &people.Put{Name: "/"}, &people.Put{Name: "eve"})
	do(&people.Disable{Name: "bob"}, &people.Give{Name: "bob", Pass: people.Pass{ID: "l", Kind: people.Link, Until: forever}}, &people.Disable{Name: "bob", Undo: true}, &people.Disable{Name: "eve"}, &people.Visit{Name: "ann"}, &people.Visit{Name: "eve"})
	do(&people.Give{Name: "ann", Pass: people.Pass{ID: "l1", Kind: people.Link, Until: forever}}, &people.Redeem{Name: "ann", ID: "l1"}, &people.Redeem{Name: "ann", ID: "l1"}, &people.Give{Name: "ann"})
	do(&people.Give{Name: "ann", Pass: people.Pass{ID: "t1", Kind: people.Token, Until: forever}}, &people.EndPass{Name: "ann", Pass: people.Pass{ID: "t1", Kind: people.Token}}, &people.EndPass{Name: "ann", Pass: people.Pass{ID: "t1", Kind: people.Token}})
	do(&people.EndPass{Name: "ann", Pass: people.Pass{ID: "s1", Kind: people.Session, Until: forever}}, &people.EndPass{Name: "ann", All: true})

	do(&state.SetMode{Mode: "fair"}, &state.SetMode{}, &state.SetInstructor{Hash: "h"}, &state.SetInstructor{})
	do(&state.SetPause{Scope: state.PauseAll, Why: "lunch"}, &state.SetPause{Scope: state.PauseUser("bob")}, &state.SetPause{Scope: state.PauseAll, Undo: true}, &state.SetPause{Scope: "x"})
	do(&state.SetClass{Mode: "sprint", N: 3}, &state.SetClass{Mode: "wind-down", Until: 1 << 40}, &state.SetClass{Mode: "free"}, &state.SetClass{})
	do(&state.SetQuota{Quota: state.Quota{Queued: 50}}, &state.SetQuota{Quota: state.Quota{User: "ann", Running: 1, Minutes: 30}}, &state.SetQuota{Quota: state.Quota{Queued: -1}})
	do(&state.SetDisk{Bytes: 5_000_000}, &state.SetDisk{User: "bob", Bytes: 9_000_000_000}, &state.SetDisk{Bytes: -1}, &state.SetBoost{User: "ann", Until: forever}, &state.SetBoost{User: "ann"}, &state.SetBoost{})
	do(&state.Acted{What: "Said"}, &state.Acted{})
	do(&models.PutWorker{Worker: models.Worker{ID: "mello/0", Node: "n1", Caps: ref, CapsSize: 1}}, &models.PutWorker{}, &models.SetPack{Name: "film", Files: ref}, &models.SetPack{Name: "film"}, &models.SetPack{})

	// A job that goes well, one that is lost three times, and two that cost money elsewhere.
	a1, a2, a3, a4 := id("ann", "a1"), id("ann", "a2"), id("ann", "a3"), id("ann", "a4")
	do(submit(a1, false), submit(a1, false), &jobs.Submit{ID: a1, BodyHash: "x"}, &jobs.Assign{Lease: lease(a1, 1)}, &jobs.Started{Lease: lease(a1, 1), Price: jobs.Price{Hour: 1_000_000, Currency: "EUR"}})
	do(&files.PutOutputs{User: "ann", Prompt: "a1", Worker: "mello/0", Epoch: 1, Outputs: []files.NewOutput{{Item: "9/images/0", Area: files.Output, Name: "ComfyUI_00007_.png", Ref: ref, Size: 3}}})
	do(&files.PutOutputs{User: "ann", Prompt: "a1", Worker: "mello/0", Epoch: 2}, &files.PutOutputs{User: "ann", Prompt: "a9"})
	do(&jobs.GpuDone{Lease: lease(a1, 1)}, &jobs.Finish{Lease: lease(a1, 1), State: jobs.Done, History: ref, Outputs: 1}, &jobs.Requeue{Lease: lease(a1, 1)}, &jobs.Requeue{Lease: lease(a1, 3)}, &jobs.Requeue{Lease: lease(id("ann", "a9"), 1)})
	do(submit(a2, false))
	for epoch := uint64(1); epoch <= jobs.MaxStrikes; epoch++ {
		do(&jobs.Assign{Lease: lease(a2, epoch)}, &jobs.Started{Lease: lease(a2, epoch)}, &jobs.Requeue{Lease: lease(a2, epoch), Strike: true, Reason: "Gone", NoRoom: &jobs.Memory{Device: "L4", VRAM: int64(epoch)}})
	}
	do(submit(a3, true), &jobs.Assign{Lease: lease(a3, 1)}, &jobs.Started{Lease: lease(a3, 1)}, &jobs.Preempt{Lease: lease(a3, 1)}, &jobs.Requeue{Lease: lease(a3, 1), Reason: "Gone"})
	do(&jobs.Adopt{Reason: "Salvaged", Rows: []jobs.Job{
		{ID: a4, State: jobs.Running, Body: []byte("b"), Epoch: 2, Started: 5, APINodes: true},
		{ID: id("ann", "a5"), State: jobs.Running, Body: []byte("b"), Epoch: 2, Started: 5},
		{ID: id("ann", "a6"), State: jobs.Done, History: other},
		{ID: id("ann", "a7"), State: jobs.Cancelling, Body: []byte("b"), Reason: "Why"},
	}}, &jobs.Adopt{Rows: []jobs.Job{{ID: a4}}}, &jobs.Adopt{Rows: []jobs.Job{{ID: id("ann", "a8"), State: jobs.Done}}}, &jobs.Adopt{Rows: []jobs.Job{{}}})

	b1, b2, b3 := id("bob", "b1"), id("bob", "b2"), id("bob", "b3")
	do(submit(b1, false), submit(b2, false), submit(b3, false), &jobs.Front{IDs: []jobs.ID{b3}, User: "bob"}, &jobs.Front{IDs: []jobs.ID{b2, b3}}, &jobs.Now{IDs: []jobs.ID{b3}}, &jobs.Now{IDs: []jobs.ID{b2, b3}})
	do(&jobs.Assign{Lease: lease(b1, 1)}, &jobs.Started{Lease: lease(b1, 1)}, &jobs.Preempt{Lease: lease(b1, 1), Reason: "Demo"}, &jobs.Assign{Lease: lease(b1, 2)}, &jobs.Hold{Lease: lease(b1, 2), Reason: "Held"}, &jobs.Hold{Lease: lease(b1, 2)}, &jobs.Release{User: "bob", Secrets: "n1"})
	do(&jobs.Assign{Lease: lease(b1, 3)}, &jobs.Started{Lease: lease(b1, 3)}, &jobs.Hold{Lease: lease(b1, 3)}, &jobs.Cancel{IDs: []jobs.ID{b1}, Reason: "Stop"}, &jobs.Requeue{Lease: lease(b1, 3), Reason: "Gone"}, &jobs.Cancel{IDs: []jobs.ID{b2, b3}, Reason: "Stop"})
	do(&jobs.Forget{User: "ann", IDs: []string{"a1"}}, &jobs.Forget{User: "bob", All: true})

	doc := func(path string) *files.PutDoc { return &files.PutDoc{User: "ann", Path: path, Data: []byte("{}")} }
	again, large := doc("w/a.json"), doc("w/l.json")
	again.IfAbsent, large.Data = true, make([]byte, files.MaxInline+1)
	do(doc("w/a.json"), again, large, doc("../x"), doc("a//b"), &files.PutDoc{User: "/", Path: "x"}, &files.PutDoc{User: "ann", Path: "x", Ref: "x"}, doc("w/c.json"))
	do(&files.MoveDoc{User: "ann", From: "w/a.json", To: "w/c.json"}, &files.MoveDoc{User: "ann", From: "w/a.json", To: "w/b.json"}, &files.MoveDoc{User: "ann", From: "w/a.json", To: "w/b.json"}, &files.DeleteDoc{User: "ann", Path: "w/b.json"}, &files.DeleteDoc{User: "ann", Path: "w/b.json"})
	do(&files.PutSettings{User: "ann", Settings: []files.Setting{{Key: "a", Value: []byte("1")}}}, &files.PutSettings{User: "ann", Settings: []files.Setting{{}}}, &files.PutSettings{User: "/"})
	do(&files.PutInput{User: "ann", Place: in("a.png"), Ref: ref, Size: 3}, &files.PutInput{User: "ann", Place: in("a.png"), Ref: other, Size: 3}, &files.PutInput{User: "ann", Place: in("b.png"), Ref: cluster.Ref(strings.Repeat("ef", 32)), Size: 50_000_000}, &files.PutInput{User: "ann", Place: in("b.png")}, &files.PutInput{User: "ann", Place: in("..")}, &files.PutInput{User: "ann"})
	do(&files.Remove{User: "ann", Files: []files.Picked{{Place: in("a.png"), Ref: ref}}}, &files.Remove{User: "ann"}, &files.Adopt{User: "ann", Files: []files.File{{Place: in("c.png"), Ref: ref, Size: 3}}}, &files.Adopt{User: "ann", Files: []files.File{{Place: in("c.png")}}}, &files.Expire{User: "ann", Before: 7}, &files.Expire{})
	do(&models.ForgetWorker{ID: "mello/0"}, &models.ForgetWorker{ID: "mello/0"}, &state.LeaveNode{ID: "n1"}, &state.LeaveNode{ID: "n9"}, &state.Checkpoint{Boundary: 1, Digest: 1})
	if level < 5 {
		return all
	}

	// What was a sentence is a code.
	c1, c2, c3 := id("ann", "c1"), id("ann", "c2"), id("ann", "c3")
	do(state.Asked("mello/0", "restart"), state.Imported(3, 4000), submit(c1, false), submit(c2, true), submit(c3, false))
	for epoch := uint64(1); epoch <= jobs.MaxStrikes; epoch++ {
		do(&jobs.Assign{Lease: lease(c1, epoch)}, &jobs.Requeue{Lease: lease(c1, epoch), Strike: true, Reason: jobs.Because(jobs.WhyNoProgress, "1m30s", "mello/0")})
	}
	do(&jobs.Assign{Lease: lease(c2, 1)}, &jobs.Started{Lease: lease(c2, 1)}, &jobs.Requeue{Lease: lease(c2, 1), Reason: jobs.Because(jobs.WhySays, "mello", "Boom")})
	do(&jobs.Assign{Lease: lease(c3, 1)}, &jobs.Hold{Lease: lease(c3, 1), Reason: jobs.Because(jobs.WhySignIn)}, &jobs.Release{User: "ann"}, &jobs.Assign{Lease: lease(c3, 2)}, &jobs.Preempt{Lease: lease(c3, 2), Reason: jobs.Because(jobs.WhyDemo)}, &jobs.Assign{Lease: lease(c3, 3)})
	do(&jobs.Finish{Lease: lease(c3, 3), State: jobs.Failed, History: ref, Failure: &jobs.Failure{Type: "input_missing", Message: jobs.Because(jobs.WhyInputMissing, "a.png")}})
	do(submit(id("ann", "c4"), false), &jobs.Cancel{IDs: []jobs.ID{id("ann", "c4")}, Reason: jobs.Because(jobs.WhyCancelled, "admin")})
	do(&jobs.Adopt{Reason: jobs.Because(jobs.WhySalvaged), Rows: []jobs.Job{{ID: id("ann", "c5"), State: jobs.Running, Body: []byte("b"), Epoch: 2}, {ID: id("ann", "c6"), State: jobs.Running, Body: []byte("b"), Epoch: 2, Started: 5, APINodes: true}}}, &state.SetLevel{Level: 1})
	if level < 6 {
		return all
	}

	// The classroom.
	given := classroom.Handout{Name: "Rain", Note: "from line 3", Data: []byte("{}"), Size: 2, Inputs: []classroom.Input{{Name: "a.png", Ref: ref, Size: 3}}}
	some := given
	some.To = []cluster.User{"ann"}
	do(&classroom.HandOut{Handout: given})
	step := &classroom.HandOut{Handout: some, Lesson: int64(len(all)+2) * 1000, Form: "f"} // of the lesson that begins now
	do(&classroom.SetLesson{Name: "Light"}, step, step, &classroom.HandOut{Handout: some}, &classroom.HandOut{}, &classroom.SetLesson{Undo: true}, &classroom.SetLesson{}, step)
	do(&files.Adopt{User: "ann", Files: []files.File{{Place: in("a-cdcdcdcd.png"), Ref: other, Size: 3, Given: 2}}})
	do(&classroom.Opened{User: "ann", Number: 1}, &classroom.Opened{User: "ann", Number: 1}, &classroom.Opened{User: "bob", Number: 3}, &classroom.Recall{Number: 2}, &classroom.Recall{Number: 2})
	do(&classroom.Say{Text: "Lunch"}, &classroom.Say{Text: "Well done", To: []cluster.User{"ann"}}, &classroom.Say{Text: "Both", To: []cluster.User{"ann", "bob"}}, &classroom.Say{}, &classroom.Say{Undo: 7})
	do(&classroom.RaiseHand{User: "ann", Text: "Where?"}, &classroom.RaiseHand{User: "bob"}, &classroom.RaiseHand{User: "bob", Undo: true}, &classroom.RaiseHand{})
	do(&classroom.LookAt{User: "ann"}, &classroom.AllowLook{User: "ann", Until: forever}, &classroom.LookAt{User: "ann"}, &classroom.SetLooks{}, &classroom.LookAt{User: "bob"}, &classroom.SetLooks{Undo: true}, &classroom.AllowLook{}, &classroom.LookAt{})
	do(&people.Call{Name: "ann", Title: " Ann  Lee "}, &people.Call{Name: "eve", Title: "Eve"}, &people.Call{Name: "ann"})
	do(&classroom.LookAt{User: "bob", Results: true})

	// Jobs before others.
	d1, d2, d3 := id("ann", "d1"), id("bob", "d2"), id("ann", "d3")
	do(submit(d1, false), submit(d2, false), submit(d3, false), &jobs.Move{IDs: []jobs.ID{d3}, After: d1, Before: d2}, &jobs.Now{IDs: []jobs.ID{d2}}, &jobs.Move{IDs: []jobs.ID{d1}, Before: d2})
	do(&jobs.Move{IDs: []jobs.ID{d2}, After: d3}, &jobs.Move{IDs: []jobs.ID{d1}, After: d2, Left: []jobs.Place{{Job: d3}}}, &jobs.Move{IDs: []jobs.ID{d3}, After: d1}, &jobs.Move{IDs: []jobs.ID{d2, d3}, Own: true}, &jobs.Move{IDs: []jobs.ID{id("bob", "d9")}, After: d1}, &jobs.Cancel{IDs: []jobs.ID{d1, d2, d3}})
	do(&classroom.SetLooks{}, &classroom.SetLooks{}, &classroom.AllowLook{User: "bob", Until: forever}, &classroom.LookAt{User: "bob"})

	// Sign-in cards, and people who leave.
	card := func(id string) people.Pass { return people.Pass{ID: id, Kind: people.Card, Until: forever, Left: 2} }
	do(&people.GiveCard{Name: "zoe", New: true, Hash: "h", Title: "Zoe", Card: card("c1")}, &people.GiveCard{Name: "zoe", New: true, Hash: "h", Card: card("c1")}, &people.GiveCard{Name: "zoe", Hash: "i", Card: card("c2")}, &people.GiveCard{Name: "zoe", Card: card("c3")}, &people.GiveCard{Name: "eve", Card: card("c4")}, &people.GiveCard{Name: "zoe"})
	do(&people.Redeem{Name: "zoe", ID: "c2"}, &people.Redeem{Name: "zoe", ID: "c3"}, &people.Redeem{Name: "zoe", ID: "c3"}, &people.Redeem{Name: "zoe", ID: "c3"}, &people.GiveCard{Name: "zoe", Card: card("c5")}, &people.Disable{Name: "zoe"}, &people.GiveCard{Name: "zoe", Card: card("c6")})
	z1, z2, z3 := id("zoe", "z1"), id("zoe", "z2"), id("zoe", "z3")
	leave := func(all bool) {
		do(&jobs.Clear{User: "zoe", All: all, Reason: jobs.Because(jobs.WhyCancelled, "admin")})
		if all {
			do(&files.Clear{User: "zoe"})
		}
		do(&people.Remove{Name: "zoe", Files: all}, &people.Remove{Name: "zoe"})
	}
	do(submit(z1, false), submit(z2, false), &jobs.Assign{Lease: lease(z1, 1)}, &jobs.Started{Lease: lease(z1, 1)}, &files.PutDoc{User: "zoe", Path: "w.json", Data: []byte("{}")}, &people.Visit{Name: "zoe"})
	leave(false)
	do(&jobs.Finish{Lease: lease(z1, 1), State: jobs.Done, History: ref}, submit(z3, false), &files.PutDoc{User: "zoe", Path: "x.json"}, &people.Given{Name: "zoe", Hash: "h"}, &people.Put{Name: "zoe", Hash: "h"}, &people.Given{Name: "zoe", Hash: "h"}, submit(z3, false))
	leave(true)
	leave(true)
	do(&models.SetNumbers{Workers: []cluster.WorkerID{"mello/0", "", "verda/0"}}, &models.SetNumbers{Workers: make([]cluster.WorkerID, 501)})

	// The templates of two gateways; one leaves.
	folder := func(node cluster.NodeID, names ...string) *classroom.SetFolder {
		f := classroom.Folder{Node: node, Dir: "/srv/templates"}
		for _, name := range names {
			f.Templates = append(f.Templates, classroom.Template{Name: name, Ref: ref, Size: 3, At: 7})
		}
		return &classroom.SetFolder{Folder: f}
	}
	do(folder("n2", "rain.json", "sea.json"), folder("n1", "rain.json"), folder("n2", "sea.json"), folder("n3", "../x.json"), folder("n3", "sea.txt"), folder(""), folder("n4"), &state.LeaveNode{ID: "n1"}, folder("n2"))
	do(&state.SetOption{Key: "retain-temp", Value: "48h"}, &state.SetOption{Key: "domain", Value: "comfy.example.net"}, &state.SetOption{Key: "retain-temp", Value: "72h"}, &state.SetOption{Key: "domain"}, &state.SetOption{Key: "domain"}, &state.SetOption{Key: "No", Value: "x"}, &state.SetOption{Key: "x", Value: "a\nb"})

	// Two takes of a shot: one is marked, one is removed.
	e1 := id("ann", "e1")
	shot := submit(e1, false)
	shot.WorkflowID, shot.Recipe = "w1", jobs.Recipe{Seed: "7", Model: "m", Steps: 20, Words: "Rain", Prints: []string{"3."}}
	out := func(item, name string) files.NewOutput {
		return files.NewOutput{Item: item, Area: files.Output, Sub: "shots", Name: name, Ref: ref, Size: 3}
	}
	do(shot, &jobs.Assign{Lease: lease(e1, 1)}, &jobs.Started{Lease: lease(e1, 1)}, &files.PutOutputs{User: "ann", Prompt: "e1", Worker: "mello/0", Epoch: 1, Outputs: []files.NewOutput{out("1", "a_00001_.png"), out("2", "b_00001_.png")}})
	do(&jobs.GpuDone{Lease: lease(e1, 1)}, &jobs.Finish{Lease: lease(e1, 1), State: jobs.Done, History: ref, Outputs: 2})
	do(&takes.SetMark{User: "ann", Paths: []string{"shots/a_00001_.png", "shots/c.png", "shots//a_00001_.png"}, Mark: takes.Star}, &takes.SetMark{User: "ann", Mark: "x"}, &takes.SetNote{User: "ann", Path: "shots/a_00001_.png", Note: "Warmer"}, &takes.SetNote{User: "ann", Path: "c.png"})
	picked := []files.Picked{{Place: files.Place{Area: files.Output, Subfolder: "shots", Name: "b_00001_.png"}, Ref: ref}}
	do(&files.Discard{User: "ann", Files: picked}, &files.Discard{User: "ann"}, &files.Discard{User: "ann", Files: picked, Undo: true}, &files.Discard{User: "ann", Files: picked}, &files.Expire{User: "ann", Before: forever})
	do(&files.Remove{User: "ann", Files: []files.Picked{{Place: files.Place{Area: files.Output, Subfolder: "shots", Name: "a_00001_.png"}, Ref: ref}}})

	// A daily makes room once, and is rendered at the second try.
	d, first, second := id("ann", "d"), id("ann", "d-1"), id("ann", "d-2")
	do(&dailies.Ask{Wish: dailies.Wish{Job: *submit(d, false), Draft: "a.png", Changes: []dailies.Change{{Name: "steps", From: "4", To: "30"}}, Guess: 9}}, &dailies.Ask{})
	do(&dailies.SetNight{Plan: dailies.Plan{Until: 1}}, &dailies.SetNight{Plan: dailies.Plan{Until: 9e7, Budget: 5000}})
	do(&dailies.Begin{ID: d}, &dailies.Begin{ID: d, Try: 1}, &jobs.Assign{Lease: lease(first, 1)}, &jobs.Started{Lease: lease(first, 1)})
	do(&dailies.Yield{ID: d}, &dailies.Yield{ID: d}, &jobs.Finish{Lease: lease(first, 1), State: jobs.Cancelled, History: ref})
	do(&dailies.Begin{ID: d, Try: 2}, &jobs.Assign{Lease: lease(second, 1)}, &jobs.Started{Lease: lease(second, 1)}, &jobs.Finish{Lease: lease(second, 1), State: jobs.Done, History: ref})
	do(&dailies.Withdraw{ID: d}, &dailies.Withdraw{ID: d}, &dailies.SetNight{})

	// A model is removed from a machine, and goes with its owner.
	lora := catalogue.Model{ID: catalogue.ID{Owner: "ann", Folder: "loras", Name: "a.safetensors"}, Remove: []cluster.NodeID{"n2"}}
	held := func(c ...catalogue.Copy) *catalogue.Hold {
		return &catalogue.Hold{Holding: catalogue.Holding{Node: "n2", Copies: c}}
	}
	do(&catalogue.Put{Model: lora, Deed: catalogue.Removed}, &catalogue.Put{Model: lora}, held(catalogue.Copy{ID: lora.ID}), held(catalogue.Copy{}), held())
	do(&catalogue.SetTerms{Terms: catalogue.Terms{Country: "DE"}}, &catalogue.SetTerms{Terms: catalogue.Terms{Country: "Germany"}}, &files.Clear{User: "ann"})
	if level < 7 {
		return all
	}

	// Of two changes from one revision the second is refused. A job is charged for each attempt.
	for range 2 {
		do(&operations.SetSoftware{Software: operations.Software{Trial: "0.29.0"}, Name: "0.29.0"}, &operations.SetRehearsal{Rehearsal: operations.Rehearsal{Began: 1}},
			&operations.SetTimetable{Timetable: operations.Timetable{Steps: []operations.Step{{ID: 1, At: 5, Do: operations.End}}}})
	}
	price, paid := jobs.Price{Hour: 36e6, Currency: "EUR"}, id("ann", "paid")
	do(&operations.SetBudget{Budget: operations.Budget{Amount: 9, Currency: "EUR"}}, &operations.Meter{Rentals: []operations.Rental{{Node: "n2", Until: 9, Price: price}}})
	do(submit(paid, false), &jobs.Assign{Lease: lease(paid, 1)}, &jobs.Started{Lease: lease(paid, 1), Price: price}, &jobs.Requeue{Lease: lease(paid, 1)})
	do(&jobs.Assign{Lease: lease(paid, 2)}, &jobs.Started{Lease: lease(paid, 2), Price: price}, &jobs.Finish{Lease: lease(paid, 2), State: jobs.Done, History: ref})
	if level < 8 {
		return all
	}

	// A workspace delivers a video with its companion, a sequence, and a changed upload.
	w1 := id("ann", "w1")
	workspace := submit(w1, false)
	workspace.WorkflowID = "w1"
	results := func(epoch uint64, placed ...files.PlacedResult) *files.PutResults {
		return &files.PutResults{User: "ann", Prompt: "w1", Worker: "mello/0", Epoch: epoch, Files: placed, Counters: []files.Counter{{Key: "output//x", N: 4}}}
	}
	result := func(item, name string, origin files.Origin) files.PlacedResult {
		return files.PlacedResult{Place: files.Place{Area: files.Output, Name: name}, Item: item, Ref: ref, Size: 3, Origin: origin}
	}
	frame := files.Origin{Series: "b", Fingerprint: "f", Start: 1, Role: files.RoleFrame}
	do(workspace, &jobs.Assign{Lease: lease(w1, 1)}, &jobs.Started{Lease: lease(w1, 1)}, &files.PutInput{User: "ann", Place: in("a.txt"), Ref: ref, Size: 3})
	do(results(1, result("9/gifs/0", "x_00004.mp4", files.Origin{Series: "a", Start: 4}), result("9/a/0", "x_00004.png", files.Origin{Series: "a", Start: 4, Role: files.RoleCompanion, CompanionOf: "9/gifs/0"})))
	do(results(1, result("8/b/0", "p.1001.exr", frame), result("8/b/1", "p.1002.exr", frame)), results(2), results(1, result("8/b/2", "..", frame)), results(1, result("", "p.exr", frame)))
	changed := files.PlacedResult{Place: in("a.txt"), Item: "7/c/0", Ref: other, Size: 4}
	do(results(1, changed))
	changed.Replaces, changed.Backup = ref, "a (original).txt"
	do(results(1, changed), results(1, changed), &jobs.Finish{Lease: lease(w1, 1), State: jobs.Done, History: ref})
	if level < 9 {
		return all
	}

	// A machine is rented and deleted. A change from an old revision is refused.
	rented := func(revision int64, stage operations.Stage) *operations.PutRented {
		return &operations.PutRented{Rented: operations.Rented{Revision: revision, Name: "gpu-a", Stage: stage, Reason: operations.ForClass, Price: price}}
	}
	do(&operations.SetRenting{RentingSettings: operations.RentingSettings{On: true, MaxMachines: 2, Types: []string{"1H100"}}}, &operations.SetScaled{Deployment: "class"})
	do(rented(0, operations.StageRequested), rented(0, operations.StageRequested), rented(1, operations.StageDraining), rented(2, operations.StageDeleted), &operations.PutRented{})
	do(&operations.SetZeroBudget{Currency: "EUR", From: 5}, &operations.SetBudget{}, &operations.SetDisplayRate{DisplayRate: operations.DisplayRate{From: "EUR", Currency: "AUD", Rate: 1_650_000}})

	// The first installation of ComfyUI is pinned, and a competing one is refused.
	pin := func(version, library string) *operations.PinRelease {
		lock := operations.Lock{Platform: "linux/amd64", Libraries: []string{library}}
		return &operations.PinRelease{Installation: operations.Installation{Version: version, Commit: "c", Lock: lock}, Fallback: operations.Fallback{Step: operations.ListStep}, At: 5}
	}
	do(pin("0.29.0", "a==1"), pin("0.29.0", "a==2"), pin("0.30.0", "a==1"), pin("", ""), &operations.UnpinRelease{Version: "0.29.0"}, pin("0.29.0", "a==2"))
	if level < 11 {
		return all
	}

	// A take is shared, commented on and screened. Deleting it, or removing its owner, withdraws it.
	clip := files.Picked{Place: files.Place{Area: files.Output, Name: "x_00004.mp4"}, Ref: ref}
	share, staff := &sharing.Put{Owner: "ann", Take: "t", File: clip, Title: "Rain", To: sharing.Audience{Instructor: true, People: []cluster.User{"bob"}}}, sharing.Staff("admin")
	do(share, &sharing.Put{}, &sharing.SetPlaylist{Shares: []int64{1, 7}}, &sharing.AddComment{Share: 1, Author: staff, Millis: 40, Text: "Cut"}, &sharing.AddComment{Share: 7})
	do(&sharing.AddComment{Share: 1, Author: sharing.Participant("bob"), Text: "Nice", Private: true}, &sharing.MarkRead{Share: 1, Comment: 2, Owner: "ann"}, &sharing.MarkRead{})
	do(&sharing.RemoveComment{Share: 1, Comment: 2, By: staff}, &sharing.RemoveComment{Share: 1, Comment: 2, By: staff}, &sharing.Withdraw{Share: 1, By: staff}, &sharing.Withdraw{Share: 1, By: staff})
	do(share, &files.Discard{User: "ann", Files: []files.Picked{clip}}, share, &files.Discard{User: "ann", Files: []files.Picked{clip}, Undo: true}, share)
	do(&people.Remove{Name: "ann"}, share, &people.Put{Name: "ann", Hash: "h"}, share, &sharing.Clear{User: "bob"}, &sharing.Clear{}, share)

	// A course is ended, reopened, ended again and archived, and one participant is restored.
	do(&course.Edit{Title: new("Film"), Start: new("2027-01-18")}, &course.Edit{End: new("2027-01-17")}, &course.Resume{}, &course.Report{}, submit(id("ann", "e1"), false))
	do(&course.End{Until: 1 << 60}, &course.End{Until: 1 << 30}, submit(id("ann", "e2"), false), &course.Archive{}, &course.Resume{}, &course.End{Staff: []cluster.User{"bob"}}, &course.Report{Problem: "Full"})
	archive := course.Archived{Backup: "b", Key: "k", People: archivedPeople}
	fingerprint := archivedFingerprint
	if level >= state.ArchivedJobsLevel {
		fingerprint = fingerprintWithJobs
	}
	if level >= 17 {
		fingerprint = fingerprintByNode
	}
	do(&course.Archive{Course: archive}, &course.Archive{Course: archive, Fingerprint: fingerprint})
	do(&course.Restore{Course: 1, User: "ann", As: "bob"}, &course.Restore{Course: 2, User: "ann", As: "ann"}, &course.Restore{Course: 1, User: "ann", As: "ann"}, &course.Report{As: "ann", Problem: "Away"})
	work := course.Work{Docs: []files.Doc{{Path: "a.json"}}, Files: []files.File{{Place: clip.Place, Ref: ref}}, Takes: []takes.Take{{Path: clip.Place.Path(), Mark: takes.Star}}}
	do(&course.RestorePart{As: "ann"}, &course.RestorePart{As: "ann", At: restoredAt, Work: work, Last: true}, &people.Remove{Name: "ann"})

	do(&classroom.SetTemplateTitle{Name: "t", Title: "Rain"}, &classroom.SetTemplateTitle{}, &classroom.SetTemplateThumbnail{Name: "t", Thumbnail: ref, Version: other}, &classroom.SetTemplateThumbnail{Name: "t"})

	// Assistants are added, reset and removed. One stays.
	assistant := func(u cluster.User, add bool) cluster.Command {
		return &people.PutAssistant{Name: u, Title: string(u), New: add, Hash: "h", Card: people.Pass{ID: string(u), Kind: people.Card, Until: 1 << 50, Left: 1}}
	}
	do(assistant("sam", false), assistant("sam", true), assistant("sam", false), assistant("ann", true), assistant("uma", true), &people.Put{Name: "uma", Hash: "h"})
	do(&course.Restore{Course: 1, User: "ann", As: "uma"}, &people.RemoveAssistant{Name: "sam"}, &people.RemoveAssistant{Name: "sam"})

	// A participant is restored with the comments on their take, and deletes a classmate's.
	do(&course.Restore{Course: 1, User: "ann", As: "ann2"})
	work.Shares = []sharing.Share{{File: clip, Comments: []sharing.Comment{{ID: 2, Text: "Mine"}, {ID: 3, Author: sharing.Person{Name: "Bob", Archived: true}, Text: "Nice"}}}}
	do(&course.RestorePart{As: "ann2", At: int64(len(all)+1) * 1000, Work: work, Last: true}) // each step takes a second
	do(&sharing.RemoveComment{Share: 5, Comment: 3, By: sharing.Participant("ann2")})
	if level < 12 {
		return all
	}

	// A username with leftover jobs is refused. A participant submits a job before their history is restored.
	do(&people.Remove{Name: "ann2"}, &people.Put{Name: "kim", Hash: "h"}, &jobs.Adopt{Rows: []jobs.Job{{ID: id("kim", "k1"), State: jobs.Done, History: ref}}}, &people.Remove{Name: "kim"})
	do(&course.Restore{Course: 1, User: "ann", As: "kim"}, &course.Restore{Course: 1, User: "ann", As: "ann3"})
	part := &course.RestorePart{As: "ann3", At: int64(len(all)+1) * 1000, Work: course.Work{Jobs: []jobs.Job{{ID: id("", "a1"), Number: 4, EndNumber: 3, State: jobs.Done, History: ref}}}}
	do(submit(id("ann3", "f1"), false), part, part)
	if level < 13 {
		return all
	}

	// A rental check is started, a competing one is refused, and the first is cancelled.
	check := operations.RentCheck{Began: 5, Deadline: 9, Machine: "gpu-b", Type: "1H100", Render: true}
	do(&operations.SetRentCheck{RentCheck: check}, &operations.SetRentCheck{RentCheck: check})
	check.Revision, check.Finished = 1, []operations.CheckOutcome{{Step: operations.CheckRent, Result: operations.Stopped, Ended: 6}}
	do(&operations.SetRentCheck{RentCheck: check})

	// Two files are offloaded, one of them unused. One moves to a second store, so a delayed command to forget it changes nothing.
	unused := cluster.Ref(strings.Repeat("e", 64))
	do(&state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: 5, Store: "s"}, {Ref: unused, Size: 6, Store: "s"}}})
	forget := &state.ForgetOffloaded{Files: []state.OffloadedFile{{Ref: ref, Version: uint64(len(all) + 1)}}}
	do(&state.PutOffloaded{Files: []state.OffloadedFile{{Ref: ref, Size: 5, Store: "t"}}}, &state.PutOffloaded{Files: []state.OffloadedFile{{}}}, &state.SweepOffloaded{}, forget)

	do(&state.FreeSpace{Files: 2}, &state.FreeSpace{User: "ann", Files: 1})

	// Two connections are saved and one is removed. One without a name, and a second removal, are refused.
	bucket := state.Connection{Name: "backups", Public: []state.ConnectionValue{{Field: "bucket", Value: "b"}}, KeyID: "k", Sealed: []byte{1}}
	do(&state.PutConnection{Connection: bucket}, &state.PutConnection{Connection: state.Connection{Name: "verda"}}, &state.PutConnection{})
	do(&state.RemoveConnection{Name: "verda"}, &state.RemoveConnection{Name: "verda"})

	// Templates are added, replaced, arranged and rehearsed, and one is removed.
	put := &classroom.PutTemplate{Name: "rain", Data: []byte{1}, Title: "Rain", Origin: classroom.TemplateOrigin{Catalogue: "c", Licences: []string{"l"}, MinComfyUI: "0.3"}}
	do(put, put, &classroom.PutTemplate{Name: "sea", Data: []byte{2}}, &classroom.PutTemplate{Name: "rain", Data: []byte{3}, Replace: true})
	do(&classroom.MarkTemplateQueued{Name: "rain", Changed: int64(len(all)+1) * 1000}, &classroom.OrderTemplates{Names: []string{"sea", "rain"}}, &classroom.OrderTemplates{Names: []string{""}})
	do(&classroom.HideTemplate{Name: "rain", Hidden: true}, &classroom.HideTemplate{}, &classroom.SetTemplateResult{Name: "rain"})
	do(&classroom.SetTemplateResult{Name: "rain", Result: classroom.TemplateResult{Rehearsal: 5, Version: ref, Passed: true}}, &classroom.RemoveTemplate{Name: "sea"}, &classroom.RemoveTemplate{Name: "sea"})
	form := classroom.TemplateForm{Fields: []classroom.FormField{{Node: "1", Widget: "text", Label: "Prompt", Purpose: "text prompt"}}, Version: ref, Opens: classroom.OpensAsForm}
	do(&classroom.SetTemplateForm{Name: "rain", Form: form}, &classroom.SetTemplateForm{Name: "rain", Form: classroom.TemplateForm{Opens: "app"}})

	// A take is moved to another shot, which is then renamed, and returns to its own.
	s1 := id("bob", "s1")
	shot = submit(s1, false)
	shot.WorkflowID = "w1"
	do(shot, &jobs.Assign{Lease: lease(s1, 1)}, &jobs.Started{Lease: lease(s1, 1)}, &files.PutOutputs{User: "bob", Prompt: "s1", Worker: "mello/0", Epoch: 1, Outputs: []files.NewOutput{out("1", "a_00001_.png")}})
	do(&jobs.Finish{Lease: lease(s1, 1), State: jobs.Done, History: ref, Outputs: 1})
	move := takes.Move{Paths: []string{"shots/a_00001_.png"}, Shot: "w2"}
	do(&takes.MoveTakes{User: "bob", Moves: []takes.Move{move}, At: 5}, &takes.MoveTakes{User: "bob"})
	do(&takes.RenameShot{User: "bob", Filters: []takes.ShotFilter{{Shot: "w1"}, {Shot: "w2"}}, Title: "Dawn", JobTitle: "Dawn"}, &takes.RenameShot{User: "bob"})
	do(&takes.MoveTakes{User: "bob", Moves: []takes.Move{{Paths: move.Paths}}})

	// A job's phases are stored within bounds.
	timed := id("bob", "timed")
	do(submit(timed, false), &jobs.Assign{Lease: lease(timed, 1)}, &jobs.Started{Lease: lease(timed, 1)})
	do(&jobs.Finish{Lease: lease(timed, 1), State: jobs.Done, History: ref, Phases: jobs.Phases{Loading: 3, Sampling: 1 << 60, Other: -1}})

	// A machine cannot mark its own worker for paid services. The instructor can, and a job runs there.
	cpu := state.Node{Member: cluster.Member{ID: "cpu", Name: "cpu"}, PaidOnly: []cluster.WorkerID{"cpu/1"}}
	do(&state.PutNode{Node: cpu}, &state.SetPaidOnly{Node: "cpu", Worker: "cpu/0"}, &state.SetPaidOnly{Node: "cpu", Worker: "mello/0"}, &state.PutNode{Node: cpu})
	do(&jobs.Submit{ID: id("bob", "service"), BodyHash: "h", Body: []byte("b"), APINodes: true, PaidOnly: true}, &jobs.Assign{Lease: jobs.Lease{Job: id("bob", "service"), Worker: "cpu/0", Epoch: 1}, NoGPU: true})
	do(&state.SetPaidOnly{Node: "cpu", Worker: "cpu/0", Undo: true})
	if level < 14 {
		return all
	}

	// Removing a person keeps what was addressed to them, until their files are deleted too.
	do(&people.Put{Name: "lee", Hash: "h"}, &classroom.Say{Text: "Alone", To: []cluster.User{"lee"}}, &classroom.Say{Text: "Both", To: []cluster.User{"lee", "bob"}})
	do(&classroom.AllowLook{User: "lee", Until: forever}, &state.SetDisk{User: "lee", Bytes: 1}, &state.SetBoost{User: "lee", Until: forever})
	do(&people.Remove{Name: "lee"}, &people.Remove{Name: "lee", Files: true})

	// A test result is stored, unless it is for other values.
	bucket.Test = state.ConnectionTest{At: 2, Failure: "f", Detail: "d", Command: "c", FailingSince: 1, Rejected: true}
	do(&state.RecordConnectionTest{Tested: bucket}, &state.RecordConnectionTest{Tested: state.Connection{Name: "backups"}})

	// Only a person with an account has a first sign-in.
	do(&people.SignIn{Name: "bob"}, &people.SignIn{Name: "lee"})

	// The blocked jobs are replaced as a whole.
	blocked := operations.BlockedJobs{Equipment: "e", Jobs: []operations.BlockedJob{{Seq: 1, Obstacle: "needs-node", Need: 2, Downloads: 3, Stalled: true}}}
	do(&operations.SetBlockedJobs{BlockedJobs: blocked}, &operations.SetBlockedJobs{})

	// A failed capture keeps the earlier one.
	capture := classroom.TemplateCapture{Version: ref, Software: "a", Data: []byte("d")}
	do(&classroom.SetTemplateCapture{Name: "rain", Capture: capture}, &classroom.SetTemplateCapture{Name: "rain"})
	do(&classroom.SetTemplateCapture{Name: "rain", Capture: classroom.TemplateCapture{Version: ref, Software: "b", Failure: "f"}})
	do(&classroom.SetTemplatePurpose{Name: "rain", Purpose: "Weather"}, &classroom.SetTemplateSettings{Name: "rain", Version: ref, Fields: form.Fields})
	do(&course.SetDefaults{Defaults: course.Defaults{Shape: "2.39:1", FPS: 25, FirstPage: course.PageComfyUI}}, &course.SetDefaults{Defaults: course.Defaults{FPS: 16}})
	if level < 15 {
		return all
	}

	// The highest price is stored with the renting settings.
	do(&operations.SetRenting{RentingSettings: operations.RentingSettings{On: true, MaxMachines: 1, MaxPrice: jobs.Price{Hour: 2, Currency: "EUR"}}})

	// Only a server can be a standby, and it stays one when its row changes.
	mac := &state.PutNode{Node: state.Node{Member: cluster.Member{ID: "mac", Name: "mac", Level: 99}, Incarnation: "i"}}
	standby := &state.SetStandby{Node: "mac", Standby: state.Standby{On: true, Spare: "https://mac.example", Usual: "https://class.example"}}
	do(standby, mac, standby, mac)

	// An imported item is recorded once, and needs a name.
	do(&state.RecordImport{Items: []string{"template/a", "account/bob", "template/a"}}, &state.RecordImport{Items: []string{""}})

	// Two files are lost. One is found again, and the other keeps its time.
	do(&state.MarkLost{Lost: []cluster.Ref{ref, unused}}, &state.MarkLost{Lost: []cluster.Ref{"x"}})
	do(&state.MarkLost{Lost: []cluster.Ref{ref}, Clear: []cluster.Ref{unused}})

	// A finished job keeps its request.
	kept := lease(id("bob", "kept"), 1)
	do(submit(kept.Job, false), &jobs.Assign{Lease: kept}, &jobs.Started{Lease: kept}, &jobs.Finish{Lease: kept, State: jobs.Done, History: ref, KeepBody: true})

	// Of two writes with one revision, the second is refused. A replaced class format is kept.
	edit := &files.PutDoc{User: "bob", Path: "film.json", Data: []byte("2"), IfRevision: files.Doc{Data: []byte("1")}.Revision()}
	do(&files.PutDoc{User: "bob", Path: "film.json", Data: []byte("1")}, edit, edit, &course.SetDefaults{KeepFormer: true})

	// The managed deployment is recorded and removed.
	do(&operations.SetManagedDeployment{ManagedDeployment: operations.ManagedDeployment{Name: "d", KeyExpires: 1}}, &operations.SetManagedDeployment{})
	if level < 16 {
		return all
	}

	// A fork is recorded once, and so is a recovered comment.
	forked := &state.RecordHistories{Histories: state.Histories{Forks: []cluster.Fork{{Generation: cluster.Generation{Number: 2}}}, Recovered: []byte("12345678")}}
	do(forked, forked, &state.RecordHistories{Histories: state.Histories{Recovered: []byte("1")}})
	comments := &sharing.Recover{Share: sharing.Share{Owner: "bob", File: clip, To: sharing.Audience{Class: true}, Comments: []sharing.Comment{{Author: staff, Text: "Cut"}}}}
	do(&files.Adopt{User: "bob", Files: []files.File{{Place: clip.Place, Ref: clip.Ref}}}, comments, comments, &sharing.Recover{})
	if level < 17 {
		return all
	}

	// A fork records the terms that identify its entries.
	do(&state.RecordHistories{Histories: state.Histories{Forks: []cluster.Fork{{Generation: cluster.Generation{Number: 3}, Term: 1, Runs: cluster.Runs{{FirstTerm: 2}}}}}})

	// A job's takes are numbered by Save node.
	twins := lease(id("bob", "twins"), 1)
	do(&jobs.Submit{ID: twins.Job, BodyHash: "h", Body: []byte("b"), WorkflowID: "twins"}, &jobs.Assign{Lease: twins}, &jobs.Started{Lease: twins})
	do(&files.PutOutputs{User: "bob", Prompt: "twins", Worker: "mello/0", Epoch: 1, Outputs: []files.NewOutput{out("10/images/0", "large.png"), out("9/images/0", "small.png")}})
	do(&jobs.Finish{Lease: twins, State: jobs.Done, History: ref, Outputs: 2})

	// A render waits for the shot before it, and enters the queue once.
	follower := *submit(id("bob", "follower"), false)
	do(&dailies.Ask{Wish: dailies.Wish{Job: follower, Draft: "b.mp4", Join: dailies.Join{Take: "a", Frame: 8, Now: true}}}, &dailies.Release{Job: follower}, &dailies.Release{Job: follower})

	// A paid job's result replaces its failure.
	overdue := lease(id("bob", "overdue"), 1)
	do(submit(overdue.Job, true), &jobs.Assign{Lease: overdue}, &jobs.Started{Lease: overdue})
	do(&files.PutOutputs{User: "bob", Prompt: "overdue", Worker: "mello/0", Epoch: 1, Outputs: []files.NewOutput{out("9/images/0", "early.png")}}, &jobs.Requeue{Lease: overdue})
	do(&files.PutOutputs{User: "bob", Prompt: "overdue", Worker: "mello/0", Epoch: 1, Outputs: []files.NewOutput{out("10/images/0", "late.png")}})
	do(&jobs.GpuDone{Lease: overdue}, &jobs.Finish{Lease: overdue, State: jobs.Done, History: ref, Outputs: 2, KeepBody: true})

	// A machine for paid services stays reserved until it leaves.
	whole, plain := state.Node{Member: cluster.Member{ID: "paid", Name: "paid"}, PaidServices: true}, state.Node{Member: cluster.Member{ID: "paid", Name: "paid"}}
	do(&state.PutNode{Node: whole}, &state.SetPaidOnly{Node: "paid", Worker: "paid/0", Undo: true}, &state.PutNode{Node: plain}, &state.LeaveNode{ID: "paid"}, &state.PutNode{Node: plain})

	// Table time goes back after a clock was ahead.
	do(&state.RewindTime{To: 1})

	// A stopped machine keeps its pause.
	do(&state.DrainNode{ID: "paid"}, &state.LeaveNode{ID: "paid", KeepDrain: true}, &state.PutNode{Node: plain})
	if level < 18 {
		return all
	}

	// A job's result came from the cache.
	cached := lease(id("bob", "cached"), 1)
	do(submit(cached.Job, false), &jobs.Assign{Lease: cached}, &jobs.Started{Lease: cached}, &jobs.Finish{Lease: cached, State: jobs.Done, History: ref, Cached: true})

	// A file that was restored without its job is a full render again.
	do(&files.Adopt{User: "bob", Files: []files.File{{Place: files.PlaceOf(files.Output, "full.mp4"), Ref: ref, Size: 1, Created: 1}}})
	do(&takes.SetVersion{User: "bob", Path: "full.mp4", Draft: "d", Mark: takes.Reject}, &takes.SetVersion{User: "bob", Path: "missing.mp4", Draft: "d"})
	if level < 19 {
		return all
	}

	// A rehearsal records that a template ran out of memory.
	do(&operations.SetRehearsal{Rehearsal: operations.Rehearsal{
		Revision: 1, Began: 3, Runs: []operations.Run{{Template: "t", Result: operations.Failed, OutOfMemory: true}},
		Proofs: []operations.Proof{{Template: "t", Result: operations.Failed, OutOfMemory: true}},
	}})

	// A share that is made again gets its earlier ID.
	restored := &sharing.Put{Owner: "bob", Take: "t", File: files.Picked{Place: files.PlaceOf(files.Output, "full.mp4"), Ref: ref}, Title: "Rain", To: sharing.Audience{Class: true}, ID: 1}
	do(restored, &sharing.Withdraw{Share: 1, By: staff})
	return all
}

// TestHistoryGivesTheSameState applies one history at every level that a workshop may
// still have agreed on, and compares the state's digest after each step with what it was
// when that level was released. Builds that differ there halt each other in an upgrade.
func TestHistoryGivesTheSameState(t *testing.T) {
	for level := uint32(4); level <= state.Level; level++ {
		t.Run(fmt.Sprint("level ", level), func(t *testing.T) { replay(t, level) })
	}
}

func replay(t *testing.T, level uint32) {
	path := fmt.Sprintf("testdata/history-%d.txt", level)
	raw, err := os.ReadFile(path)
	if err != nil && !(*update && errors.Is(err, fs.ErrNotExist)) {
		t.Fatal(err)
	}
	was := strings.Split(strings.TrimSpace(string(raw)), "\n")
	m, now := state.New(quiet()), []string{}
	for i, c := range append([]cluster.Command{&state.SetLevel{Level: level}}, history(level)...) {
		_, err := apply(t, m, c, fmt.Sprint("id", i))
		line := strings.TrimSpace(strings.Replace(fmt.Sprintf("%016x %T %s", m.Digest(), c, cluster.CodeOf(err)), "*", "", 1))
		if now = append(now, line); i < len(was) && was[i] != "" && was[i] != line {
			hint := "A command that is applied in another way needs a new level: see «to add a command» in cluster/DESIGN.md."
			if level < 5 {
				hint += " Below level 5 words are part of the state: see before5.go."
			}
			t.Fatalf("step %d: the state is another than it was with this level's first release:\n was %s\n now %s\n%s", i, was[i], line, hint)
		}
	}
	if slices.Equal(was, now) {
		return
	}
	if !*update {
		t.Fatalf("%s has %d steps and the history %d: add the new ones with -update", path, len(was), len(now))
	}
	if err := os.WriteFile(path, []byte(strings.Join(now, "\n")+"\n"), 0o644); err != nil {
		t.Fatal(err)
	}
}

// TestSnapshotOfLevel4IsRead restores what a build of level 4 wrote at the end of the
// history, and goes on from there.
func TestSnapshotOfLevel4IsRead(t *testing.T) {
	raw, err := os.ReadFile("testdata/snapshot-4.cbor")
	if err != nil {
		t.Fatal(err)
	}
	was, err := os.ReadFile("testdata/history-4.txt")
	if err != nil {
		t.Fatal(err)
	}
	m := state.New(quiet())
	if err := m.Restore(bytes.NewReader(raw)); err != nil {
		t.Fatal(err)
	}
	lines := strings.Split(strings.TrimSpace(string(was)), "\n")
	if got, want := fmt.Sprintf("%016x", m.Digest()), lines[len(lines)-1][:16]; got != want {
		t.Errorf("its digest is %s, and was %s", got, want)
	}
	before := m.Audits(1)[0].What
	for _, c := range []cluster.Command{&state.SetLevel{Level: 5}, &people.Disable{Name: "ann"}} {
		if _, err := apply(t, m, c, "new"); err != nil {
			t.Fatal(err)
		}
	}
	if got := m.Audits(2); got[0].What != "disabled ann" || got[1].What != before {
		t.Errorf("the audit goes on as %+v", got)
	}
}

// What a person types is theirs at every level, also if it looks like a code of ours.
func TestAuditQuotesPeople(t *testing.T) {
	m := state.New(quiet())
	for level := uint32(4); level <= state.Level; level++ {
		for _, c := range []cluster.Command{&state.SetLevel{Level: level}, &state.SetPause{Scope: state.PauseAll, Why: "=demo"}} {
			if _, err := apply(t, m, c, ""); err != nil {
				t.Fatal(err)
			}
		}
		if got := m.Audits(1)[0].What; got != "paused all: =demo" {
			t.Errorf("level %d: %q", level, got)
		}
	}
}

// Builds of level 4 show people what stands in their table.
func TestOlderBuildsGetSentences(t *testing.T) {
	m, why := state.New(quiet()), jobs.Because(jobs.WhyCancelled, "admin")
	for _, c := range []cluster.Command{
		&jobs.Requeue{Reason: why}, &jobs.Cancel{Reason: why}, &jobs.Hold{Reason: why}, &jobs.Preempt{Reason: why}, &jobs.Finish{Failure: &jobs.Failure{Message: why}},
		&jobs.Adopt{Reason: why, Rows: []jobs.Job{{Reason: why, Failure: &jobs.Failure{Message: why}}}}, state.Asked("mello/0", "restart"),
	} {
		for _, level := range []uint32{4, 5} {
			if _, err := apply(t, m, &state.SetLevel{Level: level}, ""); err != nil {
				t.Fatal(err)
			}
			raw, err := cluster.Marshal(m.Fit(c))
			if err != nil {
				t.Fatal(err)
			}
			if sentence := !bytes.Contains(raw, []byte("=cancelled")) && prose.Match(raw); sentence != (level == 4) {
				t.Errorf("%T at level %d: %q", c, level, raw)
			}
		}
		m = state.New(quiet())
	}
}
