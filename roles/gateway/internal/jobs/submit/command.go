package submit

import (
	"context"
	"encoding/json"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/internal/stages"
)

// buildCommand returns the log entry that queues a validated request.
func (s *Service) buildCommand(ctx context.Context, r Request, w checked) (*jobs.Submit, error) {
	user, req, graph, info := r.User, r.Prompt, w.graph, w.info
	if err := pinShot(r); err != nil {
		return nil, err
	}
	packed, hash, err := comfy.PackRequest(req)
	if err != nil {
		return nil, err
	}
	if len(packed) > jobs.MaxBody {
		return nil, cluster.Errorf(cluster.TooLarge, "This workflow is too large to queue: it's %d kB after compression, and the limit is %d kB. If you pasted images into nodes, upload them instead.", len(packed)>>10, jobs.MaxBody>>10)
	}
	inputs, err := s.inputsOf(user, w)
	if err != nil {
		return nil, err
	}
	for _, in := range inputs {
		if s.Media.IsLost(in.Ref) {
			return nil, cluster.Errorf(cluster.Invalid, "This workflow uses %s, which is lost. Upload it again, or choose another file.", in.Name)
		}
	}
	needed, err := s.needs(user, graph)
	if err != nil {
		return nil, err
	}
	if err := s.Known.CheckModelLinks(needed, func() json.RawMessage { return comfy.Canvas(req.ExtraData) }); err != nil {
		return nil, err
	}
	if r.Source != nil {
		if err := s.Known.CheckModelLinks(needed, func() json.RawMessage { return r.Source }); err != nil {
			return nil, err
		}
	}
	routing, err := s.Known.RoutingClasses(graph)
	if err != nil {
		return nil, err
	}
	_, maxWaiting := s.Limits.QueueLimits(user)
	facts := stages.WholeGraph(graph).Facts(w.outputs...)
	cmd := &jobs.Submit{
		ID: jobs.ID{User: user, Prompt: req.PromptID}, ClientID: req.ClientID, BodyHash: hash, Body: packed,
		Inputs: inputs, Classes: graph.Classes(), WorkflowID: comfy.WorkflowID(req.ExtraData), Title: defaultTitle(req, graph.Classes()),
		Priority: jobs.Normal, Front: req.Front, MaxWaiting: maxWaiting,
		Models: needed, Form: graph.Form(),
		Recipe: jobs.Recipe{Seed: facts.Seed(), Model: facts.Model, Steps: facts.Steps, Words: facts.Prompt, Provenance: r.Origin, Work: WorkOf(graph)},
	}
	if facts.PromptAsTyped() {
		cmd.Recipe.Words = "" // a row cannot say that they are not the result
	}
	cmd.Recipe.Prints = s.Known.Prints(cmd.Models)
	cmd.Recipe.Provenance.Fingerprint = fingerprint(graph, w.outputs, cmd)
	if stages.IsDraft(req.Prompt) {
		cmd.Recipe.Provenance.FullSize = stages.FullSize
	}
	s.inheritDraft(user, &cmd.Recipe.Provenance)
	s.assignShot(ctx, r, cmd)
	slices.Sort(cmd.Classes)
	cmd.Classes = slices.Compact(cmd.Classes)
	cmd.Classes = slices.DeleteFunc(cmd.Classes, s.Known.Replaced)
	for _, name := range cmd.Classes {
		if class, ok := info.Class(name); ok && class.APINode {
			cmd.APINodes = true
		}
	}
	cmd.PaidOnly = cmd.APINodes && !r.Caller.rules().deferred && len(cmd.Models) == 0 && NeedsNoGPU(graph.Classes(), info)
	cmd.Classes = slices.Sorted(slices.Values(append(cmd.Classes, routing...)))
	if user == s.PriorityUser {
		cmd.Priority = jobs.Instructor
	}
	return cmd, nil
}

// needs are the models that a job loads. What its user has brought, or saved at one machine, is
// theirs, whatever others call by that name. A model among the user's results is an input instead.
func (s *Service) needs(user cluster.User, graph *workflow.Graph) ([]string, error) {
	out := slices.DeleteFunc(graph.Models(), func(name string) bool { return s.Known.IsResult(user, name) })
	info, saved := s.Known.Info(), s.Known.Doc().Saved[string(user)]
	for i, name := range out {
		if s.Known.Owns(user, name) {
			out[i] = inventory.SavedBy(string(user), name)
		}
	}
	for _, name := range graph.Embeddings() {
		if s.Known.Owns(user, name) {
			out = append(out, inventory.SavedBy(string(user), name))
		}
	}
	for _, n := range graph.Nodes {
		for _, in := range n.Inputs {
			name, ok := n.Text(in.Name)
			if name = workflow.SlashedName(name); !ok || !slices.Contains(inventory.ForInput(saved, n.ClassType, in.Name), name) || s.Known.IsResult(user, name) {
				continue
			}
			if class, _ := info.Class(n.ClassType); !capabilities.Offers(class, in.Name, name) {
				out = append(slices.DeleteFunc(out, func(m string) bool { return m == name }), inventory.SavedBy(string(user), name))
			}
		}
	}
	if err := s.Known.CheckFolders(graph, out); err != nil {
		return nil, err
	}
	out = s.Known.WithFolders(graph, out)
	slices.Sort(out)
	return slices.Compact(out), nil
}
