package main

import (
	"context"
	"fmt"
	"os/exec"
	"runtime"

	"github.com/ahelme/comfyume/agent/site"
)

type dashboardCommand struct {
	NoBrowser bool `help:"Only print the link."`
}

// Run prints a link that signs one tab in, and opens it if this machine has a desktop.
func (d *dashboardCommand) Run(ctx context.Context, c *client) error {
	var link site.Link
	if err := c.post(ctx, "/api/node/link", nil, nil, &link); err != nil {
		return err
	}
	url := c.base + link.Path
	if err := c.told(map[string]string{"url": url}, "%s", url); err != nil || d.NoBrowser || c.json {
		return err
	}
	opener := "xdg-open"
	if runtime.GOOS == "darwin" {
		opener = "open"
	}
	hasDesktop := runtime.GOOS == "darwin" || c.getenv("DISPLAY")+c.getenv("WAYLAND_DISPLAY") != ""
	if hasDesktop && exec.CommandContext(ctx, opener, url).Run() == nil {
		return nil
	}
	_, err := fmt.Fprintln(c.err, "Open this link in a browser on this machine, or forward its port with ssh -L. It works once.")
	return err
}
