package e2e

import (
	"os"
	"path/filepath"
	"sync"
	"testing"
)

// unpacked is one folder in which the agents that Start starts have their frontend: to unpack it
// takes ten seconds of a processor.
var unpacked struct {
	sync.Mutex
	dir string
}

// share links it into a state folder. The first agent unpacks; others wait until it calls begun.
func share(t testing.TB, state string) (begun func()) {
	t.Helper()
	unpacked.Lock()
	if unpacked.dir == "" {
		unpacked.dir, _ = os.MkdirTemp("", "comfyume-frontend-") // without one the link leads nowhere, and the start says so
	}
	if err := os.Symlink(unpacked.dir, filepath.Join(state, "frontend")); err != nil {
		t.Error(err)
	}
	if whole, _ := filepath.Glob(filepath.Join(unpacked.dir, "*", "manifest.json")); len(whole) == 0 {
		return unpacked.Unlock
	}
	unpacked.Unlock()
	return func() {}
}

// shareIfUnpacked is share for a gateway that Start does not wait for, and that therefore must not be the one to unpack.
func shareIfUnpacked(t testing.TB, state string) {
	t.Helper()
	unpacked.Lock()
	defer unpacked.Unlock()
	if whole, _ := filepath.Glob(filepath.Join(unpacked.dir, "*", "manifest.json")); unpacked.dir != "" && len(whole) > 0 {
		if err := os.Symlink(unpacked.dir, filepath.Join(state, "frontend")); err != nil {
			t.Error(err)
		}
	}
}

// Clean removes what Start has left for other tests. TestMain calls it at the end.
func Clean() { _ = os.RemoveAll(unpacked.dir) }
