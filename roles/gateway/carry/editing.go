package carry

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"mime"
	"path"
	"regexp"
	"slices"
	"strings"
	"time"

	"golang.org/x/text/unicode/norm"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/media/scrub"
	"github.com/ahelme/comfyume/roles/gateway/parcel"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

var errEmptyCut = cluster.Errorf(cluster.NotFound, "Your cut has no clips yet. Star some takes, or add them on the Cut page.")

// Editing is GET /workshop/cut/export.zip: the cut's media, timelines and sources. With notes=1 the
// timelines include private notes and comments. It takes check=1 as Home does, and then lists the
// clips whose metadata can't be removed, the gaps, what the EDL lacks, and notes on footage.
// It also reports whether the cut has drafts.
//
// The ZIP has the layout of an OpenTimelineIO bundle, so it can be renamed to .otioz.
func (k *Carrier) Editing(c *web.Call) {
	k.serve(c, func() (download, error) {
		e, err := k.cut(c)
		if err != nil {
			return download{}, err
		}
		name := parcel.Name(cut.ShownTitle(e.Timeline.Title) + " for editing.zip")
		d := download{disposition: mime.FormatMediaType("attachment", map[string]string{"filename": name})}
		media, removedTimecodes := map[cluster.Ref]parcel.File{}, map[cluster.Ref]string{}
		clips := e.Timeline.Clips
		if s := e.Timeline.Soundtrack; s != nil {
			clips = append(slices.Clone(clips), s.Clip)
		}
		d.updates = e.Updates
		d.notInEDL, d.named = notInEDL(&e.Timeline), map[string]cluster.Ref{}
		for _, f := range e.Missing {
			d.named[f.Place.Path()] = f.Ref
		}
		for _, clip := range clips {
			if clip.Gap {
				d.gaps = append(d.gaps, clip.Label())
			}
			if clip.Gap || media[clip.File.Ref].Open != nil {
				continue
			}
			f, cleaned, err := k.forEditor(c.Life, &clip)
			if err != nil {
				return download{}, cut.ErrUnreadable(clip.Label())
			}
			if !cleaned {
				d.uncleaned = append(d.uncleaned, clip.Label())
			}
			timecode, err := k.cameraTimecode(c, &clip)
			if err != nil {
				return download{}, cut.ErrUnreadable(clip.Label())
			}
			if cleaned {
				removedTimecodes[clip.File.Ref] = timecode
			}
			media[clip.File.Ref], d.refs = f, append(d.refs, clip.File.Ref)
		}
		for _, clip := range e.Timeline.Clips {
			for _, note := range footageNotes(&clip, removedTimecodes[clip.File.Ref]) {
				if note = clip.Label() + ": " + note; !slices.Contains(d.notes, note) {
					d.notes = append(d.notes, note)
				}
			}
		}
		d.hasDrafts = slices.ContainsFunc(clips, func(c cut.Clip) bool { return c.Draft })
		d.rendering, d.brokenJoins = d.hasDrafts && e.DraftsRendering, e.BrokenJoins
		if slices.ContainsFunc(clips, func(c cut.Clip) bool { return c.Fill }) {
			d.notes = append(d.notes, fillNote)
		}
		if d.refs == nil && e.Missing == nil {
			return download{}, errEmptyCut
		}
		d.files = func(ctx context.Context) ([]parcel.File, error) {
			content, err := k.packCut(ctx, c, &e, media, removedTimecodes)
			if err != nil || e.Missing == nil {
				return content, err
			}
			return append(content, k.findMissing(ctx, d.named).report(e.Missing[0].Created)...), nil
		}
		return d, nil
	})
}

func (k *Carrier) cut(c *web.Call) (cut.Export, error) {
	if k.cfg.Cut == nil {
		return cut.Export{}, nil
	}
	return k.cfg.Cut(c)
}

