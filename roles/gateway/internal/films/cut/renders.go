package cut

import (
	"cmp"
	"context"
	"encoding/json"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// rendersFolder has a record of each rendered cut, named after the file's content.
const rendersFolder = ".workshop/renders"

// recordGrace is how long a record may exist before its file does.
const recordGrace = time.Hour

const maxRecord = 4 << 20 // bytes

// renderRecord says what a rendered file shows. It is also a version of its film.
type renderRecord struct {
	document
	Film    string             `json:"film"`
	Outline *film.Outline      `json:"outline,omitempty"`
	Rate    mediafile.Fraction `json:"rate"`
	Lengths []int64            `json:"lengths"`       // of each shot, in frames of the file
	Size    [2]int             `json:"size,omitzero"` // the timeline's; zero in a record from an earlier release
}

func recordPath(content cluster.Ref) string { return rendersFolder + "/" + string(content) + ".json" }

// RecordRender saves the timeline that a file was rendered from, and deletes the records of files that are gone.
func (s *Service) RecordRender(ctx context.Context, u cluster.User, content cluster.Ref, t *Timeline) error {
	record := renderRecord{document: *documentOf(t), Film: t.Film, Outline: t.Outline, Rate: t.Rate, Size: [2]int{t.Width, t.Height}}
	for i := range t.Clips {
		record.Lengths = append(record.Lengths, t.Clips[i].Length)
	}
	for _, i := range t.movedJoins() { // The lengths go with the saved trims.
		record.Lengths[i-1] += t.Clips[i-1].EndsEarly
		record.Lengths[i] -= t.Clips[i-1].EndsEarly
	}
	err := s.Film.Documents.Modify(ctx, u, recordPath(content), func() ([]byte, error) { return json.Marshal(record) })
	needed := map[string]bool{recordPath(content): true}
	for _, f := range s.renderedFiles(u) {
		needed[recordPath(f.Ref)] = true
	}
	var records []files.Doc
	s.Tables.Files(func(t *files.Table) { records = t.Docs(u, rendersFolder) })
	for _, d := range records {
		if err == nil && !needed[d.Path] && s.Now().Sub(time.UnixMilli(d.Modified)) > recordGrace {
			_, err = web.Commit(ctx, s.Propose, &files.DeleteDoc{User: u, Path: d.Path})
		}
	}
	return err
}

// renderedFiles returns a user's renders, including deleted ones that can be restored, the newest first.
func (s *Service) renderedFiles(u cluster.User) (rendered []files.File) {
	add := func(f *files.File) {
		if f.Place.Subfolder == RenderFolder {
			rendered = append(rendered, *f)
		}
	}
	s.Tables.Files(func(t *files.Table) {
		t.Results(u, add)
		t.Binned(u, add)
	})
	slices.SortFunc(rendered, func(a, b files.File) int { return cmp.Compare(b.Created, a.Created) })
	return rendered
}

// recordOf returns nil for a file that has no readable, valid record.
func (s *Service) recordOf(ctx context.Context, u cluster.User, f *files.File) *renderRecord {
	if f.Place.Subfolder != RenderFolder {
		return nil
	}
	raw, err := s.Film.Documents.Contents(ctx, u, recordPath(f.Ref), maxRecord)
	r := renderRecord{Film: film.FirstID}
	if err != nil || json.Unmarshal(raw, &r) != nil || r.validate() != nil || !validRate(r.Rate) || len(r.Lengths) != len(r.Shots) ||
		slices.ContainsFunc(r.Lengths, func(n int64) bool { return n < 1 || n > maxFrame }) {
		return nil
	}
	return &r
}

// IsOutdated reports whether a render is known to differ from a timeline in its clips, soundtrack, fades or format settings.
func (s *Service) IsOutdated(ctx context.Context, u cluster.User, f *files.File, t *Timeline) bool {
	r, now := s.recordOf(ctx, u, f), documentOf(t)
	if r == nil {
		return false
	}
	sameClip := func(a, b shot) bool {
		return a.ID == b.ID && a.In == b.In && a.Out == b.Out && a.Muted == b.Muted && a.Fill == b.Fill
	}
	sound := func(d *document) soundtrack {
		s := *cmp.Or(d.Soundtrack, &soundtrack{})
		s.Name, s.Seconds = "", 0
		return s
	}
	size := [2]int{t.Width, t.Height}
	return !slices.EqualFunc(r.Shots, now.Shots, sameClip) || sound(&r.document) != sound(now) || cmp.Or(r.Size, size) != size ||
		r.FadeIn != now.FadeIn || r.FadeOut != now.FadeOut || r.Rate != t.Rate || *cmp.Or(r.Format, now.Format) != *now.Format
}

// RenderTitle returns the title that a cut had when a file was rendered from it, or "" for any other file.
func (s *Service) RenderTitle(ctx context.Context, u cluster.User, f *files.File) string {
	if r := s.recordOf(ctx, u, f); r != nil {
		return ShownTitle(r.Title)
	}
	return ""
}

// ShownTitle returns a cut's title as the pages show it. An untitled film's cut is stored as film.DefaultTitle.
func ShownTitle(title string) string {
	if title == film.DefaultTitle {
		return "Untitled film"
	}
	return title
}
