package dailies

import (
	"errors"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

var errPaidNodes = cluster.Errorf(cluster.Invalid, "This workflow uses paid API nodes, which need your Comfy.org sign-in and can't run overnight. Run it from ComfyUI instead.")

// Settings is GET /workshop/takes/{take}/settings: what a daily of it can have otherwise.
func (d *Desk) Settings(c *web.Call) {
	draft, err := d.Takes.Draft(c)
	if err != nil {
		c.Fail(err)
		return
	}
	if d.Prompts.PaidNode(&draft.Request) != "" {
		c.Fail(errPaidNodes)
		return
	}
	settings := settingsOf(draft.Graph, draft.Outputs, d.Known.Info())
	c.Answer(map[string]any{"settings": onePerWidget(settings, drawingOf(draft.Request.ExtraData, draft.Graph))})
}

// Ask is POST /workshop/takes/{take}/daily with {"changes": [{"node", "input", "value"}]}.
func (d *Desk) Ask(c *web.Call) {
	var asked struct {
		Changes []setting `json:"changes"`
	}
	if !c.Read(&asked) {
		return
	}
	wish, err := d.wish(c, asked.Changes)
	if err == nil {
		err = d.commit(c, len(wish.Job.Body)+200*len(wish.Job.Inputs), &dailies.Ask{Wish: wish})
	}
	if err != nil {
		c.Fail(err)
		return
	}
	c.Answer(map[string]string{"id": wish.Job.ID.Prompt})
}

func (d *Desk) wish(c *web.Call, wanted []setting) (w dailies.Wish, err error) {
	draft, err := d.Takes.Draft(c)
	if err != nil {
		return w, err
	}
	if len(draft.Changed) > 0 {
		return w, cluster.Errorf(cluster.Conflict, "%s The final render wouldn't match this draft. Make a new draft first.", draft.Changed[0])
	}
	edits, err := editsOf(settingsOf(draft.Graph, draft.Outputs, d.Known.Info()), wanted)
	if err != nil {
		return w, err
	}
	req := draft.Request
	req.ExtraData, err = drawingOf(req.ExtraData, draft.Graph).apply(edits, draft.Graph, req.ExtraData)
	if err != nil {
		return w, err
	}
	for _, e := range edits {
		w.Changes = append(w.Changes, e.change())
	}
	req.Prompt = draft.Graph.Bytes()
	job, err := d.Prompts.Prepare(c.User, &req)
	if err != nil {
		return w, inOneSentence(err)
	}
	if job.APINodes {
		return w, errPaidNodes
	}
	job.WorkflowID, job.Title = draft.Take.Shot, "Daily: "+job.Title
	w.Job, w.Draft, w.Guess = *job, draft.Take.Path, guess(draft.Take.GPUTime, edits)
	return w, nil
}

// inOneSentence says what ComfyUI's page would show at a red node: this page has no nodes.
func inOneSentence(err error) error {
	if p, ok := errors.AsType[*comfy.PromptError](err); ok {
		for _, id := range slices.Sorted(maps.Keys(p.Nodes)) {
			if n := p.Nodes[id]; len(n.Errors) > 0 {
				return cluster.Errorf(cluster.Invalid, "The %s node rejected these settings: %s (%.200s).", n.ClassType, n.Errors[0].Message, n.Errors[0].Details)
			}
		}
	}
	return err
}
