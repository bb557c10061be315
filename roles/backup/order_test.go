package backup_test

import (
	"context"
	"encoding/json"
	"errors"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/roles/backup"
)

func TestBackupsAreOrderedByEntryWhateverTheClockSaid(t *testing.T) {
	type step struct {
		generation, index uint64
		clock             time.Duration
	}
	const day = 24 * time.Hour
	for name, steps := range map[string][]step{
		"ahead":                    {{1, 10, 0}, {1, 20, 11 * time.Hour}, {1, 30, time.Minute}},
		"behind":                   {{1, 10, 0}, {1, 20, time.Minute}, {1, 30, -200 * day}},
		"ahead after a rollback":   {{1, 90, 0}, {2, 20, 11 * time.Hour}, {2, 30, time.Minute}},
		"rollback without a mark":  {{0, 90, 0}, {0, 20, time.Minute}, {1, 30, 2 * time.Minute}},
		"rollback after the jump":  {{1, 10, 0}, {1, 20, 11 * time.Hour}, {2, 30, time.Minute}},
		"earlier release returned": {{1, 10, 0}, {1, 20, time.Minute}, {0, 30, 2 * time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, path, s := t.Context(), t.TempDir(), newShop(t)
			v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
			begin := s.image.Made
			var want []string
			for _, step := range steps {
				s.image.Generation, s.image.Index, s.image.Made = cluster.Generation{Number: step.generation}, step.index, begin.Add(step.clock)
				m, err := v.Run(ctx, s)
				if err != nil {
					t.Fatal(err)
				}
				want = slices.Insert(want, 0, m.Name)
			}
			expect := func(want []string) {
				t.Helper()
				list, err := v.List(ctx)
				var got []string
				for _, h := range list {
					got = append(got, h.Name)
				}
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("listed %v, %v; want %v", got, err, want)
				}
			}
			expect(want)
			if m, err := v.Find(ctx, ""); err != nil || m.Name != want[0] {
				t.Errorf("a restore picks %+v, %v; want %s", m, err, want[0])
			}
			if h, err := v.Newest(ctx); err != nil || h.Name != want[0] {
				t.Errorf("the newest is %+v, %v; want %s", h, err, want[0])
			}
			if err := v.Thin(ctx, begin.Add(100*day)); err != nil {
				t.Fatal(err)
			}
			expect(want[:1])
		})
	}
}

// Each step is a backup, in the order in which they were written. The last must be selected.
func TestTheLastBackupToReachTheTargetIsSelected(t *testing.T) {
	type step struct {
		generation, index, term uint64
		clock                   time.Duration // how far the server's is off
	}
	const night = 11 * time.Hour
	for name, c := range map[string]struct {
		steps   []step
		earlier int // how many of the last ones an earlier release wrote
	}{
		"a stale copy ran beside the server": {steps: []step{{1, 90, 5, 0}, {3, 40, 9, 0}, {1, 95, 5, 0}}},
		"that copy's clock was ahead":        {steps: []step{{1, 90, 5, 0}, {3, 140, 9, night}, {1, 95, 5, 0}}},
		"the same, all from 0.8.0":           {steps: []step{{1, 90, 5, 0}, {3, 140, 9, night}, {1, 95, 5, 0}}, earlier: 3},
		"back to 0.7":                        {steps: []step{{1, 30, 0, 0}, {1, 90, 700, 0}, {1, 50, 0, 0}}, earlier: 1},
		"back to 0.7, with its clock behind": {steps: []step{{1, 30, 0, 0}, {1, 90, 700, 0}, {1, 50, 0, -night}}, earlier: 1},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, path, s := t.Context(), t.TempDir(), newShop(t)
			v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
			begin, want := s.image.Made, ""
			for i, step := range c.steps {
				now := begin.Add(time.Duration(i) * time.Minute)
				s.image.Generation, s.image.Index, s.image.Term = cluster.Generation{Number: step.generation}, step.index, step.term
				s.image.Made = now.Add(step.clock)
				m, err := v.Run(ctx, s)
				if err != nil {
					t.Fatal(err)
				}
				if want = m.Name; i >= len(c.steps)-c.earlier {
					m.Follows = time.Time{}
				}
				storeManifest(t, path, m, now)
			}
			wantSelected(t, path, want)
		})
	}
}

