package dailies

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// KindRelease is the kind of Release, since level 17.
const KindRelease cluster.Kind = 705

// Following is the state of a render that waits for the full render of the shot that it continues. Its row keeps
// its inputs stored, and no GPU is given to it.
const Following State = "following"

// Join makes a render start from a frame of another draft's full render.
type Join struct {
	Take  string `cbor:"1,keyasint"` // the ID of that draft
	Frame int64  `cbor:"2,keyasint,omitempty"`
	Now   bool   `cbor:"3,keyasint,omitempty"` // it then enters the queue, and doesn't wait for the night
}

// Release ends the wait of a render that is Following. Only the first one for a render succeeds.
type Release struct {
	Job jobs.Submit `cbor:"1,keyasint"` // replaces the job that has its ID
}

// Kind of Release.
func (Release) Kind() cluster.Kind { return KindRelease }

func (c *Release) plan(t *Table, _ int64) (func(), cluster.Command, error) {
	d := t.find(c.Job.ID)
	switch {
	case d == nil || d.State != Following:
		return nil, nil, cluster.Errorf(cluster.Stale, "This render is no longer waiting for another shot.")
	case len(c.Job.Body) == 0 || len(c.Job.Body) > jobs.MaxBody:
		return nil, nil, cluster.Errorf(cluster.Invalid, "invalid overnight render")
	case d.Join.Now:
		return func() { t.rows = slices.DeleteFunc(t.rows, func(d Daily) bool { return d.Job.ID == c.Job.ID }) }, &c.Job, nil
	}
	return func() { d.Job, d.Join, d.State = c.Job, Join{}, Waiting }, nil, nil
}

// Followers lists the renders that enter the queue as soon as the shot before them is rendered.
func (t *Table) Followers() (ids []jobs.ID) {
	for i := range t.rows {
		if d := &t.rows[i]; d.State == Following && d.Join.Now {
			ids = append(ids, d.Job.ID)
		}
	}
	return ids
}

// releaseTime is how long a gateway may need to extract a frame and release the next render of a chain.
const releaseTime = time.Minute

// NeedsGPU reports whether a render has a GPU at night, waits for one, or is about to. A follower may be
// several shots behind the queued render, which rents no machine itself if it is left over from class.
func (d *Daily) NeedsGPU(jt *jobs.Table, now int64) bool {
	if d.State != Following {
		return !d.State.Ended()
	}
	if d.Join.Now {
		return false
	}
	mayPrecede := func(j *jobs.Job) bool { return j.ID.User == d.Job.ID.User && j.Recipe.Provenance.FinalOf != "" }
	queued := false
	search := func(j *jobs.Job) bool {
		queued = queued || mayPrecede(j)
		return !queued
	}
	jt.Held(search)
	jt.Waiting(search)
	for _, j := range jt.Ended(d.Job.ID.User) {
		if now-j.Ended > releaseTime.Milliseconds() {
			break
		}
		if j.State == jobs.Done && mayPrecede(j) {
			return true
		}
	}
	return queued
}
