package prompts

import (
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/capabilities"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/staging"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/google/uuid"
)

// Queue is what each user has queued and what became of it, as their ComfyUI shows it.
type Queue struct {
	cfg     Config
	secrets *secrets
	words   *words

	credentials *credentialCache
	reserved    reservations
}

// Config of a Queue. Of the functions nil means: nothing is known, nobody is refused.
type Config struct {
	Node   cluster.NodeID
	Tables interface {
		Jobs(func(*jobs.Table))
		Models(func(*models.Table))
	}
	Propose      cluster.Proposer
	Known        *capabilities.Known
	Media        *media.Store
	Jobs         *jobview.Reader
	Shots        *shots.Index                                    // nil: jobs keep their workflow id and get a default title
	Waits        func(client string, id jobs.ID, nodes []string) // is told of each job that was queued, and which nodes show its results
	HoldEvents   func(client string, id jobs.ID) (done func())   // delays a job's events until its request has been answered
	PriorityUser cluster.User                                    // whose jobs get instructor priority
	MaxWaiting   func() uint64                                   // waiting jobs over which a new one is refused; 0 = no limit
	Room         func(u cluster.User, n int64) error             // refuses new work that may store n bytes more; never nil
	Quota        func(cluster.User) error                        // refuses who may not queue more now
	GPUs         func() int                                      // counts the workers that are there now; nil: each that was ever seen
	Turns        func(cluster.User) map[jobs.ID]jobs.Turn        // what is expected of a user's waiting jobs
	Held         func(cluster.User) string                       // why people let nothing of a user's begin now, a clause for them
	Stopped      func() string                                   // why no GPU may start a job, as a clause; may be nil
	Explain      func(*comfy.PromptError, *comfy.PromptRequest)  // may add to a refusal
	Account      func(cluster.User) string                       // changes when a username passes to someone else or its sessions end
	Logger       *slog.Logger
	Now          func() time.Time

	QueueLimit func(cluster.User) int64            // how many jobs a user may have in the queue; 0 = no limit
	PageQueued func(context.Context, *jobs.Submit) // is told of each job that ComfyUI's page has queued
	PaidWorker func() bool                         // reports whether a worker for paid services is online; may be nil
}

// New makes a Queue.
func New(cfg Config) *Queue {
	if cfg.Account == nil {
		cfg.Account = func(cluster.User) string { return "" }
	}
	return &Queue{
		cfg: cfg, secrets: newSecrets(cfg.Now), words: &words{cfg: cfg, to: map[jobs.ID]chan jobs.Failure{}},
		credentials: &credentialCache{now: cfg.Now, account: cfg.Account, users: map[cluster.User]credentials{}},
	}
}

// Ended forgets what was kept of a job for its worker. It reports whether its end is told by the
// answer to whoever queued it: then pages hear as little of it as of any refused workflow.
func (p *Queue) Ended(j *jobs.Job) (answered bool) {
	if tokens, held := p.Secrets(context.Background(), j.ID); held && jobview.SignInRejected(j.Failure) {
		p.credentials.forget(j.ID.User, tokens)
	}
	p.secrets.drop(j.ID)
	return j.State == jobs.Failed && j.Started == 0 && j.Failure != nil && p.words.say(j.ID, *j.Failure)
}

// Prompt is POST /prompt.
func (p *Queue) Prompt(c *web.Call) {
	resp, err := p.SubmitOwn(c, c.Body)
	if err != nil {
		c.Fail(err)
		return
	}
	c.JSON(resp.Encode())
}

// Submit validates a POST /prompt body for a user and answers after the job
// was committed. Errors are *comfy.PromptError (ComfyUI's own refusals) or
// *cluster.Error.
func (p *Queue) Submit(ctx context.Context, user cluster.User, body []byte) (comfy.PromptResponse, error) {
	req, err := comfy.ParsePromptRequest(body)
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	return p.submit(ctx, user, req, anyRequest, jobs.Provenance{})
}

// sender says whether a request's credentials are known to be those of the job's user.
type sender int

const (
	anyRequest sender = iota
	ownRequest
	pageRequest // an own request with a workflow, as ComfyUI's page sends it
)

