package shared

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"mime"
	"path"
	"regexp"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/scrub"
	"github.com/ahelme/comfyume/roles/gateway/media"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Variant selects one of a take's files, by the query parameter that asks for it.
type Variant string

// The variants.
const (
	Original  Variant = ""
	Playback  Variant = "play" // the original, with a video's colour tags and its index at the front
	Proxy     Variant = "proxy"
	Poster    Variant = "poster"
	Thumbnail Variant = "small" // the poster, or an image that is too small to have one
	Info      Variant = "info"  // the file's description, as JSON
)

// VariantOf returns the variant that a query asks for.
func VariantOf(has func(parameter string) bool) Variant {
	for _, v := range []Variant{Info, Poster, Thumbnail, Proxy, Playback} {
		if has(string(v)) {
			return v
		}
	}
	return Original
}

// Media is an open file of a share. The caller closes it.
type Media struct {
	*io.SectionReader
	io.Closer
	ETag   string            // without quotes
	Header map[string]string // its type, name and caching
}

// Serve answers a request with the file or a range of it, and closes it.
func (m *Media) Serve(c *web.Call) {
	for name, value := range m.Header {
		c.Response.Header.Set(name, value)
	}
	start, end, ok := c.Part(m.ETag, m.Size())
	if !ok {
		_ = m.Close() // it was only read
		return
	}
	c.SetBodyStream(struct {
		io.Reader
		io.Closer
	}{io.NewSectionReader(m, start, end-start+1), m}, int(end-start+1))
}

// plainExtension keeps a file name such as "a.red fox at dawn" from showing through its extension.
var plainExtension = regexp.MustCompile(`^\.[a-z0-9]{1,12}$`)

// mayHoldLocation reports whether a take's metadata may have come from a camera or recorder. That includes
// files of unknown kinds, such as raw photos and camcorder video.
func mayHoldLocation(f files.File) bool { return takes.KindOf(f.Place.Name) != "model" }

// mayKeepMetadata reports whether the take may be served unchanged if it can't be cleaned. Its metadata
// holds the workflow.
func (e *entry) mayKeepMetadata() bool {
	return e.Workflow && (e.AllowUncleaned || !mayHoldLocation(e.file))
}

// content returns the blob and the file extension of a variant. The blob is "" if there is none.
func (e *entry) content(v Variant) (ref cluster.Ref, ext string) {
	proxies := e.file.Proxies
	proxyOnly := !e.mayKeepMetadata() && !scrub.Supports(e.file.Place.Name)
	switch {
	case v == Poster, v == Thumbnail && proxies.Poster != "":
		return proxies.Poster, ".jpg"
	case v != Proxy && !proxyOnly:
		return e.file.Ref, plainExtension.FindString(strings.ToLower(path.Ext(e.file.Place.Name)))
	case proxies.Millis > 0:
		return proxies.Proxy, ".mp4"
	}
	return proxies.Proxy, ".jpg"
}

func (s *Store) fileName(e *entry, ext string) string {
	return parcel.Name(s.name(sharing.Participant(e.Owner)) + " - " + e.Title + ext)
}

func (s *Store) withoutLostProxies(f files.File) files.File {
	if store, ok := s.blobs.(blob.Store); ok {
		return media.WithoutLostProxies(store, f)
	}
	return f
}

var errNoVariant = cluster.Errorf(cluster.NotFound, "This take has no such preview.")

// Open opens a file of a share that viewer may see.
//
// Metadata is removed even if the workflow is shared, because it would include API keys. A file that
// cannot be cleaned is only served with the workflow, and Share has then checked that it has none.
func (s *Store) Open(ctx context.Context, viewer sharing.Person, id int64, v Variant) (*Media, error) {
	e, err := s.find(viewer, id)
	if err != nil {
		return nil, err
	}
	if v == Info {
		return s.OpenInfo(ctx, e.file)
	}
	e.file = s.withoutLostProxies(e.file)
	ref, ext := e.content(v)
	if ref == "" {
		return nil, errNoVariant
	}
	file, content, err := s.OpenClean(ctx, ref)
	if errors.Is(err, scrub.ErrUnsupported) {
		if !e.mayKeepMetadata() || ref != e.file.Ref {
			return nil, cluster.Errorf(cluster.Conflict, "This file can't be shown because its metadata can't be removed.")
		}
		file, content, err = s.openUnchanged(ctx, ref)
	}
	if err != nil {
		return nil, err
	}
	name := s.fileName(&e, ext)
	m := &Media{SectionReader: content, Closer: file, ETag: fmt.Sprintf("%s-%d%s", ref.Short(), content.Size(), v), Header: mediaHeader(name, v)}
	if v == Playback || v == Proxy {
		return s.forPlayback(ctx, ref, m)
	}
	return m, nil
}

