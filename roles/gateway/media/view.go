package media

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"os"
	"path"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/sources"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/clipinfo"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/ffmpeg"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/picture"
	"github.com/valyala/fasthttp"
)

// Store is the files that users bring and get: pictures above all.
type Store struct {
	cfg      Config
	pictures picture.Readers
	shelf    picture.Shelf // of small ones
	photos   *photoCache
	clips    *clipinfo.Cache
	prober   *clipinfo.Prober
}

// Config of a Store.
type Config struct {
	Files     func(func(*files.Table))
	Blobs     blob.Store
	Propose   cluster.Proposer
	Quotas    *quota.Book
	Take      func(ctx context.Context, r io.Reader, size int64) (blob.Ref, int64, error) // keeps an upload
	MaxUpload int64                                                                       // in bytes
	Bound     func(cluster.User) int64                                                    // how many bytes a user's files may take, 0 = no bound. Nil: 0
	// KeepTemp is how long temporary files are kept now; KeepOutputs results, 0 = for ever.
	KeepTemp, KeepOutputs func() time.Duration
	Starred               func(cluster.User, files.Place) bool // a result that stays however old it is. Nil: none
	// UploadProxy serves the proxy of an uploaded video. Nil: none
	UploadProxy func(*web.Call, files.File)
	// Labels names the take that each of the caller's results belongs to. Nil: none
	Labels func(*web.Call) map[files.Place]string
	// FileID returns a file's ID for GET /workshop/dependents. FilesPage requires it.
	FileID func(*files.File) string
	// InCut returns a test for the files in a user's cut. Nil: none
	InCut   func(context.Context, cluster.User) func(*files.File) bool
	Runner  *ffmpeg.Runner // for ffprobe. Nil: one with its own limits
	TempDir string         // for converted photos; "" is the system's
	Logger  *slog.Logger
	Now     func() time.Time
}

// New makes a Store. Expire must run for old files to go.
func New(cfg Config) *Store {
	open := func(ctx context.Context, ref cluster.Ref) (blob.File, error) { return cfg.Blobs.Open(ctx, ref) }
	photos := &photoCache{dir: cmp.Or(cfg.TempDir, os.TempDir()), files: cfg.Files, quotas: cfg.Quotas, maxBytes: maxPhotoBytes, entries: map[photoKey]*cachedPhoto{}}
	return &Store{cfg: cfg, photos: photos, clips: clipinfo.New(open), prober: clipinfo.NewProber(cmp.Or(cfg.Runner, ffmpeg.New(cfg.Blobs)))}
}

// placeOf reads a graph's or a page's way of naming a file: base may hold a
// subfolder, folder is "" for input.
func placeOf(base, folder string) (files.Place, error) {
	if folder == "" {
		folder = string(files.Input)
	}
	clean, err := files.CleanPath(base)
	if err != nil {
		return files.Place{}, err
	}
	return files.PlaceOf(files.Area(folder), clean), nil
}

// View is GET /view: one of the caller's own files.
func (m *Store) View(c *web.Call) { m.ViewWith(c, m.cfg.UploadProxy) }

