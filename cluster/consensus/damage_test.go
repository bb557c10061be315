package consensus_test

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

// logWithSnapshots returns a folder with three people and two snapshots. If cut, only a snapshot has the first two.
func logWithSnapshots(t *testing.T, cut bool) string {
	t.Helper()
	dir := t.TempDir()
	n := start(t, dir)
	for _, name := range []cluster.User{"ann", "bob"} {
		n.propose(t, &people.Put{Name: name, Hash: "h"})
		im, body, err := n.log.Snapshot()
		if err == nil && cut {
			err = n.log.Restore(t.Context(), im, body)
		}
		if err != nil || body.Close() != nil {
			t.Fatal(err)
		}
	}
	n.propose(t, &people.Put{Name: "eve", Hash: "h"})
	n.stop()
	return dir
}

// damage changes a file in one of the ways that a disk does.
func damage(t *testing.T, r *rand.Rand, path string) {
	t.Helper()
	raw, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	switch at := r.IntN(len(raw)); r.IntN(6) {
	case 0:
		raw, err = nil, os.Remove(path)
	case 1:
		raw = []byte{}
	case 2:
		raw = raw[:at]
	case 3:
		clear(raw[at:min(at+512, len(raw))])
	default:
		raw[at] ^= 1 << r.IntN(8)
	}
	if raw != nil {
		err = os.WriteFile(path, raw, 0o600)
	}
	if err != nil {
		t.Fatal(err)
	}
}

// reopen runs a log briefly, and returns the people that it then has.
func reopen(t *testing.T, dir string) ([]cluster.User, error) {
	t.Helper()
	quiet := slog.New(slog.DiscardHandler)
	n := node{machine: state.New(quiet)}
	l, err := consensus.Open(consensus.Config{Dir: dir, Node: "n1", Machine: n.machine, Logger: quiet, Ballast: 1})
	if err != nil {
		return nil, err
	}
	ctx, cancel := context.WithTimeout(t.Context(), 10*time.Second)
	defer cancel()
	err = l.Run(ctx)
	return n.names(), err
}

func TestDamagedFilesCauseNoPanic(t *testing.T) {
	for _, cut := range []bool{false, true} {
		original := logWithSnapshots(t, cut)
		if err := os.RemoveAll(filepath.Join(original, "ballast")); err != nil {
			t.Fatal(err)
		}
		for _, pattern := range []string{"identity.json", "log/store.db", "log/snapshots/*/meta.json", "log/snapshots/*/state.bin"} {
			for seed := range uint64(12) {
				t.Run(fmt.Sprint(filepath.Base(pattern), " cut=", cut, " seed=", seed), func(t *testing.T) {
					dir, r := t.TempDir(), rand.New(rand.NewPCG(seed, 0))
					if err := os.CopyFS(dir, os.DirFS(original)); err != nil {
						t.Fatal(err)
					}
					paths, _ := filepath.Glob(filepath.Join(dir, pattern))
					for _, path := range paths[r.IntN(len(paths)):] {
						damage(t, r, path)
					}
					synctest.Test(t, func(t *testing.T) {
						names, err := reopen(t, dir)
						if err != nil && !strings.Contains(err.Error(), "move the folder "+dir) {
							t.Errorf("no next step: %v", err)
						}
						if err == nil && len(names) != 3 && filepath.Base(pattern) == "state.bin" {
							t.Errorf("it started with only %v", names)
						}
					})
				})
			}
		}
	}
}

func TestUnreadableSnapshotsOnlyStopAStartThatNeedsThem(t *testing.T) {
	for _, file := range []string{"meta.json", "state.bin"} {
		for _, cut := range []bool{false, true} {
			synctest.Test(t, func(t *testing.T) {
				dir := logWithSnapshots(t, cut)
				paths, _ := filepath.Glob(filepath.Join(dir, "log/snapshots/*", file))
				for _, path := range paths {
					if err := os.Truncate(path, 0); err != nil {
						t.Fatal(err)
					}
				}
				names, err := reopen(t, dir)
				if cut && (err == nil || !strings.Contains(err.Error(), "is corrupt")) || !cut && len(names) != 3 {
					t.Errorf("%s, cut=%v: started with %v, %v", file, cut, names, err)
				}
			})
		}
	}
}

func TestFailingDiskIsNamedAndLeftAgain(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		n := start(t, t.TempDir())
		n.propose(t, &people.Put{Name: "ann", Hash: "h"})
		consensus.BreakStore(t, n.log)
		if _, _, err := n.log.Propose(t.Context(), []byte("lost")); err == nil {
			t.Fatal("a write was acknowledged")
		}
		time.Sleep(5 * time.Second)
		if err, s := n.log.DiskError(), n.log.Status(); err == nil || s.Full || !strings.Contains(s.Stopped, "database not open") {
			t.Fatalf("got %v, and %+v", err, s)
		}
		n.lead(t)
		n.propose(t, &people.Put{Name: "bob", Hash: "h"})
		if err := n.log.DiskError(); err != nil || len(n.names()) != 2 {
			t.Errorf("once the disk works: %v, %v", err, n.names())
		}
	})
}

func TestCorruptArchiveDoesNotCondemnTheLiveLog(t *testing.T) {
	dir := t.TempDir()
	archive := filepath.Join(dir, "aside", "20260101T000000Z-ab")
	if err := errors.Join(os.MkdirAll(archive, 0o700), os.WriteFile(filepath.Join(archive, "store.db"), []byte("damaged"), 0o600)); err != nil {
		t.Fatal(err)
	}
	quiet := slog.New(slog.DiscardHandler)
	l, err := consensus.Open(consensus.Config{Dir: dir, Node: "n1", Machine: state.New(quiet), Fresh: func() consensus.Machine { return state.New(quiet) }, Logger: quiet})
	if err == nil {
		_, err = l.Salvage(t.Context(), filepath.Base(archive))
	}
	if err == nil || !strings.Contains(err.Error(), "Only this archived copy") || strings.Contains(err.Error(), "move the folder") {
		t.Errorf("got %v", err)
	}
}

func TestInterruptedFirstStartIsNotCorruption(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(os.Mkdir(filepath.Join(dir, "log"), 0o700), os.WriteFile(filepath.Join(dir, "log", "store.db"), nil, 0o600)); err != nil {
		t.Fatal(err)
	}
	synctest.Test(t, func(t *testing.T) {
		if _, err := reopen(t, dir); err != nil {
			t.Error(err)
		}
	})
}

func TestASoleVoterSaysWhenItsLogIsIncomplete(t *testing.T) {
	flip := func(page int) func(string) error {
		return func(path string) error {
			raw, err := os.ReadFile(path)
			raw[page*os.Getpagesize()+40] ^= 4
			return errors.Join(err, os.WriteFile(path, raw, 0o600))
		}
	}
	for name, change := range map[string]func(string) error{"intact": func(string) error { return nil }, "missing": os.Remove, "first meta page": flip(0), "second meta page": flip(1)} {
		synctest.Test(t, func(t *testing.T) {
			dir := logWithSnapshots(t, false)
			if err := change(filepath.Join(dir, "log", "store.db")); err != nil {
				t.Fatal(err)
			}
			if n := start(t, dir); n.log.StartedIncomplete() == (name == "intact") {
				t.Errorf("%s: the log is reported as incomplete: %t", name, name == "intact")
			}
		})
	}
}
