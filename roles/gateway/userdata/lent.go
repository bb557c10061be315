package userdata

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"path"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/written"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// lent is a workflow that stands among a person's documents without being one of them: a
// template of the workshop, or what the instructor handed out.
type lent struct {
	path     string
	size     int64
	modified int64
	theirs   bool // what the person saved or deleted there has taken its place, or the instructor has hidden it
	read     func() ([]byte, error)
	handout  *classroom.Handout // nil for a template
}

// lent lists what stands among a person's documents.
func (ud *Store) lent(u cluster.User) []lent {
	var given []classroom.Handout
	ud.cfg.Classroom(func(t *classroom.Table) { given = t.HandoutsOf(u) })
	templates := ud.cfg.Templates()
	out := make([]lent, 0, len(templates.ByName)+len(given))
	ud.cfg.Files(func(ft *files.Table) {
		for name, t := range templates.ByName {
			l := lent{path: workflowsDir + "/" + name, size: int64(len(t.Data)), modified: t.ModTime.UnixMilli(), read: func() ([]byte, error) {
				return templates.Served(name, ud.classes()), nil
			}}
			_, l.theirs = ft.Doc(u, l.path)
			l.theirs = l.theirs || templates.Hidden[name]
			out = append(out, l)
		}
		for _, h := range given {
			l := lent{size: h.Size, modified: h.At, read: func() ([]byte, error) { return ud.servedHandout(&h) }, handout: &h}
			l.path, l.theirs = placeOf(ft, u, &h)
			out = append(out, l)
		}
	})
	return out
}

// servedHandout returns a handout's workflow, repaired like a template. Earlier releases stored it with its API keys.
func (ud *Store) servedHandout(h *classroom.Handout) ([]byte, error) {
	raw, err := comfy.Unpack(h.Data)
	if err != nil {
		return nil, err
	}
	raw, _ = ud.RemoveKeys(raw)
	repaired, _ := saved.Repair(raw) // the instructor was told of the problems when handing it out
	return repaired, nil
}

// RemoveKeys is saved.RemoveKeys with the workshop's node definitions.
func (ud *Store) RemoveKeys(flow []byte, related ...[]byte) (clean []byte, found bool) {
	return saved.RemoveKeys(flow, ud.classes(), related...)
}

func (ud *Store) classes() *workflow.ObjectInfo {
	if ud.cfg.Classes == nil {
		return nil
	}
	return ud.cfg.Classes()
}

// lentAt is what stands at a path of a person's documents, also if they have put something
// else there since.
func (ud *Store) lentAt(u cluster.User, path string) (lent, bool) {
	all := ud.lent(u)
	i := slices.IndexFunc(all, func(l lent) bool { return l.path == path })
	if i < 0 {
		return lent{}, false
	}
	return all[i], true
}

// classDir is where handouts show up.
const classDir = workflowsDir + "/Class/"

// placeOf is where a handout stands among a person's documents, and whether what they saved
// or deleted there has taken its place. What they had there before it came keeps its name,
// and the handout gets the next free one. All gateways say the same: it follows from the
// tables alone. Pages list an app by the end of its name.
func placeOf(ft *files.Table, u cluster.User, h *classroom.Handout) (path string, theirs bool) {
	plain, isApp := strings.CutSuffix(h.Name, ".app")
	end := ".json"
	if isApp {
		end = ".app.json"
	}
	name := fmt.Sprintf("%02d %s", h.Number, plain)
	if h.Step > 0 {
		name = fmt.Sprintf("%s, step %d", name, h.Step)
	}
	path = classDir + name + end
	for n := 2; ; n++ {
		d, taken := ft.Doc(u, path)
		if !taken || d.Created > h.At {
			return path, taken
		}
		path = fmt.Sprintf("%s%s (%d)%s", classDir, name, n, end)
	}
}

// Handout is a workflow that the instructor gave, as a person finds it.
type Handout struct {
	Number int64  `json:"number"`
	Name   string `json:"name"`
	Note   string `json:"note,omitempty"`
	Path   string `json:"path"` // of the document
	Step   int64  `json:"step,omitempty"`
	Lesson string `json:"lesson,omitempty"`
	Actor  string `json:"actor"`
	At     int64  `json:"at"`
	Size   int64  `json:"size"`
	Opened bool   `json:"opened"`
	Saved  bool   `json:"saved"` // there is a copy of their own in its place
}