// OpenPlayback opens the playback copy of any stored file. The caller checks who may see the file.
func (s *Store) OpenPlayback(ctx context.Context, f files.File) (*Media, error) {
	file, content, err := s.openUnchanged(ctx, f.Ref)
	if err != nil {
		return nil, err
	}
	return s.forPlayback(ctx, f.Ref, &Media{SectionReader: content, Closer: file, ETag: f.Ref.Short(), Header: mediaHeader(f.Place.Name, Playback)})
}

// forPlayback turns m into its playback copy, or closes it.
func (s *Store) forPlayback(ctx context.Context, ref cluster.Ref, m *Media) (*Media, error) {
	content, changes, err := s.clips.ForPlayback(ctx, ref, m.SectionReader, m.Size())
	if err != nil {
		return nil, errors.Join(err, m.Close())
	}
	m.SectionReader, m.ETag = content, m.ETag+changes
	return m, nil
}

// OpenInfo returns the description of any stored file as JSON. The caller checks who may see the file.
func (s *Store) OpenInfo(ctx context.Context, f files.File) (*Media, error) {
	d, err := s.clips.Describe(ctx, f)
	if err != nil {
		return nil, err
	}
	raw, err := json.Marshal(d)
	if err != nil {
		return nil, err
	}
	content := io.NewSectionReader(bytes.NewReader(raw), 0, int64(len(raw)))
	return &Media{
		SectionReader: content, Closer: io.NopCloser(content), ETag: fmt.Sprintf("%s-%d%s", f.Ref.Short(), len(raw), Info),
		Header: map[string]string{"Content-Type": "application/json", "Cache-Control": "no-store"},
	}, nil
}

// mediaHeader forbids caching, so that withdrawing takes effect immediately. A browser may keep a
// poster, but has to ask before each use.
func mediaHeader(name string, v Variant) map[string]string {
	contentType, inline := web.MediaType(name)
	disposition, caching := "attachment", "no-store"
	if inline {
		disposition = "inline"
	}
	if v == Poster {
		caching = "private, no-cache"
	}
	return map[string]string{
		"Content-Type": contentType, "Cache-Control": caching,
		"Content-Disposition": mime.FormatMediaType(disposition, map[string]string{"filename": name}),
	}
}

// open does not pass on NotFound, which would mean that the take is not shared.
func (s *Store) open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	file, err := s.blobs.Open(ctx, ref)
	if cluster.CodeOf(err) == cluster.Unavailable {
		return nil, err
	}
	if err != nil {
		return nil, errors.Join(cluster.Errorf(cluster.Unavailable, "This file can't be read right now. The machine that stores it may be offline. Try again in a minute."), err)
	}
	return file, nil
}

// openUnchanged opens a blob and its content with its metadata.
func (s *Store) openUnchanged(ctx context.Context, ref cluster.Ref) (blob.File, *io.SectionReader, error) {
	file, err := s.open(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	return file, io.NewSectionReader(file, 0, file.Size()), nil
}

// OpenClean opens a blob and its content without metadata, or fails with scrub.ErrUnsupported.
func (s *Store) OpenClean(ctx context.Context, ref cluster.Ref) (blob.File, *io.SectionReader, error) {
	file, err := s.open(ctx, ref)
	if err != nil {
		return nil, nil, err
	}
	plan, err := s.plans.Load(ref, func() (*scrub.Plan, int, error) {
		switch plan, err := scrub.Analyse(file, file.Size()); {
		case errors.Is(err, scrub.ErrUnsupported):
			return nil, 0, nil
		case err != nil:
			return nil, 0, err
		default:
			return plan, plan.Memory(), nil
		}
	})
	if err == nil && plan == nil {
		err = scrub.ErrUnsupported
	}
	if err != nil {
		return nil, nil, errors.Join(err, file.Close())
	}
	return file, io.NewSectionReader(plan.Apply(file), 0, plan.Size()), nil
}
