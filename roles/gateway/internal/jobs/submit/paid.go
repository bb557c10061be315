package submit

import (
	"cmp"
	"encoding/base64"
	"encoding/json"
	"maps"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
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
	*system.System
	limits Limits

	mu    sync.Mutex
	users map[cluster.User]credentials
}

type credentials struct {
	secret
	account string // Limits.AccountVersion when they arrived
}

// set replaces a user's credentials. A job without any means that the user has signed out of Comfy.org.
func (c *credentialCache) set(u cluster.User, tokens map[string]string) {
	tokens = maps.Clone(tokens)
	maps.DeleteFunc(tokens, func(_, token string) bool { return len(token) > maxTokenBytes })
	now, account := c.Now(), c.limits.AccountVersion(u)
	c.mu.Lock()
	defer c.mu.Unlock()
	maps.DeleteFunc(c.users, func(owner cluster.User, held credentials) bool { return owner == u || now.After(held.until) })
	if len(tokens) > 0 {
		c.users[u] = credentials{secret{tokens, now.Add(keepSecrets)}, account}
	}
}

// get returns those of a user's credentials that can still be used.
func (c *credentialCache) get(u cluster.User) map[string]string {
	now, account := c.Now(), c.limits.AccountVersion(u)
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

// ErrPaidNodes refuses a job that would run while nobody is signed in to Comfy.org.
var ErrPaidNodes = cluster.Errorf(cluster.Invalid, "This workflow uses paid API nodes, which need your Comfy.org sign-in and can't run overnight. Run it from ComfyUI instead.")

// Authorise refuses a prompt whose paid nodes need credentials that the caller can't use. If the
// caller uses the user's latest credentials, it adds them to the prompt.
func (s *Service) Authorise(r Request) error {
	rule := r.Caller.rules().paid
	if rule != rememberedCredentials && rule != ownerOnly {
		return nil
	}
	name := s.PaidNode(r.Prompt)
	if name == "" {
		return nil
	}
	if rule == ownerOnly {
		return cluster.Errorf(cluster.Conflict, "This job uses the paid %s node, which is charged to its owner's Comfy.org account. Ask %s to run it again from the Film page or ComfyUI.", name, r.User)
	}
	r.Prompt.Secrets = s.credentials.get(r.User)
	if len(r.Prompt.Secrets) == 0 {
		return cluster.Errorf(cluster.Conflict,
			"The paid %s node needs your Comfy.org sign-in or API key, and the workshop doesn't have a current one. Open the workflow in ComfyUI, sign in to Comfy.org and run it there.", name)
	}
	return nil
}

// mediaTypes are the outputs that a built-in node can have without loading or running a model.
var mediaTypes = []string{"IMAGE", "MASK", "VIDEO", "AUDIO", "SVG", "STRING", "INT", "FLOAT", "BOOLEAN", "COMBO", "*", "COMFY_MATCHTYPE_V3"}

// NeedsNoGPU reports whether all classes are ComfyUI's own API nodes, or built-in nodes that only
// handle media and plain values. A node pack never qualifies: it may load a model without naming one.
func NeedsNoGPU(classes []string, info *workflow.ObjectInfo) bool {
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

// PaidNode returns the name of a paid API node that a request would run, or "".
func (s *Service) PaidNode(req *comfy.PromptRequest) string {
	graph, err := workflow.ParseGraph(req.Prompt)
	if err != nil {
		return "" // queueing it reports the error
	}
	info, used := s.Known.Info(), graph.Usage(req.PartialExecutionTargets...).Nodes
	for _, n := range graph.Nodes {
		if class, ok := info.Class(n.ClassType); ok && class.APINode && used[n.ID] {
			return cluster.Clip(cmp.Or(class.DisplayName, class.Name), 100)
		}
	}
	return ""
}
