// Package lastwork finds what somebody worked on last: the workflow that they queued or
// saved, whichever was later. A browser that knows nothing of them begins with it, and so
// does who looks at their ComfyUI.
package lastwork

import (
	"context"
	"encoding/json"
	"fmt"
	"io"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/shots"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/widgets"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// tables are where it stands.
type tables interface {
	Jobs(func(*jobs.Table))
	Files(func(*files.Table))
}

// Finder finds it.
type Finder struct {
	Tables   tables
	Reader   *jobview.Reader
	Document func(c *web.Call, path string) (io.ReadCloser, int64, error)
	Shots    *shots.Index // nil: queued workflows have no names
	// Titles returns a function that gives the name to show for a workflow. It may be nil.
	Titles func() func(name string) string
}

// newest is a user's last job, or the workflow that they saved after it.
func (f *Finder) newest(u cluster.User) (row jobs.Job, _ files.Doc) {
	f.Tables.Jobs(func(t *jobs.Table) {
		for _, j := range append(t.History(u), t.Open(u)...) {
			if j.Created >= row.Created {
				row = j
			}
		}
	})
	return row, f.saved(u)
}

// saved is the workflow that a user saved last.
func (f *Finder) saved(u cluster.User) (doc files.Doc) {
	f.Tables.Files(func(t *files.Table) {
		for _, d := range t.Docs(u, "workflows") {
			if !d.Gone && strings.HasSuffix(d.Path, ".json") && !strings.HasSuffix(d.Path, "/.index.json") && d.Modified > doc.Modified {
				doc = d
			}
		}
	})
	return doc
}

// Saved is GET /workshop/desk for scripts: the name of the workflow that c.User saved last, as
// ComfyUI's list has it, and when; "" if there is none. "last" names what Workflow returns.
func (f *Finder) Saved(c *web.Call) {
	doc := f.saved(c.User)
	title := nameOf(doc)
	if f.Titles != nil {
		title = f.Titles()(title)
	}
	last, isSaved := f.name(c)
	c.Answer(struct {
		Shot  string `json:"shot"`
		At    int64  `json:"at"`
		Last  string `json:"last"`
		Title string `json:"shot_title,omitempty"`
		Saved bool   `json:"last_saved,omitempty"` // "last" is a saved file, not a run
	}{nameOf(doc), doc.Modified, last, title, isSaved})
}

func nameOf(doc files.Doc) string {
	return strings.TrimSuffix(strings.TrimPrefix(doc.Path, "workflows/"), ".json")
}

// name returns the name of the workflow that Workflow returns, or "" if it has none.
func (f *Finder) name(c *web.Call) (name string, isSaved bool) {
	row, doc := f.newest(c.User)
	switch {
	case row.Created <= doc.Modified || f.queued(c, &row) == nil:
		return nameOf(doc), doc.Path != ""
	case f.Shots == nil:
		return "", false
	}
	return f.Shots.Of(c, c.User).Lookup(row.WorkflowID, row.Recipe.Model).Name, false
}

// Mark changes when there is something newer.
func (f *Finder) Mark(u cluster.User) string {
	row, doc := f.newest(u)
	return fmt.Sprint(row.Created, doc.Modified)
}

// Workflow is what c.User queued or saved last, nil if that was nothing.
func (f *Finder) Workflow(c *web.Call) []byte {
	row, doc := f.newest(c.User)
	if row.Created > doc.Modified {
		if raw := f.queued(c, &row); raw != nil {
			return raw
		}
	}
	if doc.Path == "" {
		return nil
	}
	r, _, err := f.Document(c, doc.Path)
	if err != nil {
		return nil
	}
	defer r.Close()
	raw, err := io.ReadAll(r)
	if raw = written.UTF8(raw); err != nil || !json.Valid(raw) {
		return nil
	}
	return raw
}

// queued is the workflow that a page sent with a job, nil if a program sent none.
func (f *Finder) queued(ctx context.Context, j *jobs.Job) []byte {
	e, err := f.Reader.Entry(ctx, j)
	if err != nil {
		return nil
	}
	return widgets.Reopenable(comfy.Canvas(e.Prompt.ExtraData))
}
