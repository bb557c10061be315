package takes

import (
	"cmp"
	"maps"
	"path"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Collect enters what an ended job of a user has made. Without a prompt, and for somebody who has
// no takes yet, that is what all of them have made: an update or another history brought it.
// Each take gets the next number of its shot, in the order in which the files were stored.
func (t *Table) Collect(u cluster.User, prompt string, ft *files.Table, jt *jobs.Table) {
	t.collect(jobs.ID{User: u, Prompt: prompt}, ft, jt, false)
}

// CollectByNode is Collect since level 17. It numbers one job's takes in the order of their Save
// nodes' IDs, because ComfyUI runs those nodes in no fixed order.
func (t *Table) CollectByNode(id jobs.ID, ft *files.Table, jt *jobs.Table) {
	t.collect(id, ft, jt, true)
}

// sortByNode keeps the order of the jobs, and of each node's files. Shorter IDs come first, so that 9 precedes 10.
func sortByNode(all []*files.File) {
	position := map[string]int{} // of each job's first file
	for i, f := range slices.Backward(all) {
		position[f.Prompt] = i
	}
	slices.SortStableFunc(all, func(a, b *files.File) int {
		x, _, _ := strings.Cut(a.Item, "/")
		y, _, _ := strings.Cut(b.Item, "/")
		return cmp.Or(cmp.Compare(position[a.Prompt], position[b.Prompt]), cmp.Compare(len(x), len(y)), cmp.Compare(x, y))
	})
}

func (t *Table) collect(id jobs.ID, ft *files.Table, jt *jobs.Table, byNode bool) {
	u, prompt := id.User, id.Prompt
	if len(t.homes[u]) == 0 {
		prompt = ""
	}
	var fresh []*files.File
	made := map[string]jobs.Job{}
	ft.Results(u, func(f *files.File) {
		if f.Prompt == "" || prompt != "" && f.Prompt != prompt {
			return
		}
		if row := t.homes[u][f.Place.Path()]; row != nil && row.Prompt == f.Prompt {
			if byNode && prompt != "" && row.History == "" { // A paid job's history can arrive after it has ended.
				j, _ := jt.Job(id)
				row.History = j.History
			}
			return
		}
		if j, ok := jt.Job(jobs.ID{User: u, Prompt: f.Prompt}); ok && j.State.Ended() {
			fresh, made[f.Prompt] = append(fresh, f), j
		}
	})
	if len(fresh) == 0 {
		return
	}
	slices.SortFunc(fresh, func(a, b *files.File) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Place.Path(), b.Place.Path()))
	})
	if byNode {
		sortByNode(fresh)
	}
	last, titles := t.lastNumbers(u), t.shotTitles(u)
	sequences := map[[3]string]int64{} // the number that the frames of a sequence share
	for _, f := range fresh {
		row, j := t.row(u, f.Place.Path()), made[f.Prompt]
		if row.Prompt != "" { // of a file that had this name before
			*row = Take{Path: row.Path}
		}
		row.Prompt, row.History, row.Shot, row.Worker, row.Price = f.Prompt, j.History, j.WorkflowID, j.Worker, j.Price
		row.Seed, row.Model, row.Steps, row.Words = j.Recipe.Seed, j.Recipe.Model, j.Recipe.Steps, j.Recipe.Words
		row.Provenance, row.ShotTitle = j.Recipe.Provenance, titles[row.Shot]
		if j.Started > 0 && !j.NoGPU {
			row.GPUTime = max(0, cmp.Or(j.GpuDone, j.Ended)-j.Started)
		}
		if row.Shot == "" || f.Origin.Role == files.RoleCompanion || byNode && f.IsLatent() { // files have roles since level 8
			continue
		}
		if row.Provenance.Version { // It has its draft's number.
			continue
		}
		sequence := [3]string{f.Prompt, f.Origin.Series, path.Dir(f.Item)}
		if n := sequences[sequence]; n > 0 && f.Origin.Role == files.RoleFrame {
			row.Number = n
			continue
		}
		last[row.Shot]++
		row.Number = last[row.Shot]
		if f.Origin.Role == files.RoleFrame {
			sequences[sequence] = row.Number
		}
	}
}

// Follow lets a user's takes go with their files, which a command of that table has changed.
func (t *Table) Follow(cmd cluster.Command, ft *files.Table) {
	switch c := cmd.(type) {
	case *files.Clear:
		delete(t.homes, c.User)
	case *files.Remove:
		for _, f := range c.Files {
			t.leave(c.User, f.Place, ft)
		}
	case *files.PutInput: // uploads can replace results
		t.leave(c.User, c.Place, ft)
	case *files.Expire: // with those that could have come back
		kept := map[string]bool{}
		keep := func(f *files.File) { kept[f.Place.Path()] = true }
		ft.Results(c.User, keep)
		ft.Binned(c.User, keep)
		maps.DeleteFunc(t.homes[c.User], func(path string, _ *Take) bool { return !kept[path] })
	}
}

// leave forgets the take of a file that is gone, or is no result any more.
func (t *Table) leave(u cluster.User, p files.Place, ft *files.Table) {
	if f, there := ft.File(u, p); p.Area == files.Output && (!there || f.Prompt == "") {
		delete(t.homes[u], p.Path())
	}
}

// row is the take of a file, made if need be.
func (t *Table) row(u cluster.User, path string) *Take {
	home := t.home(u)
	if home[path] == nil {
		home[path] = &Take{Path: path}
	}
	return home[path]
}
