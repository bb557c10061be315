package gpus

import (
	"context"
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/sketch"
)

// startSketches starts sketch for each of the URLs that asks for it, and returns them by index.
func startSketches(cfg *config.Config, stack *life.Stack, urls []string) (map[int]*comfyui.InProcess, error) {
	dir, started := filepath.Join(cfg.StateDir, "sketch"), map[int]*comfyui.InProcess{}
	for i, url := range urls {
		if url != config.SketchURL {
			continue
		}
		if len(started) == 0 { // It holds only copies. Earlier releases left every job's files there.
			if err := os.RemoveAll(dir); err != nil {
				return nil, fmt.Errorf("could not empty Sketch's folder: %w", err)
			}
		}
		s, err := newSketch(cfg, filepath.Join(dir, strconv.Itoa(i)))
		if err != nil {
			return nil, err
		}
		started[i] = s
		stack.Run("sketch", s.Run)
	}
	return started, nil
}

// newSketch creates sketch on a free port of the loopback, which it keeps when it restarts.
func newSketch(cfg *config.Config, work string) (*comfyui.InProcess, error) {
	log := cfg.Logger.With("component", "sketch")
	ln, err := listener.Open(cfg.Logger, "sketch", "127.0.0.1:0", listener.Usual())
	if err != nil {
		return nil, err
	}
	addr := ln.Addr().String()
	open := func(jobDir string) (_ func(context.Context) error, err error) {
		if ln == nil {
			if ln, err = listener.Open(cfg.Logger, "sketch", addr, listener.Usual()); err != nil {
				return nil, err
			}
		}
		s, err := sketch.New(sketch.Config{Dir: jobDir, Workspaces: true, Listener: ln, Logger: log, Args: comfyui.Arguments(strings.Fields(cfg.ComfyUIArgs))})
		if err != nil {
			return nil, err
		}
		ln = nil // The server closes it.
		return s.Run, nil
	}
	s, err := comfyui.NewInProcess(comfyui.InProcessConfig{Work: work, URL: "http://" + addr, Open: open, Logger: log})
	if err != nil {
		return nil, errors.Join(err, ln.Close())
	}
	return s, nil
}
