package gpu_test

import (
	"context"
	"log/slog"
	"net"
	"os"
	"path/filepath"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/gpu"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/sketch"
)

func TestInProcessSketchRecoversFromACrashAndAHang(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	addr := ln.Addr().String()
	p, err := comfyui.NewInProcess(comfyui.InProcessConfig{
		Work: filepath.Join(t.TempDir(), "0"), URL: "http://" + addr, Logger: slog.New(slog.DiscardHandler),
		Open: func(jobDir string) (func(context.Context) error, error) {
			s, err := sketch.New(sketch.Config{Dir: jobDir, Workspaces: true, Listener: ln, Addr: addr})
			if ln = nil; err != nil {
				return nil, err
			}
			return s.Run, nil
		},
	})
	if err != nil {
		t.Fatal(err)
	}
	ctx, stop := context.WithCancel(context.Background())
	var running sync.WaitGroup
	defer running.Wait()
	defer stop()
	running.Go(func() { _ = p.Run(ctx) }) // It only returns nil.
	b := newBench(t, p.URL(), func(c *gpu.Config) {
		c.Process, c.Workspaces, c.Patience.Stop = p, p.Workspaces(), 50*time.Millisecond
	})

	if row := b.ends(b.submit("crash", failing("exit"), nil)); row.State != jobs.Failed || row.Strikes != 3 {
		t.Errorf("the job that crashes sketch is %s after %d strikes", row.State, row.Strikes)
	}
	hung := b.submit("hang", failing("hang"), nil)
	b.running(hung, "2")
	if _, err := b.queue.apply(&jobs.Cancel{IDs: []jobs.ID{hung}}); err != nil {
		t.Fatal(err)
	}
	b.ends(hung)
	if row := b.ends(b.submit("next", redPicture, nil)); row.State != jobs.Done || p.Generation() != 5 {
		t.Errorf("the next job is %s in generation %d, want done in generation 5", row.State, p.Generation())
	}

	b.end()
	stop()
	running.Wait()
	if _, err := os.Stat(p.Workspaces().Live()); !os.IsNotExist(err) {
		t.Errorf("the workspaces were not deleted: %v", err)
	}
}
