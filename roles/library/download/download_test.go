package download_test

import (
	"bytes"
	"context"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"os"
	"path/filepath"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/library/download"
)

const (
	pieceSize = 1 << 20
	fileSize  = 2*pieceSize + 123
)

func check(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// source serves a seeded file, and cuts each response off after maxResponse bytes.
type source struct {
	content     []byte
	maxResponse int64
	noRanges    bool
	sent        atomic.Int64
}

func newSource(t *testing.T) *source {
	s := &source{content: make([]byte, fileSize), maxResponse: fileSize}
	_, err := rand.NewChaCha8([32]byte{1}).Read(s.content)
	check(t, err)
	return s
}

func (s *source) open(_ context.Context, from, to int64) (io.ReadCloser, bool, error) {
	if s.noRanges {
		from, to = 0, fileSize
	}
	to = min(to, from+s.maxResponse)
	s.sent.Add(to - from)
	return io.NopCloser(bytes.NewReader(s.content[from:to])), s.noRanges, nil
}

// fetch completes the partial file, checks its content and returns how many bytes that took.
func (s *source) fetch(t *testing.T, path, identity string) int64 {
	t.Helper()
	f, err := download.Open(t.Context(), path, fileSize, identity)
	check(t, err)
	defer f.Close()
	digest, err := f.Fill(t.Context(), s.open, download.NewLimit())
	check(t, err)
	stored, err := os.ReadFile(path + download.Ending)
	check(t, err)
	if !bytes.Equal(stored, s.content) || string(digest) != fmt.Sprintf("%x", sha256.Sum256(s.content)) {
		t.Fatal("the file or its digest differs from the source")
	}
	return s.sent.Swap(0)
}

func TestInterruptedResponsesAreContinued(t *testing.T) {
	s := newSource(t)
	s.maxResponse = 100_001
	if sent := s.fetch(t, filepath.Join(t.TempDir(), "model"), "v1"); sent != fileSize {
		t.Errorf("downloaded %d bytes of a file of %d", sent, fileSize)
	}
}

func TestResumeDownloadsOnlyWhatIsMissingOrDamaged(t *testing.T) {
	s, path := newSource(t), filepath.Join(t.TempDir(), "model")
	s.fetch(t, path, "v1")
	damaged := bytes.Clone(s.content)
	damaged[pieceSize+7]++
	for _, tt := range []struct {
		name, identity string
		onDisk         []byte
		want           int64
	}{
		{"intact", "v1", s.content, 0},
		{"one damaged byte", "v1", damaged, pieceSize},
		{"truncated by a power cut", "v1", s.content[:pieceSize+7], fileSize - pieceSize},
		{"another file of the same size", "v2", s.content, fileSize},
	} {
		check(t, os.WriteFile(path+download.Ending, tt.onDisk, 0o600))
		if sent := s.fetch(t, path, tt.identity); sent != tt.want {
			t.Errorf("%s: downloaded %d bytes, want %d", tt.name, sent, tt.want)
		}
	}
	check(t, os.WriteFile(path+download.Ending, damaged, 0o600))
	s.noRanges = true
	s.fetch(t, path, "v2")
}

func TestStalledSourceFailsAfterThreeTries(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		f, err := download.Open(t.Context(), filepath.Join(t.TempDir(), "model"), 100, "v1")
		check(t, err)
		defer f.Close()
		tries := 0
		_, err = f.Fill(t.Context(), func(ctx context.Context, _, _ int64) (io.ReadCloser, bool, error) {
			tries++
			<-ctx.Done()
			return nil, false, ctx.Err()
		}, download.NewLimit())
		if !errors.Is(err, catalogue.Stalled) || tries != 3 {
			t.Errorf("got %v after %d tries", err, tries)
		}
	})
}

func TestDownloadInUseIsNeitherSharedNorRemoved(t *testing.T) {
	dir := t.TempDir()
	path := filepath.Join(dir, "model")
	filesAfterAbandon := func(idle time.Duration) int {
		download.Abandon(path, idle)
		entries, err := os.ReadDir(dir)
		check(t, err)
		return len(entries)
	}
	f, err := download.Open(t.Context(), path, 100, "v1")
	check(t, err)
	if _, err := download.Open(t.Context(), path, 100, "v2"); !errors.Is(err, download.ErrBusy) {
		t.Errorf("a second Open returned %v", err)
	}
	if filesAfterAbandon(0) != 2 {
		t.Error("an open download was removed")
	}
	f.Close()
	if filesAfterAbandon(24*time.Hour) != 2 {
		t.Error("a recent download was removed")
	}
	if filesAfterAbandon(0) != 0 {
		t.Error("an abandoned download was kept")
	}
}
