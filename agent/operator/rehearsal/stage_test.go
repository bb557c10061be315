package rehearsal

import (
	"bytes"
	"log/slog"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway"
)

const videoHistory = `{"prompt":[1,"p",{},{},["9"]],"outputs":{"1":{"images":[{"filename":"footage.mp4","subfolder":"","type":"input"}]},"9":{"images":[{"filename":"LTX_00001_.mp4","subfolder":"","type":"output"}]}},` +
	`"status":{"status_str":"success","completed":true,"messages":[]},"meta":{}}`

// Two GPUs make the same video, so both jobs list one file. The second job ends before the first
// GPU has delivered that file's poster.
func TestIdenticalVideoIsJudgedOnceItsPosterHasArrived(t *testing.T) {
	ctx, log := t.Context(), slog.New(slog.DiscardHandler)
	w := &workshop{Machine: state.New(log)}
	blobs, err := blob.OpenDir(blob.DirConfig{Path: t.TempDir(), MinFree: 1, Logger: log})
	if err != nil {
		t.Fatal(err)
	}
	store := func(data []byte) cluster.Ref {
		t.Helper()
		ref, _, err := blobs.Put(ctx, bytes.NewReader(data), int64(len(data)))
		if err != nil {
			t.Fatal(err)
		}
		return ref
	}
	commit := func(cmds ...cluster.Command) {
		t.Helper()
		for _, cmd := range cmds {
			if err := cluster.Commit(ctx, w, cmd); err != nil {
				t.Fatalf("%T: %v", cmd, err)
			}
		}
	}
	render := func(prompt string, worker cluster.WorkerID) jobs.Lease {
		t.Helper()
		lease := jobs.Lease{Job: jobs.ID{User: "admin", Prompt: prompt}, Worker: worker, Epoch: 1}
		commit(&jobs.Submit{ID: lease.Job, BodyHash: prompt, Body: []byte("b"), Priority: jobs.Instructor, Title: "Rehearsal: video"},
			&jobs.Assign{Lease: lease}, &jobs.Started{Lease: lease}, &jobs.GpuDone{Lease: lease})
		return lease
	}
	commit(&state.SetLevel{Level: state.Level})
	first, second := render("first", "a/0"), render("second", "b/0")
	history := store(comfy.Pack([]byte(videoHistory)))
	video := files.NewOutput{Item: "9/images/0", Area: files.Output, Name: "LTX_00001_.mp4", Ref: store([]byte("video")), Size: 5}
	deliver := func() {
		t.Helper()
		commit(&files.PutOutputs{User: "admin", Prompt: "first", Worker: first.Worker, Epoch: first.Epoch, Outputs: []files.NewOutput{video}})
	}
	deliver()
	commit(&jobs.Finish{Lease: second, State: jobs.Done, History: history})

	stage := &Stage{Tables: w.Machine, Blobs: blobs, Gateway: gateway.New(gateway.Config{Tables: w.Machine, Propose: w, Blobs: blobs, Logger: log})}
	if run, err := stage.look(ctx, peer.Who{}, operations.Run{Job: second.Job}); err != nil || run.Result != "" {
		t.Fatalf("before the poster: got %+v and %v, want no verdict yet", run, err)
	}
	video.Proxies = files.Proxies{Poster: store([]byte("poster")), Millis: 1000}
	deliver()
	commit(&jobs.Finish{Lease: first, State: jobs.Done, History: history})
	for _, lease := range []jobs.Lease{first, second} {
		run, err := stage.look(ctx, peer.Who{}, operations.Run{Job: lease.Job})
		if err != nil || run.Result != operations.Passed || run.Files != 1 || run.Unplayed != 0 {
			t.Errorf("%s: got %+v and %v, want one verified file", lease.Job, run, err)
		}
	}
}
