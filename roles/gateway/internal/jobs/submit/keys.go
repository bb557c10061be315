package submit

import (
	"context"
	"fmt"
	"net/http"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// A page's Comfy.org key is stored only in its browser. The page first sends a request without it. If the job
// has a paid node, the request is refused with typeKeyRequired, and the page sends it again with keyHeader.
const (
	keyHeader       = "Comfyume-Key"
	typeKeyRequired = "comfy_key_required"
	maxKeyBytes     = 512
)

// requestKey is the context key of a request's Comfy.org key, which is "" for a page that hasn't sent one yet.
type requestKey struct{}

// keepsOwnKey is the context key that marks a request from a browser, or from a program that sends keyHeader.
type keepsOwnKey struct{}

// reliesOnMemory reports whether a request fills and reads the credentialCache.
func reliesOnMemory(ctx context.Context) bool { return ctx.Value(keepsOwnKey{}) == nil }

// AttachKey makes a request's Comfy.org key available to the jobs that it submits.
func AttachKey(c *web.Call) {
	key, fromPage := c.Request.Header.Peek(keyHeader), len(c.Request.Header.Peek("Comfyume-User")) > 0
	if c.IsPost() && len(key) <= maxKeyBytes && (fromPage || len(key) > 0) {
		c.Life = context.WithValue(c.Life, requestKey{}, string(key))
	}
	if c.IsPost() && (fromPage || len(key) > 0 || !c.ID.ByToken() && len(c.Request.Header.Peek("Origin")) > 0) {
		c.Life = context.WithValue(c.Life, keepsOwnKey{}, true)
	}
}

func keyTokens(key string) map[string]string { return map[string]string{"api_key_comfy_org": key} }

// Authorise refuses a prompt whose paid nodes would run without the caller's credentials. It adds the request's
// key, or a program's remembered credentials, to a prompt that needs them.
func (s *Service) Authorise(ctx context.Context, r Request) error {
	key, sendsKeys := ctx.Value(requestKey{}).(string)
	rule := r.Caller.rules().paid
	needsKey := len(r.Prompt.Secrets) == 0 && (rule == requiredKey || rule == ownCredentials && sendsKeys)
	if !needsKey && rule != ownerOnly {
		return nil
	}
	var remembered map[string]string
	if rule == requiredKey && reliesOnMemory(ctx) {
		remembered = s.credentials.get(r.User)
	}
	switch name := s.PaidNode(r.Prompt); {
	case name == "":
	case rule == ownerOnly:
		return cluster.Errorf(cluster.Conflict, "This job uses the paid %s node, which is charged to its owner's Comfy.org account. Ask %s to run it again from the Film page or ComfyUI.", name, r.User)
	case len(remembered) > 0:
		r.Prompt.Secrets = remembered
	case key == "":
		return keyRequired(fmt.Sprintf("The paid %s node needs your Comfy.org API key.", name))
	default:
		r.Prompt.Secrets = keyTokens(key)
	}
	return nil
}

func keyRequired(message string) error {
	return comfy.NewPromptError(typeKeyRequired, message, "").WithStatus(http.StatusConflict)
}

// Resume is POST /workshop/queue/resume. It gives the request's key to the user's jobs that are held for lack of one.
func (s *Service) Resume(c *web.Call) {
	key, _ := c.Value(requestKey{}).(string)
	if key == "" {
		c.Fail(keyRequired("Your held jobs need your Comfy.org API key."))
		return
	}
	s.resumeHeld(c.User, keyTokens(key))
	c.JSON([]byte("{}"))
}
