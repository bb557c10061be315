package admin

import (
	"context"
	"encoding/json"
	"io"
	"net/http"
	"slices"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/importv1"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

// What the site answers while the predecessor's files come in.

func (a *API) v1(ctx context.Context) (*importv1.Import, error) {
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
	return &importv1.Import{Machine: c.Machine, Blobs: a.node.Store(), Propose: c.Propose.As(cluster.Actor(ctx)), Template: gw.Documents().Template, Mark: "v1", Instructor: cluster.User(a.cfg.AdminUsername)}, nil
}

// v1FileRequest describes the parameters that importv1.ReadFile reads.
type v1FileRequest struct {
	User   cluster.User `query:"user"`
	Area   string       `query:"area"`
	Path   string       `query:"path"`
	SHA256 string       `query:"sha256"`
	Size   int64        `query:"size"`
	Made   int64        `query:"made"`
	Body   io.Reader    `body:"application/octet-stream"`
}

// v1File answers where a file would go (GET), or takes it (POST, with its bytes).
func (a *API) v1File(w http.ResponseWriter, r *http.Request) error {
	im, err := a.v1(r.Context())
	var f importv1.File
	if err == nil {
		f, err = importv1.ReadFile(r.URL.Query())
	}
	if err == nil && r.Method == http.MethodPost && f.User == config.OwnName(im.Instructor) {
		_, err = a.Own(r.Context())
	}
	var out importv1.Place
	switch {
	case err != nil:
	case r.Method == http.MethodPost:
		out, err = im.Take(r.Context(), f, r.Body)
	default:
		out, err = im.Look(f)
	}
	if err == nil {
		site.Answer(w, http.StatusOK, out)
	}
	return err
}

type v1SettingsRequest struct {
	User cluster.User  `query:"user"`
	Dry  bool          `query:"dry"`
	Body io.ReadCloser `body:"application/json"`
}

// v1Settings takes comfy.settings.json of a person: the keys that they have not
// set here. With dry=true it only says which.
func (a *API) v1Settings(ctx context.Context, in v1SettingsRequest) (importv1.Kept, error) {
	im, err := a.v1(ctx)
	if err != nil {
		return importv1.Kept{}, err
	}
	return im.Settings(ctx, in.User, http.MaxBytesReader(nil, in.Body, importv1.MaxSettings), in.Dry)
}

type v1DoneRequest struct {
	Files int   `json:"files"`
	Bytes int64 `json:"bytes"`
}

// v1Done enters into the audit what an import brought.
func (a *API) v1Done(ctx context.Context, in v1DoneRequest) error {
	return a.propose(ctx, state.Imported(in.Files, in.Bytes))
}

type v1RecordRequest struct {
	Items []string `json:"items"` // each is KIND/NAME, such as account/user001
}

func (a *API) v1Record(ctx context.Context, in v1RecordRequest) error {
	return a.propose(ctx, &state.RecordImport{Items: in.Items})
}

func readV1Accounts(w http.ResponseWriter, r *http.Request) (in importv1.Begin, _ error) {
	if json.NewDecoder(http.MaxBytesReader(w, r.Body, importv1.MaxBegin)).Decode(&in) != nil {
		return in, cluster.Errorf(cluster.Invalid, "the account list is invalid or larger than %d MB", importv1.MaxBegin>>20)
	}
	return in, nil
}

// v1Begin makes the predecessor's accounts and says who there is.
func (a *API) v1Begin(ctx context.Context, in importv1.Begin) (out importv1.Ready, _ error) {
	im, err := a.v1(ctx)
	if err == nil {
		out.Accounts, err = im.Accounts(ctx, in)
	}
	if err == nil {
		out.Room, err = a.node.Blobs.Left()
	}
	if err != nil {
		return out, err
	}
	out.CanRecord = im.Machine.Agreed(ctx, state.RecordImport{}.Kind()) == nil
	settings := im.Machine.Settings()
	out.Instructor, out.QueueMode, out.Imported = config.OwnName(im.Instructor), settings.Mode, settings.Imported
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
	return out, nil
}
