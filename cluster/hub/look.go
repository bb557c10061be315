package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

var (
	// onHub is ORIGIN/ORG/REPO/resolve/REVISION/PATH, which mirrors of Hugging Face have too.
	onHub  = regexp.MustCompile(`^(https?://[^/]+)/([\w.-]+/[\w.-]+)/resolve/[^/]+/(.+)$`)
	commit = regexp.MustCompile(`^[0-9a-f]{40}$`)
)

// Lasts reports whether a link is one of a hub that keeps every version of a file.
func Lasts(link string) bool { return onHub.MatchString(link) }

// Look asks for one byte of a file, and so learns its size; a hub also tells digest, commit and licence
// (the headers are those that huggingface_hub's file_download.py reads). With an error there may still be
// a licence: a gated model's page is public.
func (c *Client) Look(ctx context.Context, l Link) (f catalogue.Facts, err error) {
	ctx, cancel := context.WithTimeout(ctx, 15*time.Second)
	defer cancel()
	parts := onHub.FindStringSubmatch(l.URL)
	r, err := c.get(ctx, l, "bytes=0-0", func(r *http.Response) {
		at := r.Header.Get("X-Repo-Commit") // the storage behind a hub has none, and ETags that are no SHA-256
		sum := cluster.Ref(strings.Trim(cmp.Or(r.Header.Get("X-Linked-Etag"), r.Header.Get("ETag")), `"`))
		if parts != nil && f.SHA256 == "" && commit.MatchString(at) && sum.Valid() {
			f.SHA256, f.Witness, f.Pinned = sum, catalogue.ByHub, fmt.Sprintf("%s/%s/resolve/%s/%s", parts[1], parts[2], at, parts[3])
		}
	})
	if err == nil {
		f.Size, err = sizeOf(r)
		_ = r.Body.Close()
	}
	if err != nil {
		f = catalogue.Facts{}
	}
	if parts != nil {
		l.URL = parts[1] + "/api/models/" + parts[2]
		f.Licence = c.licence(ctx, l)
		f.Licence.Link = parts[1] + "/" + parts[2]
	}
	return f, err
}

// licence is empty if the hub does not say.
func (c *Client) licence(ctx context.Context, api Link) (l catalogue.Licence) {
	r, err := c.get(ctx, api, "", func(*http.Response) {})
	if err != nil {
		return l
	}
	defer r.Body.Close()
	var said struct {
		Gated any // false, "auto" or "manual"
		Card  struct {
			Kind    string `json:"license"`
			Name    string `json:"license_name"` // where the kind is "other"
			NotInEU bool   `json:"extra_gated_eu_disallowed"`
		} `json:"cardData"`
	}
	_ = json.NewDecoder(io.LimitReader(r.Body, 4<<20)).Decode(&said) // a field of another type leaves the others
	_, l.Gated = said.Gated.(string)
	l.Name, l.NotInEU = cluster.Plain(cmp.Or(said.Card.Name, said.Card.Kind), 100), said.Card.NotInEU
	return l
}
