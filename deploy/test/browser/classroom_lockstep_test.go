//go:build real

package browser_test

import (
	"bytes"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/slowlink"
)

// stepWhenIdle drives a lockstep link until the benchmark ends. A round trip ends when the browser and the servers have
// been idle for long enough since the last byte was delivered. Time spent computing, or waiting for a CPU, does not count.
// Between measurements it holds nothing back.
func stepWhenIdle(b *testing.B, link *slowlink.Link, measuring *atomic.Bool) {
	const (
		interval    = 17 * time.Millisecond
		idleSamples = 12              // long enough for a page's short timers to fire
		longestHold = 8 * time.Second // any longer, and the WebSocket's handshake times out
	)
	if lists, _ := filepath.Glob("/proc/self/task/*/children"); len(lists) == 0 {
		b.Fatal("LOCKSTEP=1 needs Linux's /proc/PID/task/TID/children")
	}
	ctx := b.Context()
	go func() {
		var last slowlink.Stats
		stepped := time.Now()
		for idle := 0; ctx.Err() == nil; time.Sleep(interval) {
			if stats := link.Stats(); stats != last {
				last, idle = stats, 0
			} else if measuring.Load() && !descendantBusy("self") {
				idle++
			}
			if idle == idleSamples || !measuring.Load() || time.Since(stepped) > longestHold {
				link.Step()
				idle, stepped = 0, time.Now()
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
