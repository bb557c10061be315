package admin

import (
	"encoding/json"
	"net/http"
	"slices"

	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

// What the site answers while the predecessor's files come in.

func (a *API) v1(r *http.Request) (*importv1.Import, error) {
	c, err := a.core()
	if err != nil {
		return nil, err
	}
	gw := a.Gateway()
	if gw == nil {
		return nil, cluster.Errorf(cluster.Forbidden, "this machine does not store files; run this command on a server with the gateway role (%s)", cure.SeeNodes.Say())
	}
	if a.Accounts.Prepared() != nil {
		return nil, cluster.Errorf(cluster.Unavailable, "accounts are still being set up; try again in a moment")
	}
	return &importv1.Import{Machine: c.Machine, Blobs: a.node.Store(), Propose: c.Propose.As(site.Actor(r)), Template: gw.Documents().Template, Mark: "v1", Instructor: cluster.User(a.cfg.AdminUsername)}, nil
}

// v1File answers where a file would go (GET), or takes it (POST, with its bytes).
func (a *API) v1File(w http.ResponseWriter, r *http.Request) {
	im, err := a.v1(r)
	var f importv1.File
	if err == nil {
		f, err = importv1.ReadFile(r.URL.Query())
	}
	var out importv1.Place
	switch {
	case err != nil:
	case r.Method == http.MethodPost:
		out, err = im.Take(r.Context(), f, r.Body)
	default:
		out, err = im.Look(f)
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, out)
}

// v1Settings takes comfy.settings.json of a person: the keys that they have not
// set here. With dry=true it only says which.
func (a *API) v1Settings(w http.ResponseWriter, r *http.Request) {
	im, err := a.v1(r)
	var out importv1.Kept
	if err == nil {
		out, err = im.Settings(r.Context(), cluster.User(r.URL.Query().Get("user")), http.MaxBytesReader(w, r.Body, importv1.MaxSettings), r.URL.Query().Get("dry") == "true")
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, out)
}

// v1Done enters into the audit what an import brought.
func (a *API) v1Done(w http.ResponseWriter, r *http.Request) {
	var in struct {
		Files int   `json:"files"`
		Bytes int64 `json:"bytes"`
	}
	err := site.Decode(w, r, &in)
	if err == nil {
		err = a.propose(r, state.Imported(in.Files, in.Bytes))
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	site.Answer(w, http.StatusOK, struct{}{})
}

// v1Begin makes the predecessor's accounts and says who there is.
func (a *API) v1Begin(w http.ResponseWriter, r *http.Request) {
	im, err := a.v1(r)
	var in importv1.Begin
	if err == nil && json.NewDecoder(http.MaxBytesReader(w, r.Body, importv1.MaxBegin)).Decode(&in) != nil {
		err = cluster.Errorf(cluster.Invalid, "the account list is invalid or larger than %d MB", importv1.MaxBegin>>20)
	}
	out := importv1.Ready{Accounts: []importv1.Account{}}
	if err == nil {
		out.Accounts, err = im.Accounts(r.Context(), in)
	}
	if err == nil {
		out.Room, err = a.node.Blobs.Left()
	}
	if err != nil {
		site.Refuse(w, err)
		return
	}
	a.node.Core.Machine.People(func(t *people.Table) {
		for _, p := range t.People() {
			out.People = append(out.People, p.Name)
		}
	})
	for _, acc := range out.Accounts {
		if acc.State == importv1.Made && !slices.Contains(out.People, acc.Name) {
			out.People = append(out.People, acc.Name)
		}
	}
	site.Answer(w, http.StatusOK, out)
}
