package controltest

import (
	"crypto/sha256"
	"encoding/json"
	"fmt"
	"net/http"
	"slices"
	"strings"
	"time"
)

// serveDoor is the page behind a login URL: opening it approves.
func (c *Control) serveDoor(w http.ResponseWriter, r *http.Request) {
	if !c.Approve(r.URL.Path) {
		http.NotFound(w, r)
		return
	}
	_, _ = fmt.Fprintln(w, "The node is in.") // the browser may be gone
}

// serveToken is the OAuth grant: the client's secret against a token.
func (c *Control) serveToken(w http.ResponseWriter, r *http.Request) {
	if r.PostFormValue("grant_type") != "client_credentials" {
		answer(w, http.StatusBadRequest, map[string]string{"error": "unsupported_grant_type"})
		return
	}
	if r.PostFormValue("client_secret") != c.secret {
		answer(w, http.StatusUnauthorized, map[string]string{"message": "API token invalid"})
		return
	}
	token := "tskey-api-" + random()
	c.mu.Lock()
	c.tokens[token] = true
	c.mu.Unlock()
	answer(w, http.StatusOK, map[string]any{"access_token": token, "token_type": "Bearer", "expires_in": 3600, "scope": "auth_keys"})
}

// authorize refuses a request without an access token.
func (c *Control) authorize(w http.ResponseWriter, r *http.Request) bool {
	token, _ := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	c.mu.Lock()
	known := c.tokens[token]
	c.mu.Unlock()
	if !known {
		answer(w, http.StatusUnauthorized, map[string]string{"message": "API token invalid"})
	}
	return known
}

func keyID(key string) string { return fmt.Sprintf("k%.5xCNTRL", sha256.Sum256([]byte(key))) }

// deleteKey revokes a key by its ID.
func (c *Control) deleteKey(w http.ResponseWriter, r *http.Request) {
	if !c.authorize(w, r) {
		return
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	for key := range c.keys {
		if keyID(key) == r.PathValue("id") {
			delete(c.keys, key)
			return
		}
	}
	answer(w, http.StatusNotFound, map[string]string{"message": "not found"})
}

// Key returns the options of a key, unless it is unknown or revoked.
func (c *Control) Key(key string) (KeyOptions, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if k := c.keys[key]; k != nil {
		return k.KeyOptions, true
	}
	return KeyOptions{}, false
}

// serveKeys makes a key, as the API of Tailscale does.
func (c *Control) serveKeys(w http.ResponseWriter, r *http.Request) {
	if !c.authorize(w, r) {
		return
	}
	var req struct {
		Capabilities struct {
			Devices struct {
				Create struct {
					Reusable, Ephemeral, Preauthorized bool
					Tags                               []string
				}
			}
		}
		ExpirySeconds int64
	}
	if err := json.NewDecoder(http.MaxBytesReader(w, r.Body, maxRequest)).Decode(&req); err != nil {
		answer(w, http.StatusBadRequest, map[string]string{"message": err.Error()})
		return
	}
	create := req.Capabilities.Devices.Create
	if !c.clientMayAssign(create.Tags) {
		answer(w, http.StatusBadRequest, map[string]string{"message": fmt.Sprintf("requested tags %v are invalid or not permitted", create.Tags)})
		return
	}
	if len(create.Tags) == 0 || !create.Preauthorized || req.ExpirySeconds <= 0 {
		answer(w, http.StatusBadRequest, map[string]string{"message": "a key of an OAuth client needs tags, an expiry and preauthorized"})
		return
	}
	expires := time.Now().Add(time.Duration(req.ExpirySeconds) * time.Second).UTC().Round(time.Second)
	k := c.NewKey(KeyOptions{Reusable: create.Reusable, Ephemeral: create.Ephemeral, Expires: expires, Tags: create.Tags})
	answer(w, http.StatusOK, map[string]any{"id": keyID(k), "key": k, "created": time.Now().UTC(), "expires": expires})
}

// clientMayAssign is Tailscale's rule for OAuth clients: a key's tags must be exactly the client's
// tags, or each be owned by one of them. A subset of the client's tags is not enough.
func (c *Control) clientMayAssign(tags []string) bool {
	if slices.Equal(slices.Sorted(slices.Values(tags)), slices.Sorted(slices.Values(c.cfg.ClientTags))) {
		return true
	}
	isClientTag := func(owner string) bool { return slices.Contains(c.cfg.ClientTags, owner) }
	return !slices.ContainsFunc(tags, func(tag string) bool { return !slices.ContainsFunc(c.cfg.TagOwners[tag], isClientTag) })
}
