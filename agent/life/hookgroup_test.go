package life_test

import (
	"context"
	"io"
	"os"
	"path/filepath"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/agent/life"
)

// The hook's child holds a named pipe open. Reading reaches the end only once the child is gone,
// and finds a word if the child ran to completion instead of being killed.
func TestCancelledHookKillsItsChildren(t *testing.T) {
	pipe := filepath.Join(t.TempDir(), "pipe")
	if err := syscall.Mkfifo(pipe, 0o600); err != nil {
		t.Fatal(err)
	}
	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	ended := make(chan error, 1)
	go func() { ended <- life.Hook(ctx, `(sleep 60; echo survived) >"$PIPE" & wait`, "PIPE="+pipe) }()
	reader, err := os.Open(pipe) // returns once the child has opened it
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = reader.Close() }()
	cancel()
	if err := <-ended; err == nil {
		t.Error("a cancelled hook succeeded")
	}
	if rest, err := io.ReadAll(reader); err != nil || len(rest) > 0 {
		t.Errorf("read %q, %v", rest, err)
	}
}