func (k *Carrier) packCut(ctx context.Context, c *web.Call, e *cut.Export, files map[cluster.Ref]parcel.File, removedTimecodes map[cluster.Ref]string) ([]parcel.File, error) {
	var used []*cut.Clip
	paths, names := map[cluster.Ref]location{}, uniqueNames{}
	t := timelineOf(e, func(clip *cut.Clip) location {
		if _, ok := paths[clip.File.Ref]; !ok {
			stem, ext := mediaName(clip)
			name := stem + strings.Trim(names.suffix(stem, ext), " ()") + ext
			paths[clip.File.Ref], used = location{Path: "media/" + name, Clip: name}, append(used, clip)
		}
		return paths[clip.File.Ref]
	})
	for i := range t.events {
		t.events[i].removedTimecode = removedTimecodes[t.events[i].File.Ref]
	}
	if err := k.useCameraTimecodes(c, &t); err != nil {
		return nil, err
	}
	var media []parcel.File
	newest := int64(0)
	for _, clip := range used {
		f := files[clip.File.Ref]
		f.Name = paths[clip.File.Ref].Path
		media, newest = append(media, f), max(newest, clip.File.Created)
	}
	all := k.cfg.Takes.All(c)
	t.annotate(all, e.Drafts, k.commentsOf(ctx, c), c.QueryArgs().GetBool("notes"))
	out := append([]parcel.File{
		written("version.txt", newest, []byte("1.0.0")),
		written("content.otio", newest, t.otio()),
		written("Cut.edl", newest, t.edls()[0]), // a cut is within the limits of one list
		written(sourcesFile, newest, k.sources(ctx, c, &t, all, e.Names)),
	}, media...)
	for i := range out {
		out[i].Modified = c.TimeZone.Or(time.UTC).In(out[i].Modified)
	}
	return out, nil
}

var (
	accents    = regexp.MustCompile(`\p{Mn}`)
	nonLetters = regexp.MustCompile(`[^A-Za-z0-9]+`)
)

const maxMediaStem = 60 // bytes

// mediaName returns a name such as "Rooftop_take_3_9f2c1a" and ".mp4", which reads the same as a
// URL and as a path. Its last part comes from the content, so an editor can't relink to another
// file of an earlier export, or mistake stills for a sequence.
func mediaName(clip *cut.Clip) (stem, ext string) {
	ascii := func(s string) string {
		s = nonLetters.ReplaceAllString(accents.ReplaceAllString(norm.NFKD.String(s), ""), "_")
		return strings.Trim(s[:min(len(s), maxMediaStem)], "_")
	}
	ext = path.Ext(clip.File.Place.Name)
	stem = cmp.Or(ascii(strings.TrimSuffix(clip.Name, ext)), "clip")
	return fmt.Sprintf("%s_%.6s", stem, clip.File.Ref), "." + cmp.Or(strings.ToLower(ascii(ext)), clip.Description.Format)
}

// forEditor returns a clip's file, not yet named, with colour tags added if ComfyUI wrote none. Its
// metadata is removed where possible, because it can hold a workflow with API keys, or a location.
func (k *Carrier) forEditor(ctx context.Context, clip *cut.Clip) (_ parcel.File, cleaned bool, _ error) {
	open := func() (editorFile, error) {
		original, content, err := k.cfg.OpenClean(ctx, clip.File.Ref)
		clean := err == nil
		if errors.Is(err, scrub.ErrUnsupported) {
			if original, err = k.cfg.Blobs.Open(ctx, clip.File.Ref); err == nil {
				content = io.NewSectionReader(original, 0, original.Size())
			}
		}
		if err != nil {
			return editorFile{}, err
		}
		if content, err = mediafile.WithColourTags(ctx, content, content.Size(), &clip.Description); err != nil {
			return editorFile{}, errors.Join(err, original.Close())
		}
		return editorFile{content, original, clean}, nil
	}
	file, err := open()
	if err != nil {
		return parcel.File{}, false, err
	}
	f := k.stored(ctx, "", clip.File)
	f.Size, f.Mark = file.Size(), f.Mark+" for editing"
	f.Open = func() (parcel.Contents, error) { return open() }
	return f, file.cleaned, file.Close()
}

type editorFile struct {
	*io.SectionReader
	io.Closer
	cleaned bool
}
