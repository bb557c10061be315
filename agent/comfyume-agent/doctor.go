package main

import (
	"cmp"
	"context"
	"fmt"
	"io"

	"github.com/ahelme/comfyume/agent/comfyume-agent/plan"
	"github.com/ahelme/comfyume/agent/doctor"
	"github.com/ahelme/comfyume/agent/gpus/software"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

type doctorCommand struct {
	Diagnostics string `placeholder:"FILE" help:"Also save a diagnostic file to attach to a bug report, such as diagnostics.json."`

	settingFlags `embed:""`
}

// Run asks the agent. If there is none, or it is still opening, it looks at this machine by itself.
func (d *doctorCommand) Run(ctx context.Context, t *terminal, g *grammar) error {
	found, err := checkup(ctx, t, g, d.given(g))
	if err != nil {
		return err
	}
	err = t.show(found, func(w io.Writer) { plan.Checkup(w, found, true) })
	if err == nil && d.Diagnostics != "" {
		err = saveDiagnostics(ctx, t, g, d, found)
	}
	return cmp.Or(err, map[status.Level]error{status.Fail: plan.Exit(exitFailed), status.Warn: plan.Exit(exitDegraded)}[found.Level])
}

type comfyCommands struct {
	plan.ComfyUI `embed:""`
	Install      comfyInstall `cmd:"" hidden:"" help:"Install the configured ComfyUI version without starting it. Use this when building machine images."`
}

type comfyInstall struct{}

func (*comfyInstall) Run(ctx context.Context, t *terminal, g *grammar) error {
	dir, _ := stateDir(t, g)
	cfg, err := doctor.Settings(dir, nil, t.env)
	if err == nil {
		err = software.InstallForImage(ctx, &cfg, func(p operations.Phase) { fmt.Fprintln(t.err, p) })
	}
	return err
}