func TestCopyingATargetDoesNotChangeTheSelection(t *testing.T) {
	for seed := range uint64(20) {
		ctx, path, s, random := t.Context(), t.TempDir(), newShop(t), rand.New(rand.NewPCG(seed, 0))
		v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
		var all []*backup.Manifest
		for i := range uint64(12) { // The standby took over at entry 30, and the server had reached 50.
			s.image.Generation, s.image.Index, s.image.Term = cluster.Generation{Number: 1 + i/6}, 10*i-i/6*30, seed%2
			s.image.Made = s.image.Made.Add(time.Hour)
			m, err := v.Run(ctx, s)
			if err != nil {
				t.Fatal(err)
			}
			all = append(all, m)
		}
		for at, i := range random.Perm(len(all)) {
			all[i].Follows = time.Time{}
			storeManifest(t, path, all[i], time.Now().Add(time.Duration(at)*time.Second))
		}
		wantSelected(t, path, all[len(all)-1].Name)
	}
}

func TestCopyingAnEarlierReleasesBackupsLastDoesNotChangeTheSelection(t *testing.T) {
	for name, late := range map[string][]int{"one was retried": {0}, "all, in order": {0, 1, 2}} {
		t.Run(name, func(t *testing.T) {
			path, s := t.TempDir(), newShop(t)
			v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
			var all []*backup.Manifest
			for i := range uint64(6) { // The server was upgraded after three backups.
				s.image.Generation, s.image.Index, s.image.Term = cluster.Generation{Number: 1}, 10+10*i, i/3*700
				previous := s.image.Made
				s.image.Made = previous.Add(time.Hour)
				m, err := v.Run(t.Context(), s)
				if err != nil {
					t.Fatal(err)
				}
				if m.Follows = previous; m.Term == 0 {
					m.Follows = time.Time{}
				}
				all = append(all, m)
			}
			for at, i := range append([]int{0, 1, 2, 3, 4, 5}, late...) {
				storeManifest(t, path, all[i], time.Now().Add(time.Duration(at)*time.Second))
			}
			wantSelected(t, path, all[5].Name)
		})
	}
}

func storeManifest(t *testing.T, path string, m *backup.Manifest, at time.Time) {
	t.Helper()
	file := filepath.Join(path, "manifests", m.Name+".json")
	raw, err := json.Marshal(m)
	if err = errors.Join(err, os.WriteFile(file, raw, 0o600), os.Chtimes(file, at, at)); err != nil {
		t.Fatal(err)
	}
}

func wantSelected(t *testing.T, path, want string) {
	t.Helper()
	v, err := backup.New(backup.Config{Target: target(t, "dir:"+path), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	if m, err := v.Find(t.Context(), ""); err != nil || m.Name != want {
		t.Errorf("a restore selects %+v, %v; want %s", m.Head(), err, want)
	}
	if h, err := v.Newest(t.Context()); err != nil || h.Name != want {
		t.Errorf("the newest is %+v, %v; want %s", h, err, want)
	}
}

// unmountingSource leaves an empty mount point as soon as a backup reads its first file.
type unmountingSource struct {
	backup.Source
	unmount func()
}

func (s unmountingSource) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	s.unmount()
	return s.Source.Open(ctx, ref)
}

func TestBackupDoesNotWriteIntoAnEmptiedMountPoint(t *testing.T) {
	path, s := filepath.Join(t.TempDir(), "disk"), newShop(t)
	if err := os.Mkdir(path, 0o700); err != nil {
		t.Fatal(err)
	}
	v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
	s.add("a take")
	_, err := v.Run(t.Context(), unmountingSource{s, sync.OnceFunc(func() {
		if err := errors.Join(os.Rename(path, path+"-unmounted"), os.Mkdir(path, 0o700)); err != nil {
			t.Error(err)
		}
	})})
	if left, _ := os.ReadDir(path); !backup.Unreachable(err) || len(left) > 0 {
		t.Errorf("the backup says %v, and left %v in the mount point", err, left)
	}
}
