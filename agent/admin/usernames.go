package admin

import (
	"net/http"
	"strings"

	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Username returns the existing username that typed means, ignoring letter case.
func (a *API) Username(typed cluster.User) cluster.User {
	if c := a.node.Core; c != nil && typed != "" {
		c.Machine.People(func(t *people.Table) { typed = signin.Username(t, cluster.User(a.cfg.AdminUsername), typed) })
	}
	return typed
}

// anyCase corrects the case of the username in a request's path or user parameter, and names its actor.
func (a *API) anyCase(next http.HandlerFunc) http.HandlerFunc {
	return func(w http.ResponseWriter, r *http.Request) {
		if name := r.PathValue("name"); name != "" && strings.HasPrefix(r.URL.Path, "/api/users/") {
			r.SetPathValue("name", string(a.Username(cluster.User(name))))
		}
		if query := r.URL.Query(); query.Get("user") != "" {
			query.Set("user", string(a.Username(cluster.User(query.Get("user")))))
			r = r.Clone(r.Context())
			r.URL.RawQuery = query.Encode()
		}
		next(w, r.WithContext(cluster.ActedBy(r.Context(), site.Actor(r))))
	}
}

// generated lists the accounts whose first passwords this machine generated.
func (a *API) generated() (names []cluster.User) {
	if a.Accounts != nil {
		for u := range a.Accounts.Passwords() {
			names = append(names, u)
		}
	}
	return names
}
