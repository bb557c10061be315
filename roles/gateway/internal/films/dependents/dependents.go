// Package dependents finds what relies on a take or a film, so that a page can warn before deleting it. A delete can
// also cancel the work that it makes pointless, and its Undo then brings that work and the take's shares back.
//
// A delete never cancels a paid job that has been given to a worker, and Undo never queues a paid job.
package dependents

import (
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/sharing"
	rows "github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/system"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/cut"
	"github.com/ahelme/comfyume/roles/gateway/internal/films/film"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/shared"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// Service is safe for concurrent use. All exported fields are required.
type Service struct {
	*system.System
	Takes       *takes.Desk
	Film        *film.Service
	Shares      shared.Tables
	Submissions *submit.Service

	undoable undoLog
}

// item is something that a delete ends. One of share, job and render is set.
type item struct {
	owner  string // the ID of the take or film whose Undo brings it back
	share  *sharing.Share
	job    *jobs.Job
	render *dailies.Daily
}

// draft returns the ID of the take that the item renders in full, or "".
func (it item) draft() string {
	switch {
	case it.job != nil:
		return it.job.Recipe.Provenance.FinalOf
	case it.render != nil:
		return it.render.Job.Recipe.Provenance.FinalOf
	}
	return ""
}

func mayBeCharged(j *jobs.Job) bool { return j.APINodes && j.State.Active() }

// work returns the caller's jobs and overnight renders that a delete may cancel.
func (s *Service) work(c *web.Call) (all []item) {
	s.Tables.Dailies(func(night *dailies.Table, t *jobs.Table) {
		for _, j := range t.Open(c.User) {
			if j.State != jobs.Cancelling && j.Priority != jobs.Overnight && !mayBeCharged(&j) {
				all = append(all, item{job: &j})
			}
		}
		for _, row := range night.All() {
			if row.Job.ID.User == c.User && !row.State.Ended() {
				all = append(all, item{render: &row})
			}
		}
	})
	return all
}

// ofTakes returns the takes' shares, and their full renders whether waiting or running.
func (s *Service) ofTakes(c *web.Call, ids []string) (found []item) {
	for _, it := range s.work(c) {
		if it.owner = it.draft(); it.owner != "" && slices.Contains(ids, it.owner) {
			found = append(found, it)
		}
	}
	s.Shares.Sharing(func(t *sharing.Table, _ *files.Table) {
		for _, share := range t.Shares(sharing.Participant(c.User)) {
			file := takes.FileID(&files.File{Place: share.File.Place, Ref: share.File.Ref}) // My files lists a sequence's frames.
			at := slices.IndexFunc(ids, func(id string) bool { return id == share.Take || id == file })
			if share.Owner == c.User && !share.To.Empty() && at >= 0 {
				found = append(found, item{owner: ids[at], share: &share})
			}
		}
	})
	return found
}

// ofFilm returns the work in a film's shots that hasn't started.
func (s *Service) ofFilm(c *web.Call, id string) (found []item, _ error) {
	f, err := s.Film.CurrentOrDeleted(c, c.User, id)
	if err != nil {
		return nil, err
	}
	list := s.Film.Shots.Of(c, c.User)
	has := func(shot, model string) bool { return shot != "" && f.Has(list.Lookup(shot, model).Key) }
	for _, it := range s.work(c) {
		it.owner = id
		if j, r := it.job, it.render; j != nil && j.State.Waiting() && has(j.WorkflowID, j.Recipe.Model) ||
			r != nil && !r.State.AtWork() && has(r.Job.WorkflowID, r.Job.Recipe.Model) {
			found = append(found, it)
		}
	}
	return found, nil
}

// countHeld counts the full renders that a delete puts on hold, because they wait for one that it cancels or for
// one of its takes. They aren't cancelled: they resume after Undo, or can be rendered without the join.
func (s *Service) countHeld(c *web.Call, ids []string, cancelled []item) int {
	gone := slices.Clone(ids)
	for _, it := range cancelled {
		gone = append(gone, it.draft())
	}
	work, direct := s.work(c), len(gone)
	for i := 0; i < len(gone); i++ {
		for _, it := range work {
			if r := it.render; r != nil && r.State == dailies.Following && r.Join.Take == gone[i] && !slices.Contains(gone, it.draft()) {
				gone = append(gone, it.draft())
			}
		}
	}
	return len(gone) - direct
}

type cutUse struct {
	Film    string `json:"film"`
	Title   string `json:"title"`
	Deleted bool   `json:"deleted,omitempty"`
}

type report struct {
	Cuts       []cutUse `json:"cuts,omitempty"`
	References []string `json:"references,omitempty"`
	Takes      int      `json:"takes"` // that load the files, and so can't be varied without them
	Shares     int      `json:"shares"`
	Jobs       int      `json:"jobs"`
	Paid       int      `json:"paid"` // among Jobs
	Overnight  int      `json:"overnight"`
	Held       int      `json:"held"` // see countHeld
}

func (r *report) count(items []item) {
	for _, it := range items {
		switch {
		case it.share != nil:
			r.Shares++
		case it.render != nil && it.render.Join.Now:
			r.Jobs++
		case it.render != nil:
			r.Overnight++
		case it.job.APINodes:
			r.Jobs, r.Paid = r.Jobs+1, r.Paid+1
		default:
			r.Jobs++
		}
	}
}

// Get is GET /workshop/dependents?takes=ID,ID. Without takes, it reports on the request's film.
func (s *Service) Get(c *web.Call) {
	var out report
	var err error
	if ids := string(c.QueryArgs().Peek("takes")); ids != "" {
		out, err = s.reportTakes(c, strings.Split(ids, ","))
	} else {
		out, err = s.reportFilm(c)
	}
	if err != nil {
		c.Fail(err)
		return
	}
	c.Response.Header.Set("Cache-Control", "no-store")
	c.Answer(out)
}

func (s *Service) reportFilm(c *web.Call) (out report, _ error) {
	f, err := s.Film.Selected(c)
	if err != nil {
		return out, err
	}
	items, err := s.ofFilm(c, f.ID)
	out.count(items)
	out.Held = s.countHeld(c, nil, items)
	return out, err
}

// gaps returns the IDs that a cut can't play once these are deleted. A draft's ID stands for all of its versions.
func (s *Service) gaps(u cluster.User, ids []string) []string {
	gone, kept := slices.Clone(ids), map[string]bool{}
	s.Tables.Takes(func(tt *rows.Table, ft *files.Table) {
		for id, t := range takes.DraftsAndRenders(tt, ft, u, func(cluster.Ref) bool { return false }) {
			if slices.Contains(ids, id) {
				gone = append(gone, t.Versions.Draft)
			} else {
				kept[t.Versions.Draft] = true
			}
		}
	})
	return slices.DeleteFunc(gone, func(id string) bool { return kept[id] })
}

func (s *Service) reportTakes(c *web.Call, ids []string) (out report, _ error) {
	films, err := s.Film.ListWithDeleted(c, c.User)
	if err != nil {
		return out, err
	}
	gaps := s.gaps(c.User, ids)
	for _, f := range films {
		if slices.ContainsFunc(cut.SavedIDs(f), func(id string) bool { return slices.Contains(gaps, id) }) {
			out.Cuts = append(out.Cuts, cutUse{f.ID, f.Title, f.Deleted != 0})
		}
	}
	references, err := s.Film.References(c, c.User)
	for _, r := range references {
		if slices.Contains(ids, takes.SourceID(&files.File{Place: files.PlaceOfValue(r.Value), Ref: r.Content})) {
			out.References = append(out.References, r.Name)
		}
	}
	out.Takes = s.Takes.CountLoading(c, ids)
	out.count(s.ofTakes(c, ids))
	out.Held = s.countHeld(c, ids, nil)
	return out, err
}
