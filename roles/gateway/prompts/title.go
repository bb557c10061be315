package prompts

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
)

// assignShot files a job under its shot and names it after its workflow, if that has a name.
func (p *Queue) assignShot(ctx context.Context, user cluster.User, req *comfy.PromptRequest, cmd *jobs.Submit) {
	if p.cfg.Shots == nil || len(req.ExtraData) == 0 {
		return
	}
	list := p.cfg.Shots.Of(ctx, user)
	shot := list.Assign(req.ExtraData, cmd.Recipe.Model)
	cmd.WorkflowID = shot.Key
	if shot.Name != "" {
		cmd.Title = list.Title(shot.Name)
	}
}

// defaultTitle names a job whose workflow has no name.
func defaultTitle(req *comfy.PromptRequest, classes []string) string {
	if comfy.Workflow(req.ExtraData) != nil {
		return shots.UnsavedTitle
	}
	for _, c := range classes {
		if c == "SketchSlow" || c == "SketchFail" { // test jobs
			return c
		}
	}
	return shots.APITitle
}
