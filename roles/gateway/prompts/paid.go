package prompts

import (
	"cmp"
	"context"
	"encoding/base64"
	"encoding/json"
	"errors"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const (
	// minTokenLife is how long a sign-in must remain valid for a job to be queued with it.
	minTokenLife = 5 * time.Minute
	// maxTokenBytes bounds a remembered token. Real ones have about a thousand bytes.
	maxTokenBytes = 16 << 10
)

// credentialCache holds the Comfy.org credentials of each user's latest job, in memory only, so
// that the user can repeat a job from the Film page.
type credentialCache struct {
	now     func() time.Time
	account func(cluster.User) string

	mu    sync.Mutex
	users map[cluster.User]credentials
}

type credentials struct {
	secret
	account string // Config.Account when they arrived
}

// set replaces a user's credentials. A job without any means that the user has signed out of Comfy.org.
func (c *credentialCache) set(u cluster.User, tokens map[string]string) {
	tokens = maps.Clone(tokens)
	maps.DeleteFunc(tokens, func(_, token string) bool { return len(token) > maxTokenBytes })
	now, account := c.now(), c.account(u)
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.users, func(owner cluster.User, held credentials) bool { return owner == u || now.After(held.until) })
	if len(tokens) > 0 {
		c.users[u] = credentials{secret{tokens, now.Add(keepSecrets)}, account}
	}
}

// get returns those of a user's credentials that can still be used.
func (c *credentialCache) get(u cluster.User) map[string]string {
	now, account := c.now(), c.account(u)
	c.mu.Lock()
	defer c.mu.Unlock()
	held := c.users[u]
	if held.account != account || now.After(held.until) {
		delete(c.users, u)
		return nil
	}
	tokens := maps.Clone(held.tokens)
	maps.DeleteFunc(tokens, func(_, token string) bool { return expiresBefore(token, now.Add(minTokenLife)) })
	return tokens
}

// forget drops credentials that Comfy.org has rejected, and keeps any that have replaced them.
func (c *credentialCache) forget(u cluster.User, rejected map[string]string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.users[u].tokens, func(name, token string) bool { return rejected[name] == token })
}

// expiresBefore reports whether token is a JSON Web Token that expires before a time. Comfy.org's
// sign-ins are such tokens; its API keys state no expiry.
func expiresBefore(token string, limit time.Time) bool {
	parts := strings.Split(token, ".")
	if len(parts) != 3 {
		return false
	}
	var claims struct {
		Expires float64 `json:"exp"`
	}
	payload, err := base64.RawURLEncoding.DecodeString(parts[1])
	return err == nil && json.Unmarshal(payload, &claims) == nil && claims.Expires > 0 && claims.Expires < float64(limit.Unix())
}

// SubmitOwn is Submit for a request that the signed-in user sent. It remembers the request's
// credentials for Repeat. Submit does not, because an instructor can call it in a user's name.
func (p *Queue) SubmitOwn(c *web.Call, body []byte) (comfy.PromptResponse, error) {
	req, err := comfy.ParsePromptRequest(body)
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	from := ownRequest
	if comfy.Workflow(req.ExtraData) != nil {
		from = pageRequest
	}
	resp, err := p.submit(c, c.User, req, from, jobs.Provenance{})
	if err == nil {
		p.credentials.set(c.User, req.Secrets)
	}
	return resp, err
}

// Repeat is Submit for a job that its own user repeats. The body was rebuilt from history, which
// has no credentials, so a workflow with a paid node gets the user's latest ones or is refused.
func (p *Queue) Repeat(ctx context.Context, user cluster.User, body []byte) (comfy.PromptResponse, error) {
	return p.Retry(ctx, user, body, jobs.Provenance{})
}

// Retry is Repeat for a job that replaces a failed one, and keeps its batch, template and source take.
func (p *Queue) Retry(ctx context.Context, user cluster.User, body []byte, origin jobs.Provenance) (comfy.PromptResponse, error) {
	req, err := comfy.ParsePromptRequest(body)
	if err != nil {
		return comfy.PromptResponse{}, err
	}
	if err := p.addCredentials(user, req); err != nil {
		return comfy.PromptResponse{}, err
	}
	return p.submit(ctx, user, req, ownRequest, origin)
}

