package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"strconv"

	"github.com/ahelme/comfyume/agent"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type diskCommand struct {
	Block bool   `help:"Check this machine's disk and exit with code 1 if it is at least 90% full. Intended for scripts, and works without a running agent."`
	Path  string `arg:"" optional:"" type:"path" help:"Check the disk that contains this folder (requires --block). Default: the state folder."`
}

func (d *diskCommand) Run(ctx context.Context, t *terminal, g *grammar) error {
	if d.Block {
		return d.block(t, g)
	}
	if d.Path != "" {
		return &exit{exitUsage, "a path can only be used with --block"}
	}
	v, err := diskView(ctx, t, g)
	if err != nil {
		return err
	}
	return t.show(map[string]any{"nodes": v.Nodes}, func(w io.Writer) {
		screen.Notes(t.err, v)
		screen.Disks(w, v)
	})
}

// diskView is what the agent shows, or this machine alone while none runs.
func diskView(ctx context.Context, t *terminal, g *grammar) (v status.View, err error) {
	c, err := connect(t, g)
	if err == nil {
		v, err = c.view(ctx)
	}
	var away *exit
	if !errors.As(err, &away) || away.code != exitUnreachable {
		return v, err
	}
	dir, _ := stateDir(t, g)
	s, merr := agent.MeasureDisk(dir)
	if merr != nil {
		return v, err // that no agent runs is what there is to say
	}
	fmt.Fprintf(t.err, "cannot reach the agent; showing only the disk that contains %s\n", dir)
	v.Nodes = []status.Node{{Name: "this machine", Disk: s.Used, Space: &s}}
	return v, nil
}

// block is one line and an exit code.
func (d *diskCommand) block(t *terminal, g *grammar) error {
	dir := d.Path
	if dir == "" {
		dir = whose(t, g)
	}
	s, err := agent.MeasureDisk(dir)
	if err != nil {
		return fmt.Errorf("cannot check disk usage for %s: %w", dir, err)
	}
	line := strconv.Itoa(s.Used) + "% used, " + screen.Size(s.Free) + " of " + screen.Size(s.Total) + " free: " + dir
	if s.Used >= agent.DiskFull {
		return fmt.Errorf("the disk is full: %s; the limit is %d%%", line, agent.DiskFull)
	}
	return t.told(s, "%s", line)
}
