package submit

import (
	"cmp"
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
)

// Films is a film.Service.
type Films interface {
	ResolveID(ctx context.Context, u cluster.User, id string) (resolved string, isFirst bool, _ error)
	Claim(ctx context.Context, u cluster.User, filmID, shotID string) error
}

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
	var film string
	if s.Films != nil && r.Film != nil && (*r.Film != "" || len(r.Prompt.ExtraData) > 0) {
		var isFirst bool
		film, isFirst, _ = s.Films.ResolveID(ctx, r.User, *r.Film) // claimShot reports the error.
		if !isFirst && cmd.WorkflowID == "" {                      // Jobs without a shot are in the first film.
			cmd.WorkflowID = shots.ProgramShot(film)
		}
	}
	if s.Shots != nil && len(r.Prompt.ExtraData) > 0 {
		list := s.Shots.Of(ctx, r.User)
		list.Film = cmp.Or(film, list.Film)
		assign := list.Assign
		if r.Caller == Client && (r.Film == nil || *r.Film != "") {
			assign = list.AssignInFilm
		}
		shot := assign(r.Prompt.ExtraData, cmd.Recipe.Model)
		cmd.WorkflowID = cmp.Or(shot.Key, cmd.WorkflowID)
		if shot.Name != "" {
			cmd.Title = list.Title(shot.Name)
		}
	}
	if r.Shot != nil {
		cmd.WorkflowID = *r.Shot
	}
}

// claimShot puts a job's shot, if it is new, in the requested film. It fails only if the request named the film.
func (s *Service) claimShot(ctx context.Context, job *Job) error {
	r, key := job.request, job.Command.WorkflowID
	if s.Films == nil || r.Film == nil || *r.Film == "" && key == "" {
		return nil
	}
	err := s.Films.Claim(ctx, r.User, *r.Film, key)
	if err != nil && *r.Film == "" {
		s.Logger.Info("could not add a shot to the first film", "user", r.User, "err", err)
		return nil
	}
	return err
}

// defaultTitle names a job whose workflow has no name.
func defaultTitle(req *comfy.PromptRequest, classes []string) string {
	if comfy.Canvas(req.ExtraData) != nil {
		return shots.UnsavedTitle
	}
	for _, c := range classes {
		if c == "SketchSlow" || c == "SketchFail" { // test jobs
			return c
		}
	}
	return shots.APITitle
}
