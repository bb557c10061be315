package newtake

import (
	"cmp"
	"encoding/json"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// queueOvernight adds the final render of a take to the user's overnight list. It becomes a job at night.
func (s *Service) queueOvernight(c *web.Call, r *Request, result Result) (Result, error) {
	if r.Take == "" || r.Template != "" || r.Count > 1 || r.NewSeeds || len(r.Vary.Values) > 0 {
		return result, invalid("An overnight render makes one final of an existing take, with the same seed.")
	}
	id, exists := jobs.ID{User: c.User, Prompt: jobID(result.Batch, 0)}, false
	s.Tables.Dailies(func(t *dailies.Table, _ *jobs.Table) {
		exists = slices.ContainsFunc(t.All(), func(d dailies.Daily) bool { return d.Job.ID == id })
	})
	src, err := s.loadTake(c, r.Take)
	if err != nil {
		return result, err
	}
	result.ShotID = src.draft.Take.CurrentShot()
	if !exists {
		wish, err := s.wish(c, src, r)
		if err != nil {
			return result, err
		}
		wish.Job.ID, wish.Job.Title = id, "Daily: "+wish.Job.Title
		if !s.Quotas.Of(c.User).Log(len(wish.Job.Body) + 200*len(wish.Job.Inputs) + 1<<10) {
			return result, quota.ErrTooMany
		}
		if _, err := web.Commit(c, s.Propose, &dailies.Ask{Wish: wish}); err != nil {
			return result, err
		}
	}
	result.Jobs = append(result.Jobs, id.Prompt)
	return result, nil
}

func (s *Service) wish(c *web.Call, src *source, r *Request) (w dailies.Wish, err error) {
	if err := cmp.Or(src.checkUnchanged(), s.useFullSize(c.User, src, r)); err != nil {
		return w, err
	}
	settings := settingsOf(src.graph, src.outputs, src.info)
	edits, err := editsOf(settings, src.wantedSettings(settings, r.Values))
	if err != nil {
		return w, err
	}
	req, err := src.build(edits, time.Time{})
	if err != nil {
		return w, err
	}
	shot := src.draft.Take.CurrentShot()
	job, err := s.Submissions.Prepare(c, submit.Request{
		Caller: submit.Overnight, User: c.User, Prompt: req, Shot: &shot, Source: comfy.Workflow(src.request.ExtraData),
		Origin: jobs.Provenance{Template: src.template, FinalOf: r.Take, Proposed: !r.ReplacesDraft},
	})
	if err != nil {
		return w, describeNodeError(err)
	}
	if r.InFull && s.Submissions.IsDuplicate(job.Command) {
		return w, errAlreadyInFull
	}
	built, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return w, err
	}
	for i := range edits {
		edits[i].to = literal(built, edits[i].id()) // a control rounds to its step, as in ComfyUI
	}
	if !slices.ContainsFunc(edits, func(e edit) bool { return !widgets.Equal(e.Value, e.to) }) {
		return w, invalid("These values are rounded to the draft's own. Make a larger change.")
	}
	w = dailies.Wish{Job: *job.Command, Draft: src.draft.Take.Path, Guess: s.gpuTime(src, built)}
	for _, e := range edits {
		w.Changes = append(w.Changes, e.change())
	}
	w.Changes = append(w.Changes, src.draft.Defaults...)
	w.Changes = w.Changes[:min(len(w.Changes), dailies.MaxChanges)]
	return w, nil
}

// wantedSettings maps values, which name either settings or the form's fields, to inputs of the prompt.
// It drops fields that were left as they are, such as the prompt.
func (src *source) wantedSettings(settings []setting, values []Value) (wanted []setting) {
	for _, v := range values {
		w := setting{Node: v.Node, Input: v.Widget, Value: rawjson.Quote(v.Value)}
		if !slices.ContainsFunc(settings, func(s setting) bool { return s.id() == w.id() }) {
			f, ok := src.find(v.Node, v.Widget)
			if ok && f.Value == v.Value {
				continue
			}
			if ok {
				w.Node, w.Input = f.Targets[0].Node, f.Targets[0].Input
			}
		}
		if raw := json.RawMessage(strings.TrimSpace(v.Value)); json.Valid(raw) && rawjson.Begins(literal(src.graph, w.id())) != '"' {
			w.Value = raw
		}
		wanted = append(wanted, w)
	}
	return wanted
}
