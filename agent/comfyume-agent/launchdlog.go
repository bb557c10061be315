package main

import (
	"context"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"time"

	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
)

// maxLaunchdLog is the size in bytes at which the launchd job's log is rotated.
const maxLaunchdLog = 10 << 20

// rotateLaunchdLog limits the job's log now and every minute, until ctx ends. It does nothing unless
// launchd started this process.
func rotateLaunchdLog(ctx context.Context, t *terminal) {
	if t.getenv("XPC_SERVICE_NAME") != service.Label {
		return
	}
	rotate := func() {
		if err := rotateLog(service.LaunchdLog(t.getenv("HOME")), maxLaunchdLog); err != nil {
			_, _ = fmt.Fprintf(t.err, "could not rotate the log: %v\n", err)
		}
	}
	rotate()
	go func() {
		for {
			select {
			case <-time.After(time.Minute):
				rotate()
			case <-ctx.Done():
				return
			}
		}
	}()
}

// rotateLog moves the content of an oversized log to path.1. The file itself stays, because launchd
// has opened it for appending.
func rotateLog(path string, limit int64) error {
	info, err := os.Stat(path)
	if errors.Is(err, fs.ErrNotExist) || err == nil && info.Size() < limit {
		return nil
	}
	if _, err := systemd.CopyFile(path, path+".1", 0o600); err != nil {
		return err
	}
	return os.Truncate(path, 0)
}
