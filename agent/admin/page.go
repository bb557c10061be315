package admin

import (
	"maps"
	"net/http"
	"net/url"

	"github.com/ahelme/comfyume/agent/roster"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/ui"
)

// Room is what the dashboard asks for as the command line does: taking
// over where nobody leads, and who is in the workshop.
func (a *API) Room() ui.Room {
	people := roster.Config{Door: a.Door, Instructor: cluster.User(a.cfg.AdminUsername), Prefix: a.cfg.UserPrefix, Generated: a.generated}
	if c := a.node.Core; c != nil {
		people.Tables, people.Propose = c.Machine, c.Propose
	}
	room := roster.New(people)
	maps.Copy(room, ui.Room{
		"GET /api/node/only-copies": a.onlyCopies,
		"POST /api/password":        a.changeInstructorPassword,
		"GET /api/takeover": func(w http.ResponseWriter, r *http.Request) {
			a.forecast(w, with(r, "verb", a.takeover()))
		},
		"POST /api/takeover": func(w http.ResponseWriter, r *http.Request) {
			if _, err := a.core(); err != nil {
				site.Refuse(w, err)
				return
			}
			a.take(w, with(r, "verb", a.takeover()))
		},
	})
	return room
}

// takeover is the verb that fits this node: a stand-by is promoted, a voter recovers.
func (a *API) takeover() string {
	if a.node.Core != nil {
		for _, s := range a.node.Core.Raft.Status().Servers {
			if s.Node == a.node.Self.ID && s.Voter {
				return "recover"
			}
		}
	}
	return "promote"
}

// with is a request with one word of its query, and no other.
func with(r *http.Request, key, value string) *http.Request {
	r = r.Clone(r.Context())
	r.URL.RawQuery = url.Values{key: {value}}.Encode()
	return r
}
