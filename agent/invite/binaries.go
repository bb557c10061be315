package invite

import (
	"fmt"
	"io"
	"maps"
	"os"
	"path/filepath"
	"runtime"
	"sync"
	"sync/atomic"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// Binaries are the agents that a gateway serves: itself, and those beside it that are called as make dist
// calls them. They are read when they are first asked for, and again when a file has changed.
type Binaries struct {
	archive string // folder of the binaries that earlier invitations name; "" = none

	inherited atomic.Pointer[map[string]string] // on a standby, its server's digests

	mu   sync.Mutex
	sums map[string]string // by path, size and time
}

// macMachine is `uname -m` on Apple silicon. Linux calls that processor aarch64.
const macMachine = "arm64"

func paths() map[string]string {
	self, _ := os.Executable() // else there are none
	out := pathsBeside(self)
	out[macMachine] = filepath.Join(filepath.Dir(self), "comfyume-agent-darwin-arm64")
	if runtime.GOOS == "darwin" && runtime.GOARCH == "arm64" {
		out[macMachine] = self
	}
	return out
}

// pathsBeside returns the binaries that the agent at self serves, by `uname -m`.
func pathsBeside(self string) map[string]string {
	out := map[string]string{}
	for machine, arch := range map[string]string{"x86_64": "amd64", "aarch64": "arm64"} {
		if out[machine] = filepath.Join(filepath.Dir(self), "comfyume-agent-linux-"+arch); runtime.GOOS == "linux" && runtime.GOARCH == arch {
			out[machine] = self
		}
	}
	return out
}

// Digests are theirs, by `uname -m`.
func (b *Binaries) Digests() map[string]string {
	b.mu.Lock()
	defer b.mu.Unlock()
	out, sums := map[string]string{}, map[string]string{}
	for machine, path := range paths() {
		info, err := os.Stat(path)
		if err != nil {
			continue
		}
		key := fmt.Sprint(path, info.Size(), info.ModTime())
		if sums[key] = b.sums[key]; sums[key] == "" {
			sums[key], err = wheels.Sum(path)
		}
		if err == nil {
			out[machine] = sums[key]
		}
	}
	b.sums = sums
	return out
}

// Open opens the current or archived binary with a digest, or fails with NotFound.
func (b *Binaries) Open(sum string) (io.ReadCloser, error) {
	for machine, its := range b.Digests() {
		if its == sum {
			return os.Open(paths()[machine])
		}
	}
	if b.archive != "" && cluster.Ref(sum).Valid() {
		if f, err := os.Open(filepath.Join(b.archive, sum)); err == nil {
			return f, nil
		}
	}
	return nil, cluster.Errorf(cluster.NotFound, "File not found.")
}

// ForGPUs returns the digests that GPU machines are given. A standby prefers its server's.
func (b *Binaries) ForGPUs() map[string]string {
	digests := b.Digests()
	delete(digests, macMachine)
	if inherited := b.inherited.Load(); inherited != nil {
		maps.Copy(digests, *inherited)
	}
	return digests
}

// Has reports whether Open would succeed.
func (b *Binaries) Has(sum string) bool {
	file, err := b.Open(sum)
	return err == nil && file.Close() == nil
}
