package dependents

import (
	"errors"
	"maps"
	"net/http"
	"slices"
	"sync"
	"time"

	"github.com/google/uuid"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/sharing"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/submit"
	"github.com/ahelme/comfyume/roles/gateway/quota"
	"github.com/ahelme/comfyume/roles/gateway/takes"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// undoTime is how long a gateway remembers what a delete ended. A page offers Undo for seconds, but may be offline.
const undoTime = 10 * time.Minute

// undoLog is only in memory: it holds validated jobs, which a participant could forge in one of their documents.
type undoLog struct {
	mu      sync.Mutex
	deletes map[undoKey]undoEntry
}

type undoKey struct {
	user        cluster.User
	account, id string // see submit.Limits.AccountVersion; a take's or film's ID
}

type undoEntry struct {
	at     time.Time
	items  []item
	undone bool // It is kept so that a repeated Undo succeeds.
}

// edit calls change with the unexpired deletes, and a function that returns the caller's key for an ID.
func (s *Service) edit(c *web.Call, change func(map[undoKey]undoEntry, func(id string) undoKey)) {
	log, account := &s.undoable, s.Submissions.Limits.AccountVersion(c.User)
	log.mu.Lock()
	defer log.mu.Unlock()
	if log.deletes == nil {
		log.deletes = map[undoKey]undoEntry{}
	}
	maps.DeleteFunc(log.deletes, func(_ undoKey, e undoEntry) bool { return s.Now().Sub(e.at) > undoTime })
	change(log.deletes, func(id string) undoKey { return undoKey{c.User, account, id} })
}

type request struct {
	IDs        []string `json:"ids"` // of takes
	ID         string   `json:"id"`  // of a film
	Undo       bool     `json:"undo"`
	Dependents bool     `json:"dependents"`
	IfKnown    bool     `json:"if_known"` // The caller expects no dependents, so a delete that isn't remembered is no error.
}

// RemoveTakes is POST /workshop/takes/remove.
func (s *Service) RemoveTakes(c *web.Call) {
	var r request
	if !c.Read(&r) {
		return
	}
	items, exists := s.ofTakes(c, r.IDs), s.takeIDs(c)
	r.IDs = slices.DeleteFunc(r.IDs, func(id string) bool { return !exists[id] }) // Only real IDs are remembered.
	s.remove(c, r, items, s.Takes.Remove)
}

// CancelRenders wraps a handler that permanently deletes files, and cancels the full renders of the drafts among them.
func (s *Service) CancelRenders(handle func(*web.Call)) func(*web.Call) {
	return func(c *web.Call) {
		before := s.takeIDs(c)
		handle(c)
		after := s.takeIDs(c)
		s.cancel(c, slices.DeleteFunc(s.work(c), func(it item) bool { return !before[it.draft()] || after[it.draft()] }))
	}
}

func (s *Service) takeIDs(c *web.Call) map[string]bool {
	ids := map[string]bool{}
	s.Tables.Files(func(t *files.Table) {
		t.Results(c.User, func(f *files.File) { ids[takes.FileID(f)], ids[takes.SequenceID(f)] = true, true })
	})
	delete(ids, "")
	return ids
}

// RestoreTakes is POST /workshop/takes/restore.
func (s *Service) RestoreTakes(c *web.Call) {
	var r request
	if c.Read(&r) {
		s.restore(c, r, s.Takes.Restore)
	}
}

// DeleteFilm is POST /workshop/films/delete.
func (s *Service) DeleteFilm(c *web.Call) {
	var r request
	if !c.Read(&r) {
		return
	}
	r.IDs = []string{r.ID}
	if r.Undo {
		s.restore(c, r, s.Film.Delete)
		return
	}
	items, _ := s.ofFilm(c, r.ID) // Delete reports a film that is missing or unreadable.
	s.remove(c, r, items, s.Film.Delete)
}

// remove calls handle, and then cancels the items if the request asks for that.
func (s *Service) remove(c *web.Call, r request, items []item, handle func(*web.Call)) {
	handle(c)
	if c.Response.StatusCode() != http.StatusOK {
		return
	}
	if !r.Dependents {
		items = nil
	}
	s.edit(c, func(deletes map[undoKey]undoEntry, key func(string) undoKey) {
		for _, id := range r.IDs {
			if r.Dependents {
				deletes[key(id)] = undoEntry{at: s.Now(), items: deletes[key(id)].items}
			} else if deletes[key(id)].undone {
				delete(deletes, key(id))
			}
		}
		for _, it := range items {
			deletes[key(it.owner)] = undoEntry{at: s.Now(), items: append(deletes[key(it.owner)].items, it)}
		}
	})
	s.cancel(c, items)
}

// cancel replaces the response if it fails.
func (s *Service) cancel(c *web.Call, items []item) {
	cancel := &jobs.Cancel{Reason: jobs.Because(jobs.WhyCancelled, c.User)}
	var commands []cluster.Command
	for _, it := range items {
		if it.render != nil {
			commands = append(commands, &dailies.Withdraw{ID: it.render.Job.ID})
		} else if it.job != nil && !s.mayBeChargedNow(it.job.ID) {
			cancel.IDs = append(cancel.IDs, it.job.ID)
		}
	}
	if cancel.IDs != nil {
		commands = slices.Insert(commands, 0, cluster.Command(cancel)) // first, before a paid job can start
	}
	for _, command := range commands {
		if _, err := web.Commit(c, s.Propose, command); err != nil && cluster.CodeOf(err) != cluster.NotFound {
			c.Fail(err)
			return
		}
	}
}

// mayBeChargedNow reports whether a paid job has been given to a worker, as one can be during the delete.
func (s *Service) mayBeChargedNow(id jobs.ID) (yes bool) {
	s.Tables.Jobs(func(t *jobs.Table) {
		j, _ := t.Job(id)
		yes = mayBeCharged(&j)
	})
	return yes
}

// restore calls handle, and then brings back what the delete ended if the request asks for that.
func (s *Service) restore(c *web.Call, r request, handle func(*web.Call)) {
	handle(c)
	if c.Response.StatusCode() != http.StatusOK {
		return
	}
	items, err := s.forget(c, r.IDs)
	if !r.Dependents {
		return
	}
	if r.IfKnown {
		err = nil
	}
	rendering := map[string]bool{} // A deleted film's drafts can be rendered again before its Undo.
	for _, it := range s.work(c) {
		rendering[it.draft()] = it.draft() != ""
	}
	for _, it := range items {
		if !rendering[it.draft()] {
			err = errors.Join(err, s.bringBack(c, it))
		}
	}
	if err != nil {
		s.Logger.Info("could not undo all of a delete", "user", c.User, "err", err)
		c.Fail(cluster.Errorf(cluster.Conflict, "Restored, but without some of its shares or queued work. Share or queue those again."))
	}
}

// forget removes and returns the items of some deletes. The full render of a take that has been deleted since
// is left for that take's Undo.
func (s *Service) forget(c *web.Call, ids []string) (items []item, err error) {
	err = errors.New("the delete is too old, or was made before a restart or at another gateway")
	s.edit(c, func(deletes map[undoKey]undoEntry, key func(string) undoKey) {
		var all []item
		for _, id := range ids {
			if entry, ok := deletes[key(id)]; ok {
				all, err = append(all, entry.items...), nil
				deletes[key(id)] = undoEntry{at: entry.at, undone: true}
			}
		}
		for _, it := range all {
			if entry, ok := deletes[key(it.draft())]; ok && !entry.undone {
				deletes[key(it.draft())] = undoEntry{at: entry.at, items: append(entry.items, it)}
			} else {
				items = append(items, it)
			}
		}
	})
	return items, err
}

func (s *Service) bringBack(c *web.Call, it item) error {
	switch share, j, row := it.share, it.job, it.render; {
	case share != nil:
		return s.commit(c, 0, &sharing.Put{
			ID: share.ID, Owner: c.User, Take: share.Take, File: share.File, Frames: share.Frames,
			Title: share.Title, To: share.To, Workflow: share.Workflow, AllowUncleaned: share.AllowUncleaned,
		})
	case row != nil && !s.escaped(row.Last()):
		wish := row.Wish
		if row.Tries > 0 { // Its jobs are named after it.
			wish.Job.ID = nextID(wish.Job.ID)
		}
		return s.commit(c, len(wish.Job.Body), &dailies.Ask{Wish: wish})
	case j != nil && !j.APINodes && !s.escaped(j.ID):
		cmd := &jobs.Submit{
			ID: nextID(j.ID), ClientID: j.ClientID, BodyHash: j.BodyHash, Body: j.Body, Inputs: j.Inputs, Classes: j.Classes,
			WorkflowID: j.WorkflowID, Title: j.Title, Priority: j.Priority, Models: j.Models, Form: j.Form, Recipe: j.Recipe,
		}
		release, err := s.Submissions.Reserve(c.User, []*submit.Job{submit.Prepared(cmd)})
		if err != nil {
			return err
		}
		defer release()
		return s.commit(c, len(cmd.Body), cmd)
	}
	return nil
}

// escaped reports whether a job finished, or is still running, although it was to be cancelled.
func (s *Service) escaped(id jobs.ID) (yes bool) {
	s.Tables.Jobs(func(t *jobs.Table) {
		j, ok := t.Job(id)
		yes = ok && j.State != jobs.Cancelled && j.State != jobs.Cancelling
	})
	return yes
}

// nextID names the job that replaces a cancelled one. The log accepts an ID once, so nothing is queued twice.
func nextID(id jobs.ID) jobs.ID {
	id.Prompt = uuid.NewSHA1(uuid.NameSpaceURL, []byte("comfyume:undo:"+id.Prompt)).String()
	return id
}

func (s *Service) commit(c *web.Call, size int, command cluster.Command) error {
	if !s.Quotas.Of(c.User).Log(size + 1<<10) {
		return quota.ErrTooMany
	}
	_, err := web.Commit(c, s.Propose, command)
	return err
}