func (p *Queue) submit(ctx context.Context, user cluster.User, req *comfy.PromptRequest, from sender, origin jobs.Provenance) (comfy.PromptResponse, error) {
	if len(req.ClientID) > jobview.MaxClientID {
		// It stands in the row; a page's own is a UUID.
		return comfy.PromptResponse{}, comfy.NewPromptError("invalid_client_id", "Invalid client_id", fmt.Sprintf("Use at most %d bytes.", jobview.MaxClientID))
	}
	w, err := p.check(user, req)
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	if req.PromptID == "" {
		req.PromptID = uuid.NewString()
	}
	cmd, err := p.submitOf(ctx, user, req, w)
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	if err := p.checkQuota(user, cmd.PaidOnly); err != nil {
		return comfy.PromptResponse{}, err
	}
	origin.Fingerprint = cmd.Recipe.Provenance.Fingerprint
	cmd.Recipe.Provenance = origin
	job := &Prepared{cmd, req, w}
	release, err := p.reserve(user, []*Prepared{job}, func(queued int) error {
		if limit := p.queueLimit(user); limit > 0 && queued >= limit {
			return TooManyQueued(int64(limit))
		}
		return nil
	})
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	defer release()
	resp, err := p.enqueue(ctx, job, from)
	if err == nil && from == pageRequest && p.cfg.PageQueued != nil {
		p.cfg.PageQueued(ctx, cmd)
	}
	return resp, err
}

func (p *Queue) enqueue(ctx context.Context, job *Prepared, from sender) (comfy.PromptResponse, error) {
	cmd, req, w, user := job.Job, job.request, job.checked, job.Job.ID.User
	if len(req.Secrets) > 0 {
		// Before the commit: the worker may ask the moment it is assigned.
		p.secrets.put(cmd.ID, req.Secrets)
		cmd.Secrets = p.cfg.Node
		if from != anyRequest {
			defer p.release(user, req.Secrets)
		}
	}
	if p.cfg.HoldEvents != nil {
		replied := p.cfg.HoldEvents(req.ClientID, cmd.ID)
		defer replied()
	}
	var word chan jobs.Failure
	if p.words.judged(w.graph, w.info) {
		word = p.words.await(cmd.ID)
	}
	out, err := web.Commit(ctx, p.cfg.Propose, cmd)
	p.keepOnlyNeeded(cmd.ID, err)
	if err != nil {
		p.words.leave(cmd.ID)
		return comfy.PromptResponse{}, submitError(err)
	}
	var acc jobs.Accepted
	if err := out.Decode(&acc); err != nil {
		return comfy.PromptResponse{}, err
	}
	p.cfg.Waits(req.ClientID, cmd.ID, w.outputs)
	if word != nil {
		if err := p.words.firstWord(ctx, cmd.ID, word); err != nil {
			return comfy.PromptResponse{}, err
		}
	}
	return comfy.PromptResponse{PromptID: req.PromptID, Number: float64(jobview.QueueBase + acc.Number), NodeErrors: w.nodeErrors}, nil
}

// checked is a workflow of which at least a part can run.
type checked struct {
	graph      *workflow.Graph
	info       *workflow.ObjectInfo   // nil: no worker is known
	doc        *inventory.Description // what info was made from
	outputs    []string
	nodeErrors comfy.NodeErrors // of the parts that cannot
}

// Prepare makes the job of a request without queueing it. Nobody will be there when it runs, so all
// of it must be able to. Errors are those of Submit.
func (p *Queue) Prepare(user cluster.User, req *comfy.PromptRequest) (*jobs.Submit, error) {
	req.PromptID = uuid.NewString()
	prepared, err := p.prepareWhole(context.Background(), user, req)
	if err != nil {
		return nil, err
	}
	prepared.Job.PaidOnly = false // Overnight renders only go to GPUs.
	return prepared.Job, nil
}

// check refuses what a ComfyUI would, what is not the user's, and who has no room for results.
func (p *Queue) check(user cluster.User, req *comfy.PromptRequest) (checked, error) {
	doc := p.cfg.Known.Doc()
	info := doc.Info
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return checked{}, comfy.InvalidJSON(err)
	}
	if info != nil { // a refusal shows what can be chosen
		if info, err = p.cfg.Known.Offered(user).Apply(info, graph.Classes()); err != nil {
			return checked{}, err
		}
	}
	owns := func(value string) bool { return p.cfg.Media.Owns(user, value) }
	if err := graph.Settle(info, string(user), owns); err != nil {
		return checked{}, comfy.InvalidJSON(err)
	}
	outputs, nodeErrors, refusal := validation.Check(graph, info, p.checks(user, req, info))
	if refusal == nil && !doc.Workspaces { // a workspace holds nobody else's files, and other workers check again
		refusal = validation.Trespasses(req, graph, info, owns)
	}
	if refusal != nil {
		if p.cfg.Explain != nil {
			p.cfg.Explain(refusal, req)
		}
		return checked{}, refusal
	}
	if err := p.cfg.Room(user, 0); err != nil {
		return checked{}, roomError(err)
	}
	return checked{graph, info, doc, outputs, nodeErrors}, nil
}

