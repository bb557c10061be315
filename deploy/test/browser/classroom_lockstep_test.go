//go:build real

package browser_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// stepWhenIdle drives a lockstep link until the benchmark ends. A round trip ends when the browser and the servers have
// been idle for long enough since the last byte was delivered. Time spent computing, or waiting for a CPU, does not count.
func stepWhenIdle(b *testing.B, link *slowlink.Link) {
	const (
		interval    = 17 * time.Millisecond
		idleSamples = 12 // long enough for a page's short timers to fire
	)
	if lists, _ := filepath.Glob("/proc/self/task/*/children"); len(lists) == 0 {
		b.Fatal("LOCKSTEP=1 needs Linux's /proc/PID/task/TID/children")
	}
	ctx := b.Context()
	go func() {
		var last slowlink.Stats
		for idle := 0; ctx.Err() == nil; time.Sleep(interval) {
			if stats := link.Stats(); stats != last {
				last, idle = stats, 0
			} else if !descendantBusy("self") {
				idle++
			}
			if idle == idleSamples {
				link.Step()
				idle = 0
			}
		}
	}()
}

// descendantBusy reports whether any process that pid has started, directly or not, has a thread that is running, ready
// to run or waiting for the disk. Threads that end meanwhile count as idle.
func descendantBusy(pid string) bool {
	return slices.ContainsFunc(threads(pid), func(thread string) bool {
		children, _ := os.ReadFile(thread + "/children")
		return slices.ContainsFunc(strings.Fields(string(children)), func(child string) bool {
			return slices.ContainsFunc(threads(child), threadBusy) || descendantBusy(child)
		})
	})
}

func threads(pid string) []string {
	dirs, _ := filepath.Glob("/proc/" + pid + "/task/*")
	return dirs
}

func threadBusy(thread string) bool {
	stat, _ := os.ReadFile(thread + "/stat")
	afterName := stat[bytes.LastIndexByte(stat, ')')+1:]
	return bytes.HasPrefix(afterName, []byte(" R")) || bytes.HasPrefix(afterName, []byte(" D"))
}
