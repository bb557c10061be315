package uploads

import (
	"bytes"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"image/jpeg"
	"image/png"
	"net/url"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/frames"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

const (
	thumbnailSide     = 400      // pixels
	maxThumbnailBytes = 16 << 20 // in memory: about 800 thumbnails
)

// storedFile is a finished upload. It has a take's fields, so that the same player shows it.
type storedFile struct {
	Name string `json:"name"`
	Size int64  `json:"size"`
	At   int64  `json:"at"`

	ID        string      `json:"id"`
	File      files.Place `json:"file"`
	Kind      string      `json:"kind"`
	Misnamed  bool        `json:"misnamed,omitempty"`
	Version   string      `json:"v"`
	Thumbnail string      `json:"thumbnail,omitempty"` // relative to the Film page
	Frame     bool        `json:"frame,omitempty"`     // it was extracted from another file
}

func (d *Desk) describe(c *web.Call, f *files.File) storedFile {
	sum := sha256.Sum256([]byte(f.Place.Path() + "\x00" + string(f.Ref)))
	out := storedFile{
		Name: f.Place.Path(), Size: f.Size, At: f.Created,
		ID: "upload-" + hex.EncodeToString(sum[:8]), File: f.Place, Version: media.ThumbnailVersion(c.User, f),
	}
	out.Kind, out.Misnamed = d.Media.KindByContent(c.Life, *f, takes.KindOf(f.Place.Name))
	query := url.Values{"type": {string(files.Input)}, "subfolder": {f.Place.Subfolder}, "filename": {f.Place.Name}, "v": {out.Version}}
	switch ext := extension(f); {
	case out.Kind == "picture" && (out.Misnamed || slices.Contains([]string{".png", ".jpg", ".jpeg", ".webp", ".gif", ".avif", ".heic", ".heif"}, ext)):
		query.Set("small", strconv.Itoa(thumbnailSide))
		out.Thumbnail = "../view?" + query.Encode()
	case out.Kind == "film" || ffmpeg.IsImage(ext):
		query.Set("thumbnail", "2") // Browsers cache it, so the number changes whenever its colours do.
		out.Thumbnail = "uploads?" + query.Encode()
	}
	return out
}

func extension(f *files.File) string { return strings.ToLower(path.Ext(f.Place.Name)) }

// Thumbnails makes thumbnails of uploaded videos, and of images that browsers can't show.
type Thumbnails struct {
	media  *media.Store
	frames *frames.Service
	cache  *cache.Cache[string, []byte]
}

// NewThumbnails returns a Thumbnails with an empty cache.
func NewThumbnails(store *media.Store, runner *ffmpeg.Runner) *Thumbnails {
	return &Thumbnails{store, &frames.Service{Media: store, Runner: runner}, cache.New[string, []byte](maxThumbnailBytes)}
}

// serve answers with a JPEG of the first frame of the upload that filename and subfolder name. It answers 204 if there is
// no ffmpeg or it can't read the file, and pages then try to decode the frame themselves.
func (t *Thumbnails) serve(c *web.Call) {
	query := c.QueryArgs()
	f, ok := t.media.UserFile(c.User, path.Join(string(query.Peek("subfolder")), string(query.Peek("filename")))+" [input]")
	if !ok {
		c.Fail(cluster.Errorf(cluster.NotFound, "This upload no longer exists."))
		return
	}
	image, err := t.cache.Load(string(f.Ref)+extension(&f), func() ([]byte, int, error) {
		image, err := t.render(c, f)
		return image, len(image), err
	})
	if err != nil {
		c.Response.Header.Set("Cache-Control", "no-store")
		c.Empty(204)
		return
	}
	c.SetContentType("image/jpeg")
	c.Response.SetBodyRaw(image)
	c.Response.Header.Set("Cache-Control", "private, no-cache")
	if string(query.Peek("v")) == media.ThumbnailVersion(c.User, &f) {
		c.CachePrivately()
	}
}

func (t *Thumbnails) render(c *web.Call, f files.File) ([]byte, error) {
	frame, err := t.frames.Poster(c.Life, c.User, f, thumbnailSide)
	if err != nil {
		return nil, err
	}
	if size, err := png.DecodeConfig(bytes.NewReader(frame)); err != nil || max(size.Width, size.Height) > thumbnailSide {
		return nil, errors.Join(errors.New("ffmpeg's output is not a thumbnail"), err)
	}
	decoded, err := png.Decode(bytes.NewReader(frame))
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	err = jpeg.Encode(&out, decoded, &jpeg.Options{Quality: 85})
	return out.Bytes(), err
}
