package submit

import (
	"encoding/base64"
	"encoding/json"
	"maps"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
)

const (
	// minTokenLife is how long a sign-in must remain valid for a job to be queued with it.
	minTokenLife = 5 * time.Minute
	// maxTokenBytes bounds a remembered token. Real ones have about a thousand bytes.
	maxTokenBytes = 16 << 10
)

// credentialCache holds the Comfy.org credentials of the latest job from each user's programs, in memory only, so
// that a program can repeat a paid job. Pages neither fill nor read it.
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
