// Package vhs answers the routes from which VideoHelperSuite's nodes get their previews, frame
// counts and path suggestions. It reads only the calling user's files. When ffmpeg is missing,
// busy or unable to read a file, it serves the stored proxy or the original instead.
package vhs

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"fmt"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Converter runs ffprobe and ffmpeg; see ffmpeg.Runner. Both methods return when ctx ends.
type Converter interface {
	Probe(ctx context.Context, user cluster.User, in ffmpeg.Input, entries string) ([]byte, error)
	Encode(ctx context.Context, user cluster.User, in ffmpeg.Input, options []string) ([]byte, error)
}

// Config of a Handler. Every field is required.
type Config struct {
	*system.System
	Media     *media.Store
	Converter Converter
}

// Handler implements the routes.
type Handler struct {
	cfg      Config
	infos    *cache.Cache[cacheKey, videoInfo]
	previews *cache.Cache[cacheKey, preview]
}

// cacheKey includes the user, so that response times say nothing about other users' files.
type cacheKey struct {
	user   cluster.User
	digest string
}

type preview struct {
	webm []byte
	etag string
}

// New returns a Handler with empty caches.
func New(cfg Config) *Handler {
	return &Handler{cfg: cfg, infos: cache.New[cacheKey, videoInfo](1 << 20), previews: cache.New[cacheKey, preview](48 << 20)}
}

// ViewVideo is GET /vhs/viewvideo: the frames that a loader selects, as a small video.
func (h *Handler) ViewVideo(c *web.Call) {
	src, ok := h.find(c)
	if !ok {
		c.Empty(fasthttp.StatusNoContent)
		return
	}
	ctx, stop := c.WhileConnected()
	defer stop()
	sel := parseSelection(c.QueryArgs())
	if src.isImages() {
		in, options := sel.sequenceCommand(src)
		if len(in.Files) == 0 || !h.serveEncoded(ctx, c, "video/webm", in, options) {
			c.Empty(fasthttp.StatusNoContent) // a video element cannot show the images themselves
		}
		return
	}
	file := h.playable(src.files[0])
	info, err := h.inspect(ctx, c.User, file)
	if err == nil && (!info.playsAs(extension(file)) || file.Size > maxUnconverted || sel.changes(info)) {
		in, options := sel.videoCommand(file, info)
		if h.serveEncoded(ctx, c, "video/webm", in, options) {
			return
		}
	}
	h.cfg.Media.Whole(c, file)
}

// maxUnconverted is the size in bytes up to which a whole video is served as it is.
const maxUnconverted = 20 << 20

// playable returns a video's stored proxy if it has one. A proxy has the same frames, and
// browsers can play it.
func (h *Handler) playable(f files.File) files.File {
	if f.Proxies.Proxy == "" || f.Proxies.Millis == 0 || blob.IsLost(h.cfg.Blobs, f.Proxies.Proxy) {
		return f
	}
	return files.File{Place: files.Place{Name: "proxy.mp4"}, Ref: f.Proxies.Proxy, Size: f.Size}
}

// ViewAudio is GET /vhs/viewaudio: the selected part of an audio file or of a video's audio.
func (h *Handler) ViewAudio(c *web.Call) {
	src, ok := h.find(c)
	if !ok || src.isImages() {
		c.Empty(fasthttp.StatusNoContent)
		return
	}
	ctx, stop := c.WhileConnected()
	defer stop()
	sel, file := parseSelection(c.QueryArgs()), src.files[0]
	if (sel.startTime > 0 || sel.duration > 0 || !isBrowserAudio(file)) && !h.isSilentVideo(ctx, file) {
		in, options := sel.audioCommand(file)
		if h.serveEncoded(ctx, c, "audio/webm", in, options) {
			return
		}
	}
	h.cfg.Media.Whole(c, h.playable(file))
}

// isSilentVideo reports whether a video's headers list no audio. ffmpeg would fail on every request,
// because failures aren't cached.
func (h *Handler) isSilentVideo(ctx context.Context, f files.File) bool {
	info, err := h.readHeaders(ctx, f)
	return err == nil && (info.clip.Format == "mp4" || info.clip.Format == "matroska") && info.clip.AudioTracks == 0
}

// serveEncoded responds with ffmpeg's output and reports whether there was any. The output is
// cached, because browsers request it again in ranges and whenever a workflow is opened.
func (h *Handler) serveEncoded(ctx context.Context, c *web.Call, contentType string, in ffmpeg.Input, options []string) bool {
	key := cacheKey{c.User, digest(fmt.Appendf(nil, "%q %q", in, options))}
	p, err := h.previews.Load(key, func() (preview, int, error) {
		webm, err := h.cfg.Converter.Encode(ctx, c.User, in, options)
		return preview{webm, digest(webm)}, len(webm), err
	})
	if err != nil {
		if ctx.Err() == nil && !errors.Is(err, ffmpeg.ErrUnavailable) {
			h.cfg.Logger.Debug("could not generate a VideoHelperSuite preview", "user", c.User, "err", err)
		}
		return false
	}
	start, end, ok := c.Part(p.etag, int64(len(p.webm)))
	if !ok {
		return true
	}
	body := c.Hold() // counts towards the user's memory limit while a slow client reads it
	if _, err := body.Write(p.webm[start : end+1]); err != nil {
		c.Response.Header.Del(fasthttp.HeaderContentRange)
		c.Fail(errors.Join(err, body.Close()))
		return true
	}
	c.SetContentType(contentType)
	c.SetBodyStream(body.Reader(), body.Size())
	return true
}

func digest(content []byte) string {
	sum := sha256.Sum256(content)
	return hex.EncodeToString(sum[:16])
}
