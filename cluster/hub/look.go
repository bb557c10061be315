package hub

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"io"
	"mime"
	"net/http"
	"regexp"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

const (
	lookTimeout = 15 * time.Second
	maxAnswer   = 4 << 20 // bytes read from an API
)

// commit matches a full commit ID of any hash function, but no abbreviation.
var commit = regexp.MustCompile(`^[0-9a-f]{40,128}$`)

// Look learns a file's size; a hub also tells digest, commit and licence (the headers are those that
// huggingface_hub's file_download.py reads). With an error there may still be a licence: a gated model's
// page is public.
func (c *Client) Look(ctx context.Context, l Link) (f catalogue.Facts, err error) {
	ctx, cancel := context.WithTimeout(ctx, lookTimeout)
	defer cancel()
	if parts := civitaiDownload.FindStringSubmatch(l.URL); parts != nil {
		return c.lookOnCivitai(ctx, l, parts)
	}
	file, onHub := parseHubFile(l.URL)
	note := func(r *http.Response) {
		pinned := file
		pinned.revision = r.Header.Get("X-Repo-Commit") // the storage behind a hub has none, and ETags that are no SHA-256
		sum := cluster.Ref(strings.Trim(cmp.Or(r.Header.Get("X-Linked-Etag"), r.Header.Get("ETag")), `"`))
		if onHub && f.SHA256 == "" && commit.MatchString(pinned.revision) && sum.Valid() {
			f.SHA256, f.Witness, f.Pinned = sum, catalogue.ByHub, pinned.download(file.path)
		}
	}
	size, _, err := c.probe(ctx, l, note)
	if f.Size = size; err != nil {
		f = catalogue.Facts{}
	} else if onHub && f.SHA256 == "" { // some mirrors tell only who asks as the hub's own client does
		if head, _, err := c.ask(ctx, request{method: http.MethodHead, link: l, passed: note}); err == nil {
			_ = head.Body.Close()
		}
	}
	if onHub {
		f.Licence = c.licence(ctx, l, file)
	}
	return f, err
}

// probe asks for one byte of a file, and returns its size and the name that the server offers it under.
func (c *Client) probe(ctx context.Context, l Link, passed func(*http.Response)) (size int64, name string, err error) {
	r, err := c.open(ctx, request{method: http.MethodGet, link: l, byteRange: "bytes=0-0", passed: passed}, func(r *http.Response) (err error) {
		size, err = sizeOf(r)
		return err
	})
	if err != nil {
		return 0, "", err
	}
	_ = r.Body.Close()
	_, disposition, _ := mime.ParseMediaType(r.Header.Get("Content-Disposition")) // a malformed one names nothing
	if name = baseName(disposition["filename"]); name == "" && isModelFile(r.Request.URL.Path) {
		name = baseName(r.Request.URL.Path)
	}
	return size, name, nil
}

// read fills in what an API says, as far as it says it: a field of another type leaves the others.
func (c *Client) read(ctx context.Context, api Link, said any) error {
	r, _, err := c.ask(ctx, request{method: http.MethodGet, link: api})
	if err != nil {
		return err
	}
	defer r.Body.Close()
	err = json.NewDecoder(io.LimitReader(r.Body, maxAnswer)).Decode(said)
	if _, partly := errors.AsType[*json.UnmarshalTypeError](err); err == nil || partly {
		return nil
	}
	if ctx.Err() != nil {
		return catalogue.NoAnswer
	}
	return catalogue.WebPage
}
