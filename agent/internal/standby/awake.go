package standby

import (
	"context"
	"log/slog"
	"os"
	"os/exec"
	"strconv"
	"sync"
	"time"
)

// Leader is a server's replicated log.
type Leader interface{ Leads() bool }

// KeepAwake prevents idle sleep while a Mac leads, until ctx ends. Closing its lid still makes it sleep.
func KeepAwake(ctx context.Context, server Leader, caffeinate string, log *slog.Logger) {
	for pause(ctx, time.Second) {
		if !server.Leads() {
			continue
		}
		leading, stop := context.WithCancel(ctx)
		var watcher sync.WaitGroup
		watcher.Go(func() {
			defer stop()
			for server.Leads() {
				if !pause(leading, time.Second) {
					return
				}
			}
		})
		err := exec.CommandContext(leading, caffeinate, "-i", "-w", strconv.Itoa(os.Getpid())).Run()
		if leading.Err() == nil {
			log.Warn("could not prevent idle sleep; will retry", "err", err)
			pause(leading, time.Minute)
		}
		stop()
		watcher.Wait()
	}
}
