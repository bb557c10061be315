package jobs

import (
	"cmp"
	"iter"
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs/line"
)

// HistoryPerUser bounds the ended jobs that are kept for one user.
const HistoryPerUser = 1000

// Table holds the rows. It is not safe for concurrent use: state.Machine locks.
// What it hands out are copies.
type Table struct {
	rows    map[ID]*Job
	users   map[cluster.User]*account
	all     queue    // every row
	waiting queue    // Pending and Assigned
	active  queue    // those that a worker holds
	orphans []Orphan // oldest first
	counts  Counts
	seq     uint64
	past    past
	spelled bool // see Spelled

	lateResults    bool // see AcceptLateResults
	yieldedResults bool // see AcceptYieldedResults
	keepsCancelled bool // see KeepCancelledBodies
}

// account is what the table remembers of one user.
type account struct {
	number    int64 // submits so far
	endNumber int64 // ends so far
	open      queue
	ended     []*Job   // by EndNumber
	served    []Minute // oldest first
	lanes     []*Lane  // of the open ones, those that are pending
	used      int64    // see Used
	usedAt    int64    // minutes since 1970
	began     int64    // when a worker last started one of the user's jobs
}

// New returns an empty table.
func New() *Table {
	return &Table{
		rows: map[ID]*Job{}, users: map[cluster.User]*account{},
		all: line.By(bySeq), waiting: line.By(byOrder), active: line.By(bySeq), past: newPast(),
	}
}

func (t *Table) account(u cluster.User) *account {
	a := t.users[u]
	if a == nil {
		a = &account{open: line.By(byTurn)}
		t.users[u] = a
	}
	return a
}

// Job returns a row by id. Its Body and other slices are the table's own: they
// are never written in place.
func (t *Table) Job(id ID) (Job, bool) {
	j, ok := t.rows[id]
	if !ok {
		return Job{}, false
	}
	return j.copy(), true
}

// Rows calls f for every row in the order in which they came, until f returns
// false. f must not keep or change the row.
func (t *Table) Rows(f func(*Job) bool) { t.all.Each(f) }

// Waiting calls f for each job that waits for a GPU, in queue order, until f
// returns false. f must not keep or change the row.
func (t *Table) Waiting(f func(*Job) bool) { t.waiting.Each(f) }

// Active returns the jobs that a worker holds, oldest first.
func (t *Table) Active() []Job {
	out := make([]Job, 0, t.active.Len())
	t.active.Each(func(j *Job) bool { out = append(out, j.copy()); return true })
	return out
}

// Held calls f for each job that a worker holds, oldest first, until f returns
// false. f must not keep or change the row.
func (t *Table) Held(f func(*Job) bool) { t.active.Each(f) }

// Open returns a user's jobs that have not ended, in queue order.
func (t *Table) Open(u cluster.User) []Job {
	a := t.users[u]
	if a == nil {
		return nil
	}
	rows := make([]*Job, 0, a.open.Len())
	a.open.Each(func(j *Job) bool { rows = append(rows, j); return true })
	slices.SortFunc(rows, func(x, y *Job) int {
		return cmp.Or(cmp.Compare(x.Order, y.Order), cmp.Compare(x.Seq, y.Seq))
	})
	out := make([]Job, len(rows))
	for i, j := range rows {
		out[i] = j.copy()
	}
	return out
}

// Remaining is a user's jobs that have not ended: ComfyUI's queue_remaining.
func (t *Table) Remaining(u cluster.User) int {
	if a := t.users[u]; a != nil {
		return a.open.Len()
	}
	return 0
}

// History returns a user's ended jobs that are not hidden, oldest first.
func (t *Table) History(u cluster.User) (out []Job) {
	for _, j := range t.Ended(u) {
		if !j.Hidden {
			out = append(out, j.copy())
		}
	}
	slices.Reverse(out)
	return out
}

// Ended are a user's ended jobs, newest first. They must not be kept or changed.
func (t *Table) Ended(u cluster.User) iter.Seq2[int, *Job] {
	return slices.Backward(cmp.Or(t.users[u], &account{}).ended)
}

// Recent returns up to n ended jobs of everybody, newest first, without bodies.
// It leaves out restored jobs.
func (t *Table) Recent(n int, keep func(*Job) bool) []Job {
	var newest []*Job
	for _, a := range t.users {
		for i := len(a.ended) - 1; i >= 0 && i >= len(a.ended)-n; i-- {
			j := a.ended[i]
			if j.Restored {
				continue
			}
			if len(newest) == n && j.Ended < newest[n-1].Ended {
				break // This user's other jobs are older still.
			}
			if keep == nil || keep(j) {
				at, _ := slices.BinarySearchFunc(newest, j, func(x, y *Job) int {
					return cmp.Or(cmp.Compare(y.Ended, x.Ended), cmp.Compare(y.Seq, x.Seq))
				})
				newest = slices.Insert(newest, at, j)[:min(n, len(newest)+1)]
			}
		}
	}
	out := slices.Grow([]Job(nil), len(newest))
	for i, j := range newest {
		out = append(out, j.copy())
		out[i].Body = nil
	}
	return out
}

// Counts are totals over everybody, for pages.
type Counts struct {
	Waiting, Running, Done, Failed, Cancelled int
}

// Count says how many rows are in which state. Hidden rows count: they happened.
// Restored rows don't.
func (t *Table) Count() Counts { return t.counts }

func (c *Counts) add(j *Job, n int) {
	switch s := j.State; {
	case j.Restored:
	case s.Waiting():
		c.Waiting += n
	case s == Done:
		c.Done += n
	case s == Failed:
		c.Failed += n
	case s == Cancelled:
		c.Cancelled += n
	default:
		c.Running += n
	}
}

// insert enters a new row.
func (t *Table) insert(j *Job) {
	t.rows[j.ID] = j
	t.all.Add(j)
	t.place(j)
}

// place files j under its state's indexes; unplace takes it out of them all.
// An ended row is never moved again.
func (t *Table) place(j *Job) {
	a := t.account(j.ID.User)
	t.counts.add(j, 1)
	if j.State.Ended() {
		a.ended = append(a.ended, j)
		t.trim(a, HistoryPerUser)
		return
	}
	a.open.Add(j)
	if j.State == Pending {
		a.enter(j)
	}
	if j.State == Pending || j.State == Assigned {
		t.waiting.Add(j)
	}
	if j.State.Active() {
		t.active.Add(j)
	}
}

func (t *Table) unplace(j *Job) {
	a := t.account(j.ID.User)
	t.counts.add(j, -1)
	a.open.Remove(j)
	if j.State == Pending {
		a.leave(j)
	}
	t.waiting.Remove(j)
	if j.State.Active() {
		t.active.Remove(j)
	}
}

// move changes a job under all indexes.
func (t *Table) move(j *Job, change func(*Job)) {
	t.unplace(j)
	change(j)
	t.place(j)
}

// trim forgets the oldest ended jobs over a bound.
func (t *Table) trim(a *account, most int) {
	for len(a.ended) > most {
		old := a.ended[0]
		t.counts.add(old, -1)
		delete(t.rows, old.ID)
		t.all.Remove(old)
		a.ended = slices.Delete(a.ended, 0, 1)
	}
}
