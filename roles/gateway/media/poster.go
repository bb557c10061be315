package media

import (
	"context"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// A result is announced before its poster is made. Waiting here saves a distant browser the round
// trips of asking again.
const (
	maxPosterWait      = 3 * time.Second
	posterPollInterval = 25 * time.Millisecond
)

// poster serves a file's poster. With wait=1 it waits for one, and answers 204 if none arrives.
func (m *Store) poster(c *web.Call, f files.File) {
	if f.Proxies.Poster == "" && c.QueryArgs().GetBool("wait") {
		if f.Proxies.Poster = m.awaitPoster(c.Life, c.User, f); f.Proxies.Poster == "" {
			c.Empty(fasthttp.StatusNoContent)
			return
		}
	}
	m.standIn(c, f.Proxies.Poster, "poster.jpg")
	cacheIfVersioned(c, f)
}

// awaitPoster returns "" if the wait ends, or if the file is deleted or replaced meanwhile.
func (m *Store) awaitPoster(ctx context.Context, user cluster.User, f files.File) cluster.Ref {
	for deadline := m.cfg.Now().Add(maxPosterWait); m.cfg.Now().Before(deadline); {
		select {
		case <-ctx.Done():
			return ""
		case <-time.After(posterPollInterval):
		}
		var current files.File
		m.cfg.Files(func(t *files.Table) { current, _ = t.File(user, f.Place) })
		if current.Ref != f.Ref {
			return ""
		}
		if current.Proxies.Poster != "" {
			return current.Proxies.Poster
		}
	}
	return ""
}