// ViewWith is View with the caller's handler for the proxies of uploads, and for light previews.
func (m *Store) ViewWith(c *web.Call, uploadProxy func(*web.Call, files.File)) {
	a := c.QueryArgs()
	name, folder := workflow.SplitAnnotation(string(a.Peek("filename")))
	if folder == "" {
		if folder = string(a.Peek("type")); folder == "" {
			folder = string(files.Output)
		}
	}
	segments := strings.Split(strings.ReplaceAll(name, `\`, "/"), "/")
	if strings.HasPrefix(name, "/") || slices.Contains(segments, "..") || !files.Area(folder).Valid() {
		c.Empty(fasthttp.StatusBadRequest)
		return
	}
	sub, err := files.CleanSubfolder(string(a.Peek("subfolder")))
	if err != nil {
		c.Empty(fasthttp.StatusForbidden)
		return
	}
	var f files.File
	ok := false
	if name != "" {
		p := files.Place{Area: files.Area(folder), Subfolder: sub, Name: path.Base(name)}
		m.cfg.Files(func(t *files.Table) { f, ok = sources.Find(t, c.User, p) })
	}
	if !ok {
		c.Empty(fasthttp.StatusNotFound)
		return
	}
	f = WithoutLostProxies(m.cfg.Blobs, f)
	switch ch := string(a.Peek("channel")); {
	case ch == "rgb" || ch == "a":
		m.channel(c, f, ch)
	case len(a.Peek("info")) > 0:
		m.info(c, f)
	case len(a.Peek("poster")) > 0:
		m.poster(c, f)
	case len(a.Peek("proxy")) > 0 && f.Place.Area == files.Input && f.Proxies.Proxy == "" && uploadProxy != nil,
		string(a.Peek("proxy")) == "waveform" && uploadProxy != nil:
		uploadProxy(c, f)
	case len(a.Peek("proxy")) > 0 && f.Proxies.Millis > 0:
		m.standIn(c, f.Proxies.Proxy, "proxy.mp4")
	case len(a.Peek("proxy")) > 0:
		m.standIn(c, f.Proxies.Proxy, "proxy.jpg")
	case len(a.Peek("light")) > 0 && uploadProxy != nil:
		uploadProxy(c, f)
	case m.IsLost(f.Ref):
		m.Whole(c, f) // It can't be scaled.
	case len(a.Peek("small")) > 0:
		m.small(c, f, a.GetUintOrZero("small"))
	case len(a.Peek("preview")) > 0 && f.Size > smallPreview:
		m.preview(c, f, string(a.Peek("preview")))
	default:
		m.Whole(c, f)
	}
}

// standIn serves a poster or a proxy. Its type goes by the name given here, whatever a worker sent.
func (m *Store) standIn(c *web.Call, ref cluster.Ref, name string) {
	if ref == "" {
		c.Empty(fasthttp.StatusNotFound)
		return
	}
	m.Whole(c, files.File{Place: files.Place{Name: name}, Ref: ref})
}

// smallPreview is under how many bytes the original is its own preview.
const smallPreview = 256 << 10

// Whole serves a file as it is. Only a video player gets the playback copy instead.
func (m *Store) Whole(c *web.Call, f files.File) {
	b, err := m.cfg.Blobs.Open(c, f.Ref)
	if errors.Is(err, blob.ErrLost) {
		failLost(c)
		return
	}
	if cluster.CodeOf(err) == cluster.Unavailable {
		c.Fail(err)
		return
	}
	if err != nil {
		// The row says that it exists: this is no 404.
		c.Fail(fmt.Errorf("the file's contents are missing from storage: %s", err.Error())) // its code, NotFound, must not get out
		return
	}
	m.serveFile(c, b, f)
}

// serveFile streams a blob, whole or the one range that was asked for: video
// does not play without ranges.
func (m *Store) serveFile(c *web.Call, b blob.File, f files.File) {
	content, changes, err := m.contentFor(c, b, f)
	if err != nil {
		c.Fail(errors.Join(err, b.Close()))
		return
	}
	h := &c.Response.Header
	ctype, inline := web.MediaType(f.Place.Name)
	h.SetContentType(ctype)
	kind := "attachment"
	if inline {
		kind = "inline"
	}
	h.Set(fasthttp.HeaderContentDisposition, kind+`; filename="`+strings.NewReplacer(`"`, "'", "\\", "_", "\r", "", "\n", "").Replace(f.Place.Name)+`"`)
	h.Set(fasthttp.HeaderCacheControl, "private, no-cache") // kept by the page, asked about each time
	start, end, ok := c.Part(f.Ref.Short()+changes, content.Size())
	if !ok {
		_ = b.Close()
		return
	}
	c.SetBodyStream(struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(content, start, end-start+1), b}, int(end-start+1))
}

// contentFor chooses between a file and its playback copy. Our players ask with play=1, which also works
// over plain HTTP; ComfyUI's are recognised by the header that browsers send for a <video> element.
func (m *Store) contentFor(c *web.Call, b blob.File, f files.File) (content *io.SectionReader, changes string, err error) {
	if ctype, _ := web.MediaType(f.Place.Name); strings.HasPrefix(ctype, "video/") {
		explicit := len(c.QueryArgs().Peek("play")) > 0 || len(c.QueryArgs().Peek("proxy")) > 0
		if !explicit { // Otherwise a player and the preloader share one cached copy.
			c.Response.Header.Set(fasthttp.HeaderVary, "Sec-Fetch-Dest")
		}
		if explicit || string(c.Request.Header.Peek("Sec-Fetch-Dest")) == "video" {
			return m.clips.ForPlayback(c.Life, f.Ref, b, b.Size())
		}
	}
	return io.NewSectionReader(b, 0, b.Size()), "", nil
}

// source is a file as a picture to be read.
func (m *Store) source(ctx context.Context, f files.File) picture.Source {
	store, ok := m.cfg.Blobs.(interface {
		Streams(context.Context, cluster.Ref) bool
	})
	return picture.Source{
		Size: f.Size, Streamed: ok && store.Streams(ctx, f.Ref), Slow: isHEIF(f.Place.Name),
		Open: func() (io.ReadCloser, error) { return m.cfg.Blobs.Open(ctx, f.Ref) },
	}
}

// unread is why a picture was not read, for who wanted it.
func unread(err error) error {
	switch {
	case errors.Is(err, picture.ErrNoHEIF):
		return cluster.Errorf(cluster.Invalid, "This server can't read HEIC or AVIF photos, because it was built without -tags nodynamic. Upload a JPEG or PNG instead, or tell your instructor.")
	case errors.Is(err, picture.ErrUnreadable):
		return cluster.Errorf(cluster.Invalid, "This image can't be read.")
	case errors.Is(err, picture.ErrTooMuch):
		return cluster.Errorf(cluster.TooLarge, "This image is too large to convert.")
	case errors.Is(err, picture.ErrSizes):
		return cluster.Errorf(cluster.Invalid, "The mask and the image are different sizes.")
	case errors.Is(err, picture.ErrBusy):
		return cluster.Errorf(cluster.Unavailable, "The server is busy converting images. Try again in a minute.")
	}
	return err
}

// channel serves a picture without its alpha, or its alpha alone: the mask
// editor asks for both.
func (m *Store) channel(c *web.Call, f files.File, which string) {
	read := m.pictures.Colours
	if which == "a" {
		read = m.pictures.Alpha
	}
	out := c.Hold()
	if err := read(c, string(c.User), out, m.source(c, f)); err != nil {
		_ = out.Close()
		if errors.Is(err, picture.ErrUnreadable) {
			c.Empty(fasthttp.StatusNotFound)
			return
		}
		c.Fail(unread(err))
		return
	}
	c.SetContentType("image/png")
	c.SetBodyStream(out.Reader(), out.Size())
}

// preview serves a lighter JPEG of a picture; what cannot be converted is served
// as it is.
func (m *Store) preview(c *web.Call, f files.File, spec string) {
	quality := 90
	if _, q, ok := strings.Cut(spec, ";"); ok {
		if n, err := strconv.Atoi(q); err == nil && n > 0 && n <= 100 {
			quality = n
		}
	}
	out := c.Hold()
	from, release := m.displaySource(c, f)
	defer release()
	if err := m.pictures.Preview(c, string(c.User), quality, out, from); err != nil {
		_ = out.Close()
		m.cfg.Logger.Debug("could not resize the image; serving the original", "user", c.User, "err", err)
		m.Whole(c, f)
		return
	}
	c.SetContentType("image/jpeg")
	c.SetBodyStream(out.Reader(), out.Size())
}

// Uploads are all that a user brought.
func (m *Store) Uploads(user cluster.User) (out []files.File) {
	m.cfg.Files(func(t *files.Table) { out = t.Files(user, files.Input) })
	return out
}

// Folder lists what a user has in a folder of their inputs, and below it.
func (m *Store) Folder(user cluster.User, name string) (out []files.File) {
	if name == "" {
		return nil
	}
	m.cfg.Files(func(t *files.Table) {
		for _, f := range t.Files(user, files.Input) {
			if f.Place.Subfolder == name || strings.HasPrefix(f.Place.Subfolder, name+"/") {
				out = append(out, f)
			}
		}
	})
	return out
}

// All lists a user's uploads, results and temporary files.
func (m *Store) All(user cluster.User) (out []files.File) {
	m.cfg.Files(func(t *files.Table) {
		for _, area := range []files.Area{files.Input, files.Output, files.Temp} {
			out = append(out, t.Files(user, area)...)
		}
	})
	return out
}

// Owns reports whether a string of a graph names a file of the user's, or a folder
// with files of theirs.
func (m *Store) Owns(user cluster.User, value string) bool {
	_, ok := m.UserFile(user, value)
	return ok || len(m.Folder(user, value)) > 0
}

// Held finds a picture that a program beside ComfyUI has sent for its next job, or that a job
// has made for it.
func (m *Store) Held(user cluster.User, id string) (f files.File, ok bool) {
	for _, ext := range []string{"", ".png", ".jpeg"} {
		if f, ok = m.UserFile(user, comfy.Held+"/"+id+ext+" [temp]"); ok {
			break
		}
	}
	return f, ok
}

// UserFile finds a file by a graph's way of naming it: "a.png",
// "sub/a.png [output]".
func (m *Store) UserFile(user cluster.User, value string) (f files.File, ok bool) {
	base, folder := workflow.SplitAnnotation(value)
	p, err := placeOf(base, folder)
	if err != nil {
		return files.File{}, false
	}
	m.cfg.Files(func(t *files.Table) { f, ok = sources.Find(t, user, p) })
	return f, ok
}
