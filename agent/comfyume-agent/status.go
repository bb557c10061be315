package main

import (
	"context"
	"encoding/json"
	"fmt"
	"os"
	"os/signal"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type statusCommand struct {
	Watch bool `short:"w" help:"Refresh every second until you press Ctrl-C."`
}

// Run prints one screen. It exits 3 when the node is not ready or degraded
// and 5 when there is no leader, so that scripts can tell.
func (s *statusCommand) Run(ctx context.Context, c *client) error {
	if !s.Watch {
		return s.once(ctx, c)
	}
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	for {
		if !c.json {
			fmt.Fprint(c.out, "\x1b[H\x1b[2J")
		}
		if err := s.once(ctx, c); err != nil && ctx.Err() == nil && err.Error() != "" {
			fmt.Fprintln(c.err, err)
		}
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(time.Second):
		}
	}
}

func (*statusCommand) once(ctx context.Context, c *client) error {
	var raw json.RawMessage // as it came: this version may know less
	if err := c.get(ctx, "/api/status", nil, &raw); err != nil {
		return err
	}
	var v status.View
	if err := decodeResponse(raw, &v); err != nil {
		return err
	}
	if c.json {
		if _, err := c.out.Write(append(raw, '\n')); err != nil {
			return err
		}
	} else if err := screen.Status(c.out, v); err != nil {
		return err
	}
	switch {
	case v.Head.Leader == "":
		return &exit{code: exitNoLeader}
	case !v.Head.Ready || len(v.Head.Degraded) > 0:
		return &exit{code: exitDegraded}
	}
	return nil
}
