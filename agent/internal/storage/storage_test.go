package storage_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/storage"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

// workshop is one server whose commands are applied directly.
type workshop struct {
	storage.API
	t     *testing.T
	meter storage.Meter
	index uint64
}

type proposer struct{ *workshop }

func (p proposer) Propose(_ context.Context, cmds ...cluster.Command) (out cluster.Outcome, err error) {
	for _, cmd := range cmds {
		p.index++
		raw, err := state.Encode(cmd, fmt.Sprint(p.index), "admin")
		if err == nil {
			out.Body, err = state.DecodeAnswer(p.Machine.Apply(p.index, int64(p.index)*1000, [][]byte{raw})[0])
		}
		if err != nil {
			return out, err
		}
	}
	return out, nil
}

func (w *workshop) PurgeProblem() error { return nil }

func (w *workshop) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	return w.meter.Blobs.Open(ctx, ref)
}

func (w *workshop) Measure(_ context.Context, id cluster.NodeID) (storage.Disk, error) {
	if id == "away" {
		return storage.Disk{}, errors.New("offline")
	}
	return w.meter.Measure()
}

func newWorkshop(t *testing.T) *workshop {
	t.Helper()
	dir, log := t.TempDir(), slog.New(slog.DiscardHandler)
	blobs, err := blob.OpenDir(blob.DirConfig{Path: filepath.Join(dir, "blobs"), Logger: log, Space: func(string) (int64, int64, error) { return 6000, 10_000, nil }})
	if err != nil {
		t.Fatal(err)
	}
	w := &workshop{t: t}
	w.Machine, w.Propose = state.New(log), proposer{w}
	w.meter = storage.Meter{Machine: w.Machine, Blobs: blobs, StateDir: dir, Purger: w}
	w.Servers = w
	w.do(&state.SetLevel{Level: state.Level}, &people.Put{Name: "ann", Hash: "h"}, &people.Put{Name: "bob", Hash: "h"})
	for id, role := range map[cluster.NodeID]cluster.Role{"a": cluster.Gateway, "away": cluster.Backup, "gpu": cluster.GPU} {
		w.do(&state.PutNode{Node: state.Node{Member: cluster.Member{ID: id, Name: string(id), Roles: []cluster.Role{role}, Level: state.Level}}})
	}
	return w
}

func (w *workshop) do(cmds ...cluster.Command) {
	w.t.Helper()
	if _, err := w.Propose.Propose(w.t.Context(), cmds...); err != nil {
		w.t.Fatal(err)
	}
}

// put stores a file whose content depends only on its size.
func (w *workshop) put(u cluster.User, area files.Area, name string, size int) []files.Picked {
	w.t.Helper()
	ref, n, err := w.meter.Blobs.Put(w.t.Context(), strings.NewReader(strings.Repeat("x", size)), int64(size))
	if err != nil {
		w.t.Fatal(err)
	}
	place := files.Place{Area: area, Name: name}
	w.do(&files.PutInput{User: u, Place: place, Ref: ref, Size: n})
	return []files.Picked{{Place: place, Ref: ref}}
}

func (w *workshop) report() storage.Report {
	w.t.Helper()
	r, err := w.Report(w.t.Context())
	if err != nil {
		w.t.Fatal(err)
	}
	return r
}

func TestReportAccountsForTheWholeDisk(t *testing.T) {
	w := newWorkshop(t)
	w.put("ann", files.Input, "a.mov", 1000)
	w.put("bob", files.Output, "b.mp4", 500)
	w.do(&files.Discard{User: "ann", Files: w.put("ann", files.Output, "undo.mp4", 200)}, &files.Remove{User: "ann", Files: w.put("ann", files.Input, "gone", 100)})
	w.meter.ModelDirs = []string{t.TempDir()}
	if err := errors.Join(os.WriteFile(filepath.Join(w.meter.StateDir, "log"), make([]byte, 30), 0o600), os.WriteFile(filepath.Join(w.meter.ModelDirs[0], "m"), make([]byte, 70), 0o600)); err != nil {
		t.Fatal(err)
	}
	r := w.report()
	want := storage.Disk{Name: "a", Used: r.Servers[0].Used, Free: 6000, Total: 10_000, Uploads: 1000, Results: 500, Undoable: 200, Deleted: 100, ModelCache: 70, Data: 30, Other: 2100}
	if len(r.Servers) != 2 || r.Servers[0] != want || r.Servers[1] != (storage.Disk{Name: "away", Error: "offline"}) {
		t.Errorf("servers = %+v, want %+v and an offline one", r.Servers, want)
	}
	if len(r.People) != 2 || r.People[0].User != "ann" || r.People[0].Total != 1000 || r.People[1].Results != 500 {
		t.Errorf("people = %+v", r.People)
	}
}

