package backups

import (
	"context"
	"errors"
	"sync"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
)

func TestBackupIsRepeatedWhenAFileIsPurgedBeforeItIsCopied(t *testing.T) {
	s := newServer(t)
	old := s.upload("first cut")
	var replace sync.Once
	var replacement cluster.Ref
	var opened atomic.Int64
	s.core.Open = func(ctx context.Context, ref cluster.Ref) (blob.File, error) {
		opened.Add(1)
		replace.Do(func() {
			s.commit(&files.Remove{User: "ann", Files: []files.Picked{{Place: files.Place{Area: files.Input, Name: "first cut"}, Ref: old}}})
			replacement = s.upload("second cut")
			s.check(s.disk.Remove(old))
		})
		return s.disk.Open(ctx, ref)
	}
	m, err := s.make(t.Context(), s.places[0])
	if err != nil || len(m.Missing) != 0 || len(m.Blobs) != 1 || m.Blobs[0].Ref != replacement {
		t.Fatalf("backup %+v: %v", m, err)
	}

	// A file that is lost but still in use is reported without a repeat.
	s.check(s.disk.Remove(s.upload("lost")))
	opened.Store(0)
	if m, err := s.make(t.Context(), s.places[0]); err == nil || m == nil || len(m.Missing) != 1 || opened.Load() != 1 {
		t.Errorf("backup %+v opened %d files: %v", m, opened.Load(), err)
	}
}

func TestVerificationErrorClearsOnceTheTargetWorksAgain(t *testing.T) {
	s := newServer(t)
	p, unreadable := s.places[0], errors.New("unreadable")
	p.verifyErr = unreadable
	if _, err := s.make(t.Context(), p); err != nil || p.verifyErr == nil {
		t.Errorf("a routine backup failed, or cleared an error in reading: %v", err)
	}
	p.err = errors.New("unreachable")
	if _, err := s.make(t.Context(), p); err != nil || p.verifyErr != nil {
		t.Errorf("after an outage: %v, %v", err, p.verifyErr)
	}
	p.verifyErr = unreadable
	if _, err := s.drill(t.Context(), p, s.key); err != nil || p.verifyErr != nil {
		t.Errorf("after a drill: %v, %v", err, p.verifyErr)
	}
}
