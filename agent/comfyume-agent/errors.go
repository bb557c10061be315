package main

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type errorsCommand struct {
	Of string `arg:"" name:"user-or-id" help:"A username, or the error ID shown in the participant's error dialog."`
}

func (e *errorsCommand) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	var r status.Troubles
	if err := c.get(ctx, "/api/troubles", url.Values{"of": {e.Of}}, &r); err != nil {
		return err
	}
	return c.show(r, func(w io.Writer) {
		for _, q := range r.Requests {
			fmt.Fprintf(w, "%s\t%s\t%s %s\t%d\t%s\terror ID %s, logged on %s\n", zone.Stamp(time.UnixMilli(q.At), time.TimeOnly), q.User, q.Method, q.Path, q.Status, q.Text, screen.Dash(q.ID), q.Node)
			if q.Cure != "" {
				fmt.Fprintf(w, "\t\t-> %s\n", q.Cure)
			}
		}
		for _, j := range r.Jobs {
			fmt.Fprintf(w, "%s\t%s\tjob #%d %s\t%s\t%s\tID %s, GPU %s\n", zone.Stamp(time.UnixMilli(j.Created), time.TimeOnly), j.User, j.Number, j.Title, j.State, strings.ReplaceAll(j.Reason, "\n", " "), j.Prompt, screen.Dash(j.Worker))
			if j.Cure != "" {
				fmt.Fprintf(w, "\t\t-> %s\n", j.Cure)
			}
		}
		if len(r.Requests)+len(r.Jobs) == 0 {
			fmt.Fprintf(w, "no errors for %s since the gateways started\n", r.Of)
		}
		for _, n := range r.Silent {
			fmt.Fprintf(w, "%s did not respond, so errors from its gateway are not included\n", n)
		}
	})
}
