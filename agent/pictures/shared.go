package pictures

import (
	"net/http"
	"net/url"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/shared"
)

// sharedMedia serves a file of a take that is shared with staff.
func (p *Pictures) sharedMedia(w http.ResponseWriter, r *http.Request) error {
	query := url.Values{}
	if variant := shared.VariantOf(r.URL.Query().Has); variant != shared.Original {
		query.Set(string(variant), "1")
	}
	return p.showShared(w, r, query)
}

// sharedMarkers serves that take's comments as markers.
func (p *Pictures) sharedMarkers(w http.ResponseWriter, r *http.Request) error {
	return p.showShared(w, r, url.Values{"format": {r.URL.Query().Get("format")}})
}

// showShared passes on only the share and query, so that a ticket opens nothing but media.
func (p *Pictures) showShared(w http.ResponseWriter, r *http.Request, query url.Values) error {
	if cluster.Actor(r.Context()) == "" {
		return cluster.Errorf(cluster.Unauthorized, "Sign in first.")
	}
	query.Set("share", r.URL.Query().Get("share"))
	r = r.Clone(r.Context())
	r.URL.RawQuery = query.Encode()
	return p.show(w, r)
}
