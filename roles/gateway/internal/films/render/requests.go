package render

import (
	"context"
	"encoding/json"
	"maps"
	"regexp"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// requestsPath is never deleted, so restoring a participant's files only puts an unused copy beside it.
const requestsPath = ".workshop/render-requests.json"

const (
	maxRequestsSize, maxSnapshotSize = 64 << 10, 4 << 20 // bytes
	maxRequests                      = 40                // beyond this, ended ones are forgotten
)

var validID = regexp.MustCompile(`^[a-z0-9]{1,16}$`)

func snapshotPath(id string) string { return ".workshop/rendering/" + id + ".json" }

// request is a film's latest render. Its owner can write it through /userdata, so it grants nothing:
// resuming repeats every check of a new render.
type request struct {
	status
	Account int64          `json:"account"` // when its owner's account was created
	History string         `json:"history"` // changes when the workshop is restored or taken over
	Gateway cluster.NodeID `json:"gateway"` // holds the lease
	Renewed int64          `json:"renewed"` // milliseconds since 1970
	Attempt int            `json:"attempt"`
}

// heldBy reports whether a job, which may be nil, is the current attempt at an unfinished request.
func (r request) heldBy(j *job) bool {
	return j != nil && r.active() && r.ID == j.request.ID && r.Attempt == j.request.Attempt && r.Gateway == j.request.Gateway
}

// accountOf changes when a username passes to someone else or is restored from an archive, but not with its password.
func (s *Service) accountOf(u cluster.User) int64 {
	var person people.Person
	s.cfg.Tables.People(func(t *people.Table) { person, _ = t.Person(u) })
	return person.Created
}

func (s *Service) history() (name string) {
	if s.cfg.Replica != nil {
		name, _ = s.cfg.Replica.At()
	}
	return name
}

// lockOf returns the lock that is held while a user's requests and this gateway's jobs may disagree.
func (s *Service) lockOf(u cluster.User) *sync.Mutex {
	lock, _ := s.locks.LoadOrStore(u, new(sync.Mutex))
	return lock.(*sync.Mutex)
}

// requests returns the valid requests of a username's present owner, by film ID.
func (s *Service) requests(ctx context.Context, u cluster.User) (all map[string]request, _ error) {
	raw, err := s.cfg.Films.Documents.Contents(ctx, u, requestsPath, maxRequestsSize)
	if json.Unmarshal(raw, &all) != nil || all == nil {
		return map[string]request{}, err
	}
	account := s.accountOf(u)
	maps.DeleteFunc(all, func(film string, r request) bool {
		return r.Account != account || !validID.MatchString(r.ID) || !validID.MatchString(film)
	})
	return all, err
}

// update saves a film's request if change returns true, and reports whether it did. A request that ends loses its snapshot.
func (s *Service) update(ctx context.Context, u cluster.User, film string, change func(*request) bool) (saved bool, _ error) {
	var before, after request
	err := s.cfg.Films.Documents.Modify(ctx, u, requestsPath, func() ([]byte, error) {
		all, err := s.requests(ctx, u)
		before, after = all[film], all[film]
		if saved = err == nil && change(&after); !saved {
			return nil, err
		}
		maps.DeleteFunc(all, func(_ string, r request) bool { return len(all) > maxRequests && !r.active() })
		after.Renewed = s.cfg.Now().UnixMilli()
		all[film] = after
		return json.Marshal(all)
	})
	if err == nil && before.active() && !after.active() {
		s.deleteSnapshot(ctx, u, before.ID)
	}
	return saved && err == nil, err
}

func (s *Service) deleteSnapshot(ctx context.Context, u cluster.User, id string) {
	if _, err := web.Commit(ctx, s.cfg.Propose, &files.DeleteDoc{User: u, Path: snapshotPath(id)}); err != nil {
		s.cfg.Logger.Debug("could not delete a render's copy of its cut", "err", err)
	}
}
