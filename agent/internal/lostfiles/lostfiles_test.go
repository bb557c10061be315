package lostfiles_test

import (
	"context"
	"errors"
	"log/slog"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/internal/lostfiles"
	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
)

// target is a backup target that holds one blob, and has lost another that was offloaded to it.
type target struct {
	machine *state.Machine
	offline atomic.Bool
}

func refOf(digit string) cluster.Ref { return cluster.Ref(strings.Repeat(digit, 64)) }

var backedUp, offloaded = refOf("b"), refOf("c")

func (b *target) Lacking(_ context.Context, refs []cluster.Ref) ([]cluster.Ref, error) {
	if b.offline.Load() {
		return nil, errors.New("offline")
	}
	return slices.DeleteFunc(refs, func(ref cluster.Ref) bool { return ref == backedUp }), nil
}

func (b *target) MissingOffloaded(context.Context) []state.OffloadedFile {
	return b.machine.OffloadedFiles()
}

func upload(name string, ref cluster.Ref) cluster.Command {
	return &files.PutInput{User: "ann", Place: files.Place{Area: files.Input, Name: name}, Ref: ref, Size: 4}
}

func TestAFileIsOnlyLostOnceNobodyCanHaveIt(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		var running sync.WaitGroup
		defer running.Wait()
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		leader := c.StartServer("leader")
		start := func(name string) (*node.Node, *target) {
			n := c.Start(name, "gateway")
			backups := &target{machine: n.Core.Machine}
			tracker := &lostfiles.Tracker{Node: n, Backups: backups, Logger: slog.New(slog.DiscardHandler)}
			tracker.Serve()
			running.Go(func() {
				if err := tracker.Run(ctx); err != nil {
					t.Error(err)
				}
			})
			c.Until(name+" has joined", func() bool { _, ok := leader.Core.Machine.Node(n.Self.ID); return ok })
			return n, backups
		}
		a, _ := start("a")
		_, backups := start("archive")
		expect := func(when string, want ...string) {
			t.Helper()
			time.Sleep(40 * time.Second)
			var got []string
			for _, item := range a.Core.Machine.LostItems("ann") {
				got = append(got, item.Name)
			}
			if slices.Sort(got); !slices.Equal(got, want) || len(a.LostFiles()) != len(want) {
				t.Fatalf("%s: %d marks on %v, want %v", when, len(a.LostFiles()), got, want)
			}
		}

		b := c.Start("b", "gateway")
		c.Until("b has joined", func() bool { _, ok := a.Core.Machine.Node(b.Self.ID); return ok })
		clip, _, err := b.Blobs.Put(ctx, strings.NewReader("clip"), -1)
		if err != nil {
			t.Fatal(err)
		}
		c.Kill("b")
		model := catalogue.Model{ID: catalogue.ID{Owner: "ann", Folder: "loras", Name: "me.safetensors"}, Kept: true}
		model.SHA256, model.Size = refOf("e"), 4
		c.Commit(leader, upload("old.mov", offloaded), &state.PutOffloaded{Files: []state.OffloadedFile{{Ref: offloaded, Size: 4, Store: "r2"}}},
			upload("clip.mov", clip), upload("safe.mov", backedUp), &files.PutDoc{User: "ann", Path: "big.json", Ref: refOf("d"), Size: 4}, &catalogue.Put{Model: model})
		expect("while a holder is offline")
		if !blob.Unavailable(ctx, a.Store(), clip)[clip] {
			t.Error("an export would wait for the offline server's file")
		}

		backups.offline.Store(true)
		c.Commit(leader, &state.LeaveNode{ID: b.Self.ID})
		expect("while the backups are offline")
		backups.offline.Store(false)
		expect("once everyone has answered", "big.json", "clip.mov", "me.safetensors", "old.mov")
		if n := a.Core.Mirror.Missing(); n != 1 {
			t.Errorf("%d files are still awaited, want only the one in the backups", n)
		}
		depot := &copies.Depot{Client: leader.Client, Local: leader.Blobs, Holders: leader.Holders}
		if err := depot.Fetch(ctx, jobs.Lease{}, clip); !errors.Is(err, blob.ErrLost) {
			t.Errorf("fetching a lost input: %v", err)
		}

		c.Commit(leader, &files.DeleteDoc{User: "ann", Path: "big.json"})
		c.Start("b", "gateway")
		time.Sleep(30 * time.Second)
		expect("after a deletion and the holder's return", "me.safetensors", "old.mov")
		if _, has := a.Blobs.Has(ctx, clip); !has {
			t.Error("the file that reappeared wasn't copied")
		}
	})
}
