package userdata

import (
	"context"
	"io"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
)

// Origin says where a workflow came from.
type Origin uint8

// The origins. A user's saved version of a template or handout keeps the origin of the file it replaces.
const (
	OriginUser Origin = iota
	OriginTemplate
	OriginHandout
)

// Source is a workflow from which a user may have queued jobs.
type Source struct {
	Name   string // as in ComfyUI's workflow list, without ".json"
	Origin Origin
	// Created is when the user first saved the workflow, and survives a rename. It is 0 for the workshop's own copy
	// of a template or handout.
	Created  int64
	Modified int64
	Size     int64
	// FileID returns the id with which earlier releases served a template. It is nil for other workflows.
	FileID func() string
	Read   func(context.Context) ([]byte, error)
	// Open streams a workflow that the user saved. It is nil for the others.
	Open func(context.Context) (io.ReadCloser, error)
}

// Sources lists a user's saved workflows, the templates and the user's handouts, in no order. It includes the
// templates and handouts that the user has replaced or deleted, because their takes remain.
func (ud *Store) Sources(u cluster.User) []Source {
	var out []Source
	origins := map[string]Origin{}
	templates := ud.cfg.Templates().ByName
	for _, l := range ud.lent(u) {
		s := Source{
			Name: workflowName(l.path), Origin: OriginHandout, Modified: l.modified, Size: l.size,
			Read: func(context.Context) ([]byte, error) { return l.read() },
		}
		if l.handout == nil {
			s.Origin = OriginTemplate
			if t := templates[strings.TrimPrefix(l.path, workflowsDir+"/")]; t != nil {
				s.FileID = t.FileID
			}
		}
		origins[l.path] = s.Origin
		out = append(out, s)
	}
	var docs []files.Doc
	ud.cfg.Files(func(t *files.Table) { docs = t.Docs(u, workflowsDir) })
	out = slices.Grow(out, len(docs))
	for i := range docs {
		d := &docs[i]
		if d.Gone || !strings.HasSuffix(d.Path, ".json") || strings.HasPrefix(path.Base(d.Path), ".") {
			continue
		}
		out = append(out, Source{
			Name: workflowName(d.Path), Origin: origins[d.Path], Created: d.Created, Modified: d.Modified, Size: d.Size,
			Read: func(ctx context.Context) ([]byte, error) { return ud.Workflow(ctx, u, d.Path) },
			Open: func(ctx context.Context) (io.ReadCloser, error) {
				r, _, err := ud.document(ctx, u, d.Path)
				return r, err
			},
		})
	}
	return out
}

func workflowName(docPath string) string {
	return strings.TrimSuffix(strings.TrimPrefix(docPath, workflowsDir+"/"), ".json")
}
