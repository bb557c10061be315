package storage

import (
	"cmp"
	"context"
	"path"
	"regexp"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/takes"
	gatewaytakes "github.com/ahelme/comfyume/roles/gateway/takes"
)

// maxListed is how many of a person's files are listed.
const maxListed = 30

// Person is one person's usage, in bytes.
type Person struct {
	User    cluster.User `json:"user"`
	Title   string       `json:"title"`
	Removed bool         `json:"removed,omitempty"` // but their files were kept
	Uploads int64        `json:"uploads"`
	Results int64        `json:"results"`
	Models  int64        `json:"models"`
	Total   int64        `json:"total"`
	Largest []File       `json:"largest"`
}

// File is one of a person's largest files. Copies with the same content are listed once.
type File struct {
	ID string `json:"id"`
	// Name is empty unless the instructor may view the person's workspace.
	Name     string     `json:"name,omitempty"`
	Format   string     `json:"format,omitempty"` // such as MOV
	Area     files.Area `json:"area"`
	Size     int64      `json:"size"`
	Created  int64      `json:"created"`
	Copies   int        `json:"copies"`
	Starred  bool       `json:"starred,omitempty"`
	InCut    bool       `json:"in_cut,omitempty"`
	InUse    bool       `json:"in_use,omitempty"`    // by someone else, a handout or a job, so deleting it frees nothing yet
	InBucket bool       `json:"in_bucket,omitempty"` // and not necessarily on a server's disk
}

func fileID(ref cluster.Ref) string { return string(ref[:min(len(ref), 24)]) }

// referenceCounts counts the rows that refer to each blob.
func referenceCounts(m *state.Machine) map[cluster.Ref]int {
	uses := map[cluster.Ref]int{}
	for _, ref := range m.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}}) {
		uses[ref]++
	}
	return uses
}

// storedFiles returns a person's results and uploads, without the files from handouts.
func storedFiles(t *files.Table, u cluster.User) []files.File {
	return slices.DeleteFunc(append(t.Files(u, files.Output), t.Files(u, files.Input)...), func(f files.File) bool { return f.Given != 0 })
}

// owners returns everyone who may have files.
func owners(m *state.Machine) (out []Person) {
	var accounts people.Snapshot
	m.People(func(t *people.Table) { accounts = t.Snapshot() })
	for i, p := range slices.Concat(accounts.Rows, accounts.Gone) {
		out = append(out, Person{User: p.Name, Title: cmp.Or(p.Title, string(p.Name)), Removed: i >= len(accounts.Rows)})
	}
	return out
}

func (a *API) people(ctx context.Context, uses map[cluster.Ref]int) []Person {
	out := []Person{}
	for _, p := range owners(a.Machine) {
		mayLook := p.User == a.Instructor
		a.Machine.Classroom(func(t *classroom.Table) { mayLook = mayLook || t.MayLook(p.User, cluster.Now().UnixMilli()) })
		p.Models = a.Machine.Catalogue().Owned(p.User)
		var refs []cluster.Ref
		inCut := a.inCut(ctx, p.User)
		a.Machine.Takes(func(tt *takes.Table, ft *files.Table) {
			used := ft.Used(p.User)
			p.Uploads, p.Results, p.Total = used.Inputs, used.Outputs, used.Total()+p.Models
			p.Largest, refs = largest(tt, ft, p.User, mayLook, inCut)
		})
		for i, ref := range refs {
			p.Largest[i].InUse, p.Largest[i].InBucket = uses[ref] > p.Largest[i].Copies, a.offloaded(ref)
		}
		if p.Total > 0 {
			out = append(out, p)
		}
	}
	slices.SortStableFunc(out, func(x, y Person) int { return cmp.Compare(y.Total, x.Total) })
	return out
}

// extension matches file extensions that can't be part of a private name.
var extension = regexp.MustCompile(`^\.[A-Za-z0-9]{2,4}$`)

// largest lists a person's largest files, and the blob of each.
func largest(tt *takes.Table, ft *files.Table, u cluster.User, withNames bool, inCut map[string]bool) (out []File, refs []cluster.Ref) {
	all := storedFiles(ft, u)
	slices.SortStableFunc(all, func(x, y files.File) int { return cmp.Or(cmp.Compare(y.Size, x.Size), cmp.Compare(x.Ref, y.Ref)) })
	out = []File{}
	drafts := gatewaytakes.DraftsAndRenders(tt, ft, u, func(cluster.Ref) bool { return false })
	for i := range all {
		f := &all[i]
		if i == 0 || all[i-1].Ref != f.Ref {
			if len(out) == maxListed {
				break
			}
			listed := File{ID: fileID(f.Ref), Area: f.Place.Area, Size: f.Size, Created: f.Created}
			if ext := path.Ext(f.Place.Name); extension.MatchString(ext) {
				listed.Format = strings.ToUpper(ext[1:])
			}
			if withNames {
				listed.Name = f.Place.Path()
			}
			out, refs = append(out, listed), append(refs, f.Ref)
		}
		last := &out[len(out)-1]
		take, _ := tt.Take(u, f.Place.Path())
		if t := drafts[gatewaytakes.FileID(f)]; t != nil && t.Versions.InUse == t.ID && f.Place.Area == files.Output {
			take.Mark = t.EffectiveMark()
			last.InCut = last.InCut || inCut[t.Versions.Draft]
		}
		last.Copies, last.Starred = last.Copies+1, last.Starred || f.Place.Area == files.Output && take.Mark == takes.Star
		last.InCut = last.InCut || inCut[cutID(f)]
	}
	return out, refs
}
