package upkeep_test

import (
	"context"
	"errors"
	"log/slog"
	"maps"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/upkeep"
)

// purgeTest runs a Purger on broom's store, clock and table.
type purgeTest struct {
	*broom
	purger    *upkeep.Purger
	roomy     bool
	jobsSince time.Time
	offloaded bool
	confirm   func() error
	removed   []cluster.Ref
}

func newPurgeTest(t *testing.T) *purgeTest {
	t.Helper()
	p := &purgeTest{broom: newBroom(t)}
	p.restart()
	p.commit(p.put("in use", 0))
	return p
}

func (p *purgeTest) restart() {
	p.t.Helper()
	log := slog.New(slog.DiscardHandler)
	var err error
	if p.dir, err = blob.OpenDir(blob.DirConfig{Path: p.root, Logger: log}); err != nil {
		p.t.Fatal(err)
	}
	p.purger = upkeep.NewPurger(upkeep.PurgerConfig{
		Local: p.dir, Now: func() time.Time { return p.now }, Logger: log,
		Wanted:    func() bool { return !p.roomy },
		Named:     func() map[cluster.Ref]bool { return maps.Clone(p.named) },
		Offloaded: func(cluster.Ref) bool { return p.offloaded },
		Removed:   func(refs []cluster.Ref) { p.removed = append(p.removed, refs...) },
		Confirm: func(context.Context) (refs upkeep.References, err error) {
			if p.confirm != nil {
				err = p.confirm()
			}
			return upkeep.References{Named: maps.Clone(p.named), JobsSince: p.jobsSince}, err
		},
	})
	p.purger.Referenced(slices.Collect(maps.Keys(p.named)))
}

func (p *purgeTest) commit(ref cluster.Ref) cluster.Ref {
	p.now = p.now.Add(time.Millisecond)
	p.named[ref] = true
	p.purger.Referenced([]cluster.Ref{ref})
	return ref
}

// deleted stores, commits and deletes a file.
func (p *purgeTest) deleted(text string) cluster.Ref {
	ref := p.commit(p.put(text, 0))
	delete(p.named, ref)
	return ref
}

// run purges as Run does for a while, and returns the last error.
func (p *purgeTest) run(d time.Duration) (err error) {
	for end := p.now.Add(d); p.now.Before(end); {
		p.now = p.now.Add(5 * time.Second)
		err = p.purger.Purge(p.t.Context())
	}
	return err
}

// expect runs for a while and checks where a blob is.
func (p *purgeTest) expect(d time.Duration, ref cluster.Ref, want string) {
	p.t.Helper()
	if err := p.run(d); err != nil {
		p.t.Fatal(err)
	}
	p.is(ref, want)
}

func TestDeletedFileGoesWithinAMinuteWhenTheDiskIsShort(t *testing.T) {
	p := newPurgeTest(t)
	p.roomy, p.jobsSince = true, p.now.Add(-time.Hour)
	earlier := p.deleted("earlier")
	p.expect(time.Minute, earlier, "here")
	p.roomy = false
	ref := p.deleted("just stored")
	p.expect(20*time.Second, ref, "here") // a request that read its row may still commit
	p.expect(20*time.Second, ref, "gone")
	p.is(earlier, "gone")
	if u, err := p.dir.Usage(); err != nil || u.Blobs != 1 || u.Bytes != int64(len("in use")) || len(p.removed) != 2 {
		t.Errorf("usage = %+v, %v; reported %v", u, err, p.removed)
	}
}

func TestPurgeEmptiesTheTrashExceptForFilesInUse(t *testing.T) {
	p := newPurgeTest(t)
	old, needed := p.put("old", 48*time.Hour), p.put("needed", 48*time.Hour)
	p.look("")
	p.commit(needed)
	p.expect(time.Minute, old, "gone")
	p.is(needed, "trash")
}

func TestPurgeKeepsAnUploadUntilItIsAbandoned(t *testing.T) {
	p := newPurgeTest(t)
	ref := p.put("not committed", 0)
	p.expect(59*time.Minute, ref, "here")
	p.expect(2*time.Minute, ref, "gone")
}

func TestPurgeKeepsContentThatIsUploadedAgain(t *testing.T) {
	p := newPurgeTest(t)
	ref := p.deleted("clip")
	p.confirm = func() error { // between the decision and the removal
		p.confirm = nil
		p.put("clip", 0)
		return nil
	}
	p.expect(30*time.Minute, ref, "here")
	delete(p.named, p.commit(ref))
	p.expect(time.Minute, ref, "gone")
}

func TestPurgeKeepsAResultUntilItsJobEnds(t *testing.T) {
	for name, store := range map[string]func(*purgeTest) cluster.Ref{
		"new": func(p *purgeTest) cluster.Ref { return p.put("result", 0) },
		"same as a deleted take": func(p *purgeTest) cluster.Ref {
			p.deleted("result")
			return p.put("result", 0)
		},
		"same as a take that is deleted later": func(p *purgeTest) cluster.Ref {
			p.put("result", 0)
			return p.deleted("result")
		},
		"same as a deleted take in the bucket": func(p *purgeTest) cluster.Ref {
			p.offloaded = true
			return p.deleted("result")
		},
		"not sent because the server had it": func(p *purgeTest) cluster.Ref {
			ref := p.commit(p.put("result", 48*time.Hour))
			before, _ := p.dir.Stat(ref)
			renewed := p.dir.Renew(ref)
			if after, _ := p.dir.Stat(ref); !renewed || after.Changed.Equal(before.Changed) {
				p.t.Fatal("the blob was not renewed")
			}
			if err := os.Chtimes(filepath.Join(p.root, "blobs", string(ref[:2]), string(ref)), p.now, p.now); err != nil { // Renew uses the real clock
				p.t.Fatal(err)
			}
			delete(p.named, ref)
			return ref
		},
	} {
		t.Run(name, func(t *testing.T) {
			p := newPurgeTest(t)
			p.jobsSince = p.now.Add(-time.Minute)
			ref := store(p)
			p.expect(2*time.Hour, ref, "here")
			older := p.put("stored before the job began", 3*time.Hour)
			p.restart()
			p.expect(time.Minute, older, "gone")
			p.is(ref, "here")
			p.jobsSince = time.Time{}
			p.expect(time.Minute, ref, "gone")
		})
	}
}

func TestFileDeletedBeforeARestartIsPurged(t *testing.T) {
	p := newPurgeTest(t)
	ref := p.deleted("clip")
	p.restart()
	p.expect(time.Minute, ref, "gone")
}

func TestPurgeNeedsTheLeadersConfirmation(t *testing.T) {
	p := newPurgeTest(t)
	ref, shared := p.deleted("clip"), p.deleted("used again on another server")
	cutOff := errors.New("no leader")
	p.confirm = func() error { return cutOff }
	if err := p.run(time.Hour); !errors.Is(err, cutOff) {
		t.Errorf("Purge() = %v", err)
	}
	p.is(ref, "here")
	p.confirm = func() error { p.named[shared] = true; return nil }
	p.expect(time.Minute, ref, "gone")
	p.is(shared, "here")
}

func TestEmptyTablesPurgeNothingOlder(t *testing.T) {
	p := newPurgeTest(t)
	ref := p.put("from before", 48*time.Hour)
	clear(p.named)
	p.restart()
	p.expect(time.Hour, ref, "here")
}
