package submit

import (
	"context"

	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
)

// pinShot records the requested shot in the prompt, so that it is stored with the job.
func pinShot(r Request) error {
	if r.Shot == nil {
		return nil
	}
	extra, err := rawjson.ParseObject(rawjson.OrEmpty(r.Prompt.ExtraData))
	if err != nil {
		return comfy.InvalidJSON(err)
	}
	shots.Pin(&extra, *r.Shot)
	r.Prompt.ExtraData = extra.Bytes()
	return nil
}

// assignShot files a job under its shot and names it after its workflow, if that has a name.
func (s *Service) assignShot(ctx context.Context, r Request, cmd *jobs.Submit) {
	if s.Shots != nil && len(r.Prompt.ExtraData) > 0 {
		list := s.Shots.Of(ctx, r.User)
		shot := list.Assign(r.Prompt.ExtraData, cmd.Recipe.Model)
		cmd.WorkflowID = shot.Key
		if shot.Name != "" {
			cmd.Title = list.Title(shot.Name)
		}
	}
	if r.Shot != nil {
		cmd.WorkflowID = *r.Shot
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