// checks are what a workflow is held against. While this gateway does not know
// what any worker has (none has ever joined, or the machine that knew is away),
// only its shape is checked: it waits for a worker that has its kinds of node,
// and that one's ComfyUI has the last word.
func (p *Queue) checks(user cluster.User, req *comfy.PromptRequest, info *workflow.ObjectInfo) validation.Options {
	if info == nil {
		return validation.Options{Replaced: func(string) bool { return true }}
	}
	return validation.Options{
		PartialTargets: req.PartialExecutionTargets,
		FileExists:     func(name string) bool { _, ok := p.cfg.Media.UserFile(user, name); return ok },
		FolderExists:   func(name string) bool { return len(p.cfg.Media.Folder(user, name)) > 0 },
		Missing:        p.missingFrom(user, p.cfg.Known.Doc().FileLists),
		Replaced:       p.cfg.Known.Replaced,
		Forms:          p.cfg.Known.Doc().Forms,
	}
}

// missingFrom returns validation.Options.Missing for a user. Packs often accept more than they list,
// so a URL or any spelling of one of the user's files is left for the pack to judge.
func (p *Queue) missingFrom(user cluster.User, lists inventory.FileLists) func(*workflow.Class, string, string) (bool, bool) {
	return func(class *workflow.Class, input, value string) (missing, checked bool) {
		var areas []string
		for _, source := range lists.Of(class.Name, input) {
			if source.ModelFolder == "" {
				areas = append(areas, source.Area)
			}
		}
		if len(areas) == 0 {
			return false, false
		}
		if value == "" || strings.Contains(value, "://") || capabilities.Offers(class, input, value) {
			return false, true
		}
		return !slices.ContainsFunc(staging.Paths(value, areas...), func(at string) bool {
			area, name, _ := strings.Cut(at, "/")
			_, exists := p.cfg.Media.UserFile(user, name+" ["+area+"]")
			return exists
		}), true
	}
}

// submitOf makes the command.
func (p *Queue) submitOf(ctx context.Context, user cluster.User, req *comfy.PromptRequest, w checked) (*jobs.Submit, error) {
	graph, info := w.graph, w.info
	packed, hash, err := comfy.PackRequest(req)
	if err != nil {
		return nil, err
	}
	if len(packed) > jobs.MaxBody {
		return nil, cluster.Errorf(cluster.TooLarge, "This workflow is too large to queue: it's %d kB after compression, and the limit is %d kB. If you pasted images into nodes, upload them instead.", len(packed)>>10, jobs.MaxBody>>10)
	}
	inputs, err := p.inputsOf(user, w)
	if err != nil {
		return nil, err
	}
	for _, in := range inputs {
		if p.cfg.Media.IsLost(in.Ref) {
			return nil, cluster.Errorf(cluster.Invalid, "This workflow uses %s, which is lost. Upload it again, or choose another file.", in.Name)
		}
	}
	needed, err := p.needs(user, graph)
	if err != nil {
		return nil, err
	}
	if err := p.cfg.Known.CheckModelLinks(needed, func() json.RawMessage { return comfy.Workflow(req.ExtraData) }); err != nil {
		return nil, err
	}
	routing, err := p.cfg.Known.RoutingClasses(graph)
	if err != nil {
		return nil, err
	}
	facts := graph.Facts(w.outputs...)
	cmd := &jobs.Submit{
		ID: jobs.ID{User: user, Prompt: req.PromptID}, ClientID: req.ClientID, BodyHash: hash, Body: packed,
		Inputs: inputs, Classes: graph.Classes(), WorkflowID: comfy.WorkflowID(req.ExtraData), Title: defaultTitle(req, graph.Classes()),
		Priority: jobs.Normal, Front: req.Front, MaxWaiting: p.cfg.MaxWaiting(),
		Models: needed, Form: graph.Form(),
		Recipe: jobs.Recipe{Seed: facts.Seed(), Model: facts.Model, Steps: facts.Steps, Words: facts.Prompt},
	}
	if facts.PromptAsTyped() {
		cmd.Recipe.Words = "" // a row cannot say that they are not the result
	}
	cmd.Recipe.Prints = p.cfg.Known.Prints(cmd.Models)
	cmd.Recipe.Provenance.Fingerprint = fingerprint(graph, w.outputs, cmd)
	p.assignShot(ctx, user, req, cmd)
	slices.Sort(cmd.Classes)
	cmd.Classes = slices.Compact(cmd.Classes)
	cmd.Classes = slices.DeleteFunc(cmd.Classes, p.cfg.Known.Replaced)
	for _, name := range cmd.Classes {
		if class, ok := info.Class(name); ok && class.APINode {
			cmd.APINodes = true
		}
	}
	cmd.PaidOnly = cmd.APINodes && len(cmd.Models) == 0 && needsNoGPU(graph.Classes(), info)
	cmd.Classes = slices.Sorted(slices.Values(append(cmd.Classes, routing...)))
	if user == p.cfg.PriorityUser {
		cmd.Priority = jobs.Instructor
	}
	return cmd, nil
}

