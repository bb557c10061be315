package standby

import (
	"context"
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"sync"
	"sync/atomic"
	"syscall"
	"testing"
	"time"
)

type leadership struct{ atomic.Bool }

func (l *leadership) Leads() bool { return l.Load() }

func TestStaysAwakeOnlyWhileLeading(t *testing.T) {
	program := filepath.Join(t.TempDir(), "caffeinate")
	if err := os.WriteFile(program, []byte("#!/bin/sh\necho $$ \"$@\" > \"$0.args\"\nexec sleep 600\n"), 0o700); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
	var wg sync.WaitGroup
	defer wg.Wait()
	defer cancel()
	var server leadership
	server.Store(true)
	wg.Go(func() { KeepAwake(ctx, &server, program, slog.Default()) })
	var child, watched int
	for watched != os.Getpid() && pause(ctx, 20*time.Millisecond) {
		args, _ := os.ReadFile(program + ".args") // Both fail until it has started.
		_, _ = fmt.Sscanf(string(args), "%d -i -w %d", &child, &watched)
	}
	server.Store(false)
	for ctx.Err() == nil && syscall.Kill(child, 0) == nil {
		pause(ctx, 20*time.Millisecond)
	}
	if ctx.Err() != nil {
		t.Errorf("process %d didn't start, or outlasted the leadership", child)
	}
}