func TestFileNamesNeedPermissionToViewTheWorkspace(t *testing.T) {
	w := newWorkshop(t)
	w.put("ann", files.Input, "secret.mov", 20)
	w.put("ann", files.Input, "my.secret plan", 10)
	if got := w.report().People[0].Largest; strings.Contains(strings.ToLower(fmt.Sprint(got)), "secret") || got[0].Format != "MOV" {
		t.Errorf("without permission: %+v", got)
	}
	w.do(&classroom.SetLooks{})
	if got := w.report().People[0].Largest; got[0].Name != "secret.mov" {
		t.Errorf("with permission: %+v", got)
	}
}

func TestDeleteRemovesOnlyThatPersonsCopies(t *testing.T) {
	w := newWorkshop(t)
	w.put("ann", files.Input, "a.mov", 100)
	w.put("ann", files.Output, "copy.mov", 100)
	w.put("ann", files.Input, "small.png", 10)
	w.put("bob", files.Input, "same.mov", 100)
	file := w.report().People[0].Largest[0]
	if file.Copies != 2 || !file.InUse {
		t.Errorf("largest file = %+v", file)
	}
	request := storage.DeleteRequest{User: "ANN", Files: []string{file.ID}}
	if out, err := w.Delete(t.Context(), request); err != nil || out.Files != 2 {
		t.Fatalf("Delete() = %+v, %v", out, err)
	}
	if left := w.report().People; left[0].User != "bob" || left[0].Total != 100 || left[1].Total != 10 || w.Machine.Settings().FreedAt == 0 {
		t.Errorf("people = %+v", left)
	}
	if _, err := w.Delete(t.Context(), request); cluster.CodeOf(err) != cluster.NotFound {
		t.Errorf("deleting again: %v", err)
	}
	if _, err := w.Delete(t.Context(), storage.DeleteRequest{User: "bob"}); cluster.CodeOf(err) != cluster.Invalid {
		t.Errorf("deleting nothing: %v", err)
	}
}

func TestFreeEndsUndoOnlyForTheConfirmedTakes(t *testing.T) {
	w := newWorkshop(t)
	w.put("ann", files.Temp, "preview.png", 5)
	w.put("bob", files.Input, "same.mp4", 50)
	w.do(&files.Discard{User: "ann", Files: append(w.put("ann", files.Output, "a.mp4", 100), w.put("ann", files.Output, "b.mp4", 50)...)})
	confirmed, err := w.Free(t.Context(), storage.FreeRequest{DryRun: true})
	if err != nil || confirmed.Undoable.Takes != 2 || confirmed.Undoable.Bytes != 100 || w.Machine.Settings().FreedAt != 0 {
		t.Fatalf("dry run = %+v, %v", confirmed.Undoable, err)
	}
	w.do(&files.Discard{User: "ann", Files: w.put("ann", files.Output, "later.mp4", 7)})
	if _, err := w.Free(t.Context(), storage.FreeRequest{Until: confirmed.Undoable.Until}); err != nil {
		t.Fatal(err)
	}
	r := w.report()
	if disk := r.Servers[0]; r.Undoable.Takes != 1 || r.Undoable.Bytes != 7 || disk.Deleted != 100 || disk.Data != 5 || w.Machine.Settings().FreedAt == 0 {
		t.Errorf("afterwards: %+v", r)
	}
}