// needs are the models that a job loads. What its user has brought, or saved at one machine, is
// theirs, whatever others call by that name. A model among the user's results is an input instead.
func (p *Queue) needs(user cluster.User, graph *workflow.Graph) ([]string, error) {
	out := slices.DeleteFunc(graph.Models(), func(name string) bool { return p.cfg.Known.IsResult(user, name) })
	info, saved := p.cfg.Known.Info(), p.cfg.Known.Doc().Saved[string(user)]
	for i, name := range out {
		if p.cfg.Known.Owns(user, name) {
			out[i] = inventory.SavedBy(string(user), name)
		}
	}
	for _, name := range graph.Embeddings() {
		if p.cfg.Known.Owns(user, name) {
			out = append(out, inventory.SavedBy(string(user), name))
		}
	}
	for _, n := range graph.Nodes {
		for _, in := range n.Inputs {
			name, ok := n.Text(in.Name)
			if name = workflow.SlashedName(name); !ok || !slices.Contains(inventory.ForInput(saved, n.ClassType, in.Name), name) || p.cfg.Known.IsResult(user, name) {
				continue
			}
			if class, _ := info.Class(n.ClassType); !capabilities.Offers(class, in.Name, name) {
				out = append(slices.DeleteFunc(out, func(m string) bool { return m == name }), inventory.SavedBy(string(user), name))
			}
		}
	}
	if err := p.cfg.Known.CheckFolders(graph, out); err != nil {
		return nil, err
	}
	out = p.cfg.Known.WithFolders(graph, out)
	slices.Sort(out)
	return slices.Compact(out), nil
}

// Secrets returns the tokens that came with a job, for its worker.
func (p *Queue) Secrets(_ context.Context, id jobs.ID) (map[string]string, bool) {
	p.secrets.mu.Lock()
	defer p.secrets.mu.Unlock()
	s, ok := p.secrets.jobs[id]
	if !ok || p.cfg.Now().After(s.until) {
		return nil, false
	}
	return s.tokens, true
}

// keepOnlyNeeded forgets the tokens of a submit that was refused, or repeated
// after its job had ended. An error that leaves open whether the job was
// committed keeps them.
func (p *Queue) keepOnlyNeeded(id jobs.ID, err error) {
	switch cluster.CodeOf(err) {
	case "", cluster.Invalid, cluster.Conflict, cluster.TooLarge, cluster.Quota:
	default:
		return
	}
	needed := false
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		j, ok := t.Job(id)
		needed = ok && !j.State.Ended()
	})
	if !needed {
		p.secrets.drop(id)
	}
}

// release lets a user's held jobs go with the tokens that just came.
func (p *Queue) release(u cluster.User, tokens map[string]string) {
	var held []jobs.ID
	p.cfg.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range t.Open(u) {
			if j.State == jobs.Held {
				held = append(held, j.ID)
			}
		}
	})
	if len(held) == 0 {
		return
	}
	for _, id := range held {
		p.secrets.put(id, tokens)
	}
	if _, err := web.Commit(context.Background(), p.cfg.Propose, &jobs.Release{User: u, Secrets: p.cfg.Node}); err != nil {
		p.cfg.Logger.Warn("could not resume jobs that were waiting for a Comfy.org sign-in", "user", u, "err", err)
	}
}