// Handouts are those of a person that they have not deleted, the newest last.
func (ud *Store) Handouts(u cluster.User) (out []Handout) {
	for _, l := range ud.lent(u) {
		if h := l.handout; h != nil && !(l.theirs && ud.deleted(u, l.path)) {
			out = append(out, Handout{h.Number, h.Name, h.Note, l.path, h.Step, h.Lesson, h.Actor, h.At, h.Size, opened(h, u), l.theirs})
		}
	}
	return out
}

func (ud *Store) deleted(u cluster.User, path string) (gone bool) {
	ud.cfg.Files(func(t *files.Table) { d, _ := t.Doc(u, path); gone = d.Gone })
	return gone
}

func opened(h *classroom.Handout, u cluster.User) bool {
	return slices.ContainsFunc(h.Opened, func(o classroom.Opening) bool { return o.User == u })
}

// Workflow is one in somebody's ComfyUI.
type Workflow struct {
	Path     string `json:"path"`
	Name     string `json:"name"`
	Modified int64  `json:"modified"`
	Template bool   `json:"template,omitempty"` // the workshop's, not the person's own
}

// Workflows are a person's own and the workshop's templates, the newest first.
func (ud *Store) Workflows(u cluster.User) []Workflow {
	out, isLent := []Workflow{}, map[string]bool{}
	for _, l := range ud.lent(u) {
		isLent[l.path] = !l.theirs
	}
	for _, f := range ud.tree(u, workflowsDir) {
		name, ok := strings.CutSuffix(strings.TrimPrefix(f.Path, workflowsDir+"/"), ".json")
		if ok && !strings.HasPrefix(path.Base(name), ".") && !strings.HasPrefix(f.Path, classDir) {
			out = append(out, Workflow{f.Path, name, f.Modified, isLent[f.Path]})
		}
	}
	slices.SortStableFunc(out, func(a, b Workflow) int { return cmp.Compare(b.Modified, a.Modified) })
	return out
}

// Workflow reads one of them.
func (ud *Store) Workflow(ctx context.Context, u cluster.User, path string) ([]byte, error) {
	r, _, err := ud.document(ctx, u, path)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	raw, err := io.ReadAll(r)
	return written.UTF8(raw), err
}

// OpenHandout marks the handout at a path as opened, and gives the caller its input files. It does nothing for
// other documents, or for a viewer.
func (ud *Store) OpenHandout(c *web.Call, path string) {
	if l, ok := ud.lentAt(c.User, path); ok && l.handout != nil && !l.theirs && c.ID.LooksAt() == "" {
		ud.noteOpened(c, l.handout)
	}
}

// noteWithin bounds how long a handout that is opened waits for its files to be entered.
const noteWithin = 3 * time.Second

// noteOpened enters who opens a handout, and puts the files that it loads among theirs: never
// in the place of one of theirs. It does so before the page gets the workflow, which asks for
// them at once. The page gets it in any case; opening it again tries again.
func (ud *Store) noteOpened(c *web.Call, h *classroom.Handout) {
	var cmds []cluster.Command
	var lack []files.File
	ud.cfg.Files(func(t *files.Table) {
		for _, in := range h.Inputs {
			if p := files.PlaceOf(files.Input, in.Name); !has(t, c.User, p) {
				lack = append(lack, files.File{Place: p, Ref: in.Ref, Size: in.Size, Created: h.At, Given: h.Number})
			}
		}
	})
	if len(lack) > 0 {
		cmds = append(cmds, &files.Adopt{User: c.User, Files: lack})
	}
	if !opened(h, c.User) {
		cmds = append(cmds, &classroom.Opened{User: c.User, Number: h.Number})
	}
	if len(cmds) == 0 {
		return
	}
	ctx, cancel := context.WithTimeout(c, noteWithin)
	defer cancel()
	if _, err := ud.cfg.Propose.Propose(ctx, cmds...); err != nil {
		ud.cfg.Logger.Warn("could not add a handout's input files or mark the handout as opened", "user", c.User, "handout", h.Number, "files", len(lack), "err", err)
	}
}

func has(t *files.Table, u cluster.User, p files.Place) bool { _, ok := t.File(u, p); return ok }
