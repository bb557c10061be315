package media

import (
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"
	"net/http"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/picture"
)

// ThumbnailVersion returns the value of v that lets a browser cache a file's poster and thumbnails.
// It depends on the owner and the contents, so two users never share an address, even without a prefix.
func ThumbnailVersion(owner cluster.User, f *files.File) string {
	sum := sha256.Sum256([]byte(string(owner) + "\x00" + string(f.Ref) + "\x00" + string(f.Proxies.Poster)))
	return hex.EncodeToString(sum[:8])
}

// cacheIfVersioned makes a successful response cacheable if the request names f's current version.
func cacheIfVersioned(c *web.Call, f files.File) {
	if c.Response.StatusCode() < fasthttp.StatusBadRequest && string(c.QueryArgs().Peek("v")) == ThumbnailVersion(c.User, &f) {
		c.CachePrivately()
	}
}

// widest is how many pixels a small picture may have in a row. Pages show a HEIC photo at this size.
const widest = 1920

// small serves a picture at most so many pixels wide and high; what cannot be converted is
// served as it is.
func (m *Store) small(c *web.Call, f files.File, most int) {
	most = min(max(most, 1), widest)
	etag := fmt.Sprintf(`"%s-%d"`, f.Ref.Short(), most)
	if web.HasETag(c.RequestCtx, etag) {
		c.SetStatusCode(fasthttp.StatusNotModified)
	} else {
		raw, err := m.smallCopy(c, f, most)
		if err != nil {
			m.cfg.Logger.Debug("could not resize the image; serving the original", "user", c.User, "err", err)
			m.Whole(c, f)
			return
		}
		c.SetContentType(http.DetectContentType(raw))
		c.Response.SetBodyRaw(raw)
	}
	c.Response.Header.Set(fasthttp.HeaderETag, etag)
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "private, no-cache")
	cacheIfVersioned(c, f)
}

func (m *Store) smallCopy(c *web.Call, f files.File, most int) ([]byte, error) {
	if kept, err := m.shelf.Kept(string(f.Ref), most); err == nil {
		return kept, nil
	}
	if _, err := m.shelf.Kept(string(f.Ref), widest); errors.Is(err, picture.ErrUnreadable) || errors.Is(err, picture.ErrTooMuch) {
		return nil, err
	}
	from, release := m.displaySource(c, f)
	defer release()
	if from.Slow {
		return m.shelf.SmallFromLarge(c, string(c.User), string(f.Ref), most, widest, from)
	}
	return m.shelf.Small(c, string(c.User), string(f.Ref), most, from)
}
