package web

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/signin"
)

// Call is one request of a known identity to a route.
type Call struct {
	*fasthttp.RequestCtx
	Life   context.Context // of the gateway; see Done
	ID     signin.Identity
	User   cluster.User      // whose ComfyUI: always id.User
	Prefix string            // "/user001" or ""
	Path   string            // escaped, below the prefix and without /api
	Params map[string]string // decoded, by the pattern's names
	Body   []byte            // whole; nil for uploads, which stream
	Memory *Memory           // in which Hold counts

	TimeZone cluster.TimeZone // the workshop's, for times that people read

	// AccountSuffix tells this account from an earlier one with the same username. Only ComfyUI's page sets it.
	AccountSuffix string
}

// Deadline is that of the gateway's own life, whose context a call is. The one of
// fasthttp must not be a parent: it is used again for the next request while what was
// derived from it still looks at it.
func (c *Call) Deadline() (time.Time, bool) { return c.Life.Deadline() }

// Done is closed when the gateway ends.
func (c *Call) Done() <-chan struct{} { return c.Life.Done() }

// Err says why.
func (c *Call) Err() error { return c.Life.Err() }

// Value looks into the gateway's context, not into the request's user values.
func (c *Call) Value(key any) any { return c.Life.Value(key) }

var _ context.Context = (*Call)(nil)

// Who is refused in the middle of a body may send on for so long, and so many bytes.
const (
	passWithin = 5 * time.Second
	passBytes  = 16 << 20
)

// PassOver reads the rest of a body and keeps nothing of it: whoever still sends when
// the connection is closed loses the answer, and would not know why.
func (c *Call) PassOver() {
	if stream := c.RequestBodyStream(); stream != nil && c.SetReadDeadline(time.Now().Add(passWithin)) == nil {
		_, _ = io.Copy(io.Discard, io.LimitReader(stream, passBytes)) // it may break off
	}
}

// TooLarge refuses a body of more than limit bytes.
func TooLarge(limit int64) error {
	return cluster.Errorf(cluster.TooLarge, "This request is larger than the limit of %s.", InBytes(limit))
}

// InBytes writes a size for people.
func InBytes(n int64) string {
	if n >= 1e9 && n%1e9 == 0 {
		return fmt.Sprintf("%d GB", n/1e9)
	}
	if n >= 1<<20 {
		return fmt.Sprintf("%d MB", n>>20)
	}
	return fmt.Sprintf("%d kB", n>>10)
}

// ReadBody reads a body to its end and no further than limit, also when its
// length was not announced. PostBody takes a body that broke off for a whole
// one: a page that closes while it saves would leave half a workflow.
func ReadBody(ctx *fasthttp.RequestCtx, body *Held, limit int64) error {
	announced := int64(ctx.Request.Header.ContentLength())
	stream := ctx.RequestBodyStream()
	if stream == nil {
		stream = bytes.NewReader(ctx.PostBody())
	}
	_, err := io.Copy(body, io.LimitReader(stream, limit+1))
	var refused *cluster.Error
	switch n := int64(len(body.All())); {
	case errors.As(err, &refused):
		return refused
	case n > limit:
		return TooLarge(limit)
	case err != nil || announced >= 0 && n != announced:
		return cluster.Errorf(cluster.Invalid, "The request was interrupted and nothing was changed. Try again.")
	}
	return nil
}

// RawPath is the path as the browser sent it: %2F must not become a slash.
func RawPath(ctx *fasthttp.RequestCtx) string {
	raw := string(ctx.Request.Header.RequestURI())
	if i := strings.IndexAny(raw, "?#"); i >= 0 {
		raw = raw[:i]
	}
	if i := strings.Index(raw, "://"); i >= 0 && !strings.HasPrefix(raw, "/") { // absolute form
		raw = raw[i+3:]
		if j := strings.IndexByte(raw, '/'); j >= 0 {
			return raw[j:]
		}
		return "/"
	}
	return raw
}

// Behind CardPrefix the links of sign-in cards lead on, behind LookPrefix somebody's ComfyUI
// is looked at. What stands there next is a secret.
const (
	CardPrefix = "/s/"
	LookPrefix = "/look/"
)

// ToldPath is RawPath as a log may have it.
func ToldPath(ctx *fasthttp.RequestCtx) string {
	raw := RawPath(ctx)
	if strings.HasPrefix(raw, CardPrefix) {
		return CardPrefix
	}
	if secret, ok := strings.CutPrefix(raw, LookPrefix); ok {
		_, rest, _ := strings.Cut(secret, "/")
		return LookPrefix + "-/" + rest
	}
	return raw
}

// Query is the request's query with its question mark, as it came.
func Query(ctx *fasthttp.RequestCtx) string {
	if q := ctx.URI().QueryString(); len(q) > 0 {
		return "?" + string(q)
	}
	return ""
}

// SanePath refuses what no client of ours sends: dot segments in any encoding,
// backslashes, control characters, broken escapes, text that is not UTF-8.
func SanePath(raw string) bool {
	if !strings.HasPrefix(raw, "/") || len(raw) > 8192 {
		return false
	}
	for decoded := range 3 { // as sent, decoded, and decoded again as ComfyUI does for userdata
		for seg := range strings.SplitSeq(raw, "/") {
			if seg == "." || seg == ".." || strings.ContainsAny(seg, "\\\x00\r\n") {
				return false
			}
		}
		next, err := url.PathUnescape(raw)
		if err != nil {
			return decoded > 0 // a literal % in a name is fine, a broken escape is not
		}
		if raw = next; !utf8.ValidString(raw) {
			return false
		}
	}
	return true
}

var errBehind = cluster.Errorf(cluster.Unavailable, "Nothing was changed because the server is still syncing your recent edits. Try again in a moment.")

// Fair takes back a refusal of a change by a gateway that is behind: that a file
// does not exist, say, may be because it has not heard of it.
func (c *Call) Fair() {
	if status := c.Response.StatusCode(); !c.IsGet() && !c.IsHead() && status >= 400 && status < 500 {
		c.Fail(errBehind)
	}
}

// Number is a whole number of the query, or absent if it is not there.
func (c *Call) Number(name string, absent int) (int, error) {
	v := c.QueryArgs().Peek(name)
	if len(v) == 0 {
		return absent, nil
	}
	return strconv.Atoi(string(v))
}

// Commit makes one change of the table, or gives up before the page does.
func Commit(ctx context.Context, p cluster.Proposer, cmd cluster.Command) (cluster.Outcome, error) {
	ctx, cancel := context.WithTimeout(ctx, commitWithin)
	defer cancel()
	return p.Propose(ctx, cmd)
}

// commitWithin bounds how long a page waits for its prompt to be committed; its
// own patience is 60 s.
const commitWithin = 20 * time.Second
