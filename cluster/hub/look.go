package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"fmt"
	"io"
	"math"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

var (
	// onHub is ORIGIN/ORG/REPO/resolve/REVISION/PATH, which mirrors of Hugging Face have too.
	onHub     = regexp.MustCompile(`^(https?://[^/]+)/([\w.-]+/[\w.-]+)/resolve/[^/]+/(.+)$`)
	onCivitai = regexp.MustCompile(`^(https?://[^/]+)/api/download/models/(\d+)(\?|$)`)
	commit    = regexp.MustCompile(`^[0-9a-f]{40}$`)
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
	note := func(r *http.Response) {
		at := r.Header.Get("X-Repo-Commit") // the storage behind a hub has none, and ETags that are no SHA-256
		sum := cluster.Ref(strings.Trim(cmp.Or(r.Header.Get("X-Linked-Etag"), r.Header.Get("ETag")), `"`))
		if parts != nil && f.SHA256 == "" && commit.MatchString(at) && sum.Valid() {
			f.SHA256, f.Witness, f.Pinned = sum, catalogue.ByHub, fmt.Sprintf("%s/%s/resolve/%s/%s", parts[1], parts[2], at, parts[3])
		}
	}
	r, err := c.ask(ctx, http.MethodGet, l, "bytes=0-0", note)
	if err == nil {
		f.Size, err = sizeOf(r)
		_ = r.Body.Close()
	}
	switch {
	case err != nil:
		f = catalogue.Facts{}
	case parts == nil:
		if f.SHA256 = c.civitai(ctx, l, f.Size); f.SHA256 != "" {
			f.Witness = catalogue.ByHub
		}
	case f.SHA256 == "": // some mirrors tell only who asks as the hub's own client does
		if head, err := c.ask(ctx, http.MethodHead, l, "", note); err == nil {
			_ = head.Body.Close()
		}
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
	var said struct {
		Gated any // false, "auto" or "manual"
		Card  struct {
			Kind    string `json:"license"`
			Name    string `json:"license_name"` // where the kind is "other"
			NotInEU bool   `json:"extra_gated_eu_disallowed"`
		} `json:"cardData"`
	}
	c.read(ctx, api, &said)
	_, l.Gated = said.Gated.(string)
	l.Name, l.NotInEU = cluster.Plain(cmp.Or(said.Card.Name, said.Card.Kind), 100), said.Card.NotInEU
	return l
}

// civitai is the digest of the one file of that size in a version of a model, "" if there is not exactly one or
// the link is not Civitai's. The shape is that of its REST API's reference.
func (c *Client) civitai(ctx context.Context, l Link, size int64) cluster.Ref {
	parts := onCivitai.FindStringSubmatch(l.URL)
	if parts == nil {
		return ""
	}
	var said struct {
		Files []struct {
			SizeKB float64
			Hashes struct{ SHA256 string }
		}
	}
	l.URL = parts[1] + "/api/v1/model-versions/" + parts[2]
	c.read(ctx, l, &said)
	var sums []cluster.Ref
	for _, f := range said.Files {
		if math.Abs(f.SizeKB*1024-float64(size)) < 1 {
			sums = append(sums, cluster.Ref(strings.ToLower(f.Hashes.SHA256)))
		}
	}
	if len(sums) != 1 || !sums[0].Valid() {
		return ""
	}
	return sums[0]
}

// read fills in what an API says, as far as it says it: a field of another type leaves the others.
func (c *Client) read(ctx context.Context, api Link, said any) {
	if r, err := c.ask(ctx, http.MethodGet, api, "", func(*http.Response) {}); err == nil {
		_ = json.NewDecoder(io.LimitReader(r.Body, 4<<20)).Decode(said)
		_ = r.Body.Close()
	}
}
