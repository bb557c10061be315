package cut

import (
	"bytes"
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/roles/internal/mediafile"
)

// rendersFolder has a record of each rendered cut, named after the file's content.
const rendersFolder = ".workshop/renders"

const maxRenderRecords = 100

// renderRecord says what a rendered file shows.
type renderRecord struct {
	document
	Rate    mediafile.Fraction `json:"rate"`
	Lengths []int64            `json:"lengths"` // of each shot, in frames of the file
}

func recordPath(content cluster.Ref) string { return rendersFolder + "/" + string(content) + ".json" }

// RecordRender saves the timeline that a file was rendered from, and deletes the oldest records over the limit.
func (s *Service) RecordRender(ctx context.Context, u cluster.User, content cluster.Ref, t *Timeline) error {
	record := renderRecord{document: *documentOf(t), Rate: t.Rate}
	for i := range t.Clips {
		record.Lengths = append(record.Lengths, t.Clips[i].Length)
	}
	raw, err := json.Marshal(record)
	if err != nil {
		return err
	}
	put := &files.PutDoc{User: u, Path: recordPath(content), Size: int64(len(raw))}
	var others []files.Doc
	s.Files(func(table *files.Table) {
		others = slices.DeleteFunc(slices.Clone(table.Docs(u, rendersFolder)), func(d files.Doc) bool { return d.Path == put.Path })
		if table.Inline(put) {
			put.Data = raw
		}
	})
	if put.Data == nil {
		if put.Ref, _, err = s.Blobs.Put(ctx, bytes.NewReader(raw), put.Size); err != nil {
			return err
		}
	}
	_, err = web.Commit(ctx, s.Propose, put)
	slices.SortFunc(others, func(a, b files.Doc) int { return cmp.Compare(b.Modified, a.Modified) })
	for _, d := range others[min(len(others), maxRenderRecords-1):] {
		err = errors.Join(err, s.deleteDocument(ctx, u, d.Path))
	}
	return err
}

// recordOf returns nil for a file that has no readable, valid record.
func (s *Service) recordOf(ctx context.Context, u cluster.User, f *files.File) *renderRecord {
	if f.Place.Subfolder != RenderFolder {
		return nil
	}
	raw, err := s.Documents.Contents(ctx, u, recordPath(f.Ref), 2*MaxRequest)
	var r renderRecord
	if err != nil || json.Unmarshal(raw, &r) != nil || r.validate() != nil || !validRate(r.Rate) || len(r.Lengths) != len(r.Shots) ||
		slices.ContainsFunc(r.Lengths, func(n int64) bool { return n < 1 || n > maxFrame }) {
		return nil
	}
	return &r
}

// RenderTitle returns the title that a cut had when a file was rendered from it, or "" for any other file.
func (s *Service) RenderTitle(ctx context.Context, u cluster.User, f *files.File) string {
	if r := s.recordOf(ctx, u, f); r != nil {
		return r.Title
	}
	return ""
}