// addCredentials gives a request with a paid node the user's latest credentials, or refuses it.
func (p *Queue) addCredentials(user cluster.User, req *comfy.PromptRequest) error {
	if name := p.PaidNode(req); name != "" {
		if req.Secrets = p.credentials.get(user); len(req.Secrets) == 0 {
			return cluster.Errorf(cluster.Conflict,
				"The paid %s node needs your Comfy.org sign-in or API key, and the workshop doesn't have a current one. Open the workflow in ComfyUI, sign in to Comfy.org and run it there.", name)
		}
	}
	return nil
}

// mediaTypes are the outputs that a built-in node can have without loading or running a model.
var mediaTypes = []string{"IMAGE", "MASK", "VIDEO", "AUDIO", "SVG", "STRING", "INT", "FLOAT", "BOOLEAN", "COMBO", "*", "COMFY_MATCHTYPE_V3"}

// needsNoGPU reports whether all classes are ComfyUI's own API nodes, or built-in nodes that only
// handle media and plain values. A node pack never qualifies: it may load a model without naming one.
func needsNoGPU(classes []string, info *workflow.ObjectInfo) bool {
	other := func(output json.RawMessage) bool {
		var name string
		return json.Unmarshal(output, &name) != nil || !slices.Contains(mediaTypes, name)
	}
	for _, name := range classes {
		class, known := info.Class(name)
		if !known {
			return false
		}
		module, _, _ := strings.Cut(class.PythonModule, ".")
		builtIn := module == "nodes" || module == "comfy_extras"
		if module != "comfy_api_nodes" && (!builtIn || slices.ContainsFunc(class.Outputs, other)) {
			return false
		}
	}
	return true
}

// checkQuota refuses a user who may not queue more now. The GPU time limit doesn't apply to a job that
// only calls a paid service while a worker for such jobs is online.
func (p *Queue) checkQuota(user cluster.User, paidOnly bool) error {
	if p.cfg.Quota == nil {
		return nil
	}
	err := p.cfg.Quota(user)
	var refusal *comfy.PromptError
	if !paidOnly || !errors.As(err, &refusal) || refusal.Detail.Type != TypeTooMuchGPU {
		return err
	}
	if p.paidWorkerOnline() {
		return nil
	}
	explained := *refusal
	explained.Detail.Details = "This job would hold a GPU while it waits for the paid service, because no worker for paid services is online. " + refusal.Detail.Details
	return &explained
}

func (p *Queue) paidWorkerOnline() bool { return p.cfg.PaidWorker != nil && p.cfg.PaidWorker() }

// PaidOutlook is Outlook for a graph that has a paid node.
func (p *Queue) PaidOutlook(user cluster.User, graph *workflow.Graph) Outlook {
	if p.paidWorkerOnline() && needsNoGPU(graph.Classes(), p.cfg.Known.Info()) {
		return Outlook{PaidWorker: true, Held: p.held(user)}
	}
	return p.Outlook(user)
}

// hasPaidTurn reports whether a waiting job only calls a paid service and has a worker to wait for.
// It then starts even if every GPU is offline or stopped.
func hasPaidTurn(j *jobs.Job, turn jobs.Turn) bool { return j.PaidOnly && turn.Worker != "" }

// onlyPaidTurns reports whether a user has waiting jobs, and hasPaidTurn holds for all of them.
func (p *Queue) onlyPaidTurns(u cluster.User) bool {
	var open []jobs.Job
	p.cfg.Tables.Jobs(func(t *jobs.Table) { open = t.Open(u) })
	open = slices.DeleteFunc(open, func(j jobs.Job) bool { return j.State != jobs.Pending })
	if len(open) == 0 || !open[0].PaidOnly || p.cfg.Turns == nil {
		return false
	}
	turns := p.cfg.Turns(u)
	return !slices.ContainsFunc(open, func(j jobs.Job) bool { return !hasPaidTurn(&j, turns[j.ID]) })
}

// PaidNode returns the name of a paid API node that a request would run, or "".
func (p *Queue) PaidNode(req *comfy.PromptRequest) string {
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return "" // queueing it reports the error
	}
	info, used := p.cfg.Known.Info(), graph.Usage(req.PartialExecutionTargets...).Nodes
	for _, n := range graph.Nodes {
		if class, ok := info.Class(n.ClassType); ok && class.APINode && used[n.ID] {
			return cluster.Clip(cmp.Or(class.DisplayName, class.Name), 100)
		}
	}
	return ""
}
