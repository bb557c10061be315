package classroom

import (
	"context"

	desk "github.com/ahelme/comfyume/agent/looks"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

type look struct {
	User cluster.User `arg:"" name:"username" help:"Username."`
}

// Run opens it, or asks for it.
func (l *look) Run(ctx context.Context, a Agent) error {
	var at desk.Look
	if err := a.Post(ctx, "/api/look", desk.Look{User: l.User}, &at); err != nil {
		return err
	}
	if at.Asked {
		return a.Told(at, "asked %s for permission; run this command again once they accept", at.User)
	}
	return a.Told(at, "%s", at.URL)
}

type looks struct {
	Mode string `arg:"" optional:"" help:"Use 'ask' to require each participant's permission, or 'told' if you have already told the class that you can view their workspaces."`
}

// Run chooses, or says what holds.
func (l *looks) Run(ctx context.Context, a Agent, v status.View) error {
	mode := l.Mode
	if mode == "" {
		mode = map[bool]string{true: "told", false: "ask"}[v.Classroom.Told > 0]
	} else if err := a.Act(ctx, status.Action{Verb: status.SetLooks, Mode: mode}); err != nil {
		return err
	}
	words := "ask: each participant must give permission before you can view their workspace"
	if mode == "told" {
		words = "told: you can view workspaces without asking, because the class has already been informed"
	}
	return a.Told(map[string]string{"looks": mode}, "%s", words)
}
