package jobs

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// Plan checks a command against the table without touching it and returns the
// change to make, which cannot fail. touched are the rows that will move; now
// is the entry's time in milliseconds. A command of another table gives nil.
// Each command has its own method, such as [Submit.plan].
func (t *Table) Plan(cmd cluster.Command, now int64) (mutate func() any, touched []ID, err error) {
	c, ours := cmd.(interface {
		plan(t *Table, now int64) (change func() any, touched []ID, err error)
	})
	if !ours {
		return nil, nil, nil
	}
	change, touched, err := c.plan(t, now)
	if err != nil {
		return nil, nil, err
	}
	return func() any {
		t.expire(now)
		return change()
	}, touched, nil
}

func checkID(id ID) error {
	if !id.User.Valid() || !ValidPromptID(id.Prompt) {
		return cluster.Errorf(cluster.Invalid, "a job needs a username and a prompt ID of 1 to %d letters, digits, '-', '_' or '.'", MaxPromptID)
	}
	return nil
}

func checkBody(b []byte) error {
	if len(b) == 0 || len(b) > MaxBody {
		return cluster.Errorf(cluster.TooLarge, "this workflow is %d kB after compression; the limit is %d kB", len(b)>>10, MaxBody>>10)
	}
	return nil
}

func (c *Submit) plan(t *Table, now int64) (func() any, []ID, error) {
	if err := checkID(c.ID); err != nil {
		return nil, nil, err
	}
	if old, ok := t.rows[c.ID]; ok {
		if old.BodyHash != c.BodyHash {
			return nil, nil, cluster.Errorf(cluster.Conflict, "prompt_id %s has already been used for a different workflow", c.ID.Prompt)
		}
		answer := Accepted{Number: old.Number, Seq: old.Seq, Replay: true, Epoch: old.Epoch}
		return func() any { return answer }, nil, nil
	}
	if err := checkBody(c.Body); err != nil {
		return nil, nil, err
	}
	if c.MaxWaiting > 0 && uint64(t.waiting.Len()) >= c.MaxWaiting {
		return nil, nil, cluster.Errorf(cluster.Quota, "The queue is full (%d jobs waiting). Try again when some have finished.", t.waiting.Len())
	}
	touched := []ID{c.ID}
	if c.Front {
		for _, group := range t.places(c.ID.User) {
			if group[0].Priority == c.Priority {
				touched = appendIDs(touched, group)
			}
		}
	}
	return func() any {
		t.seq++
		a := t.account(c.ID.User)
		a.number++
		if c.Form != "" && a.open.Len() == 0 {
			t.catchUp(a, now)
		}
		j := &Job{
			ID: c.ID, Seq: t.seq, Order: int64(t.seq), Number: a.number, State: Pending, ClientID: c.ClientID,
			BodyHash: c.BodyHash, Body: c.Body, Inputs: c.Inputs, Classes: c.Classes, WorkflowID: cluster.Clip(c.WorkflowID, 200),
			Title: cluster.Clip(c.Title, 200), Priority: c.Priority, APINodes: c.APINodes, Secrets: c.Secrets, Created: now,
			Models: c.Models, Form: cluster.Clip(c.Form, 64), Recipe: c.Recipe.clip(), PaidOnly: c.PaidOnly,
		}
		t.insert(j)
		if c.Front {
			t.exchange(t.ownFront(c.ID.User, []*Job{j}))
		}
		return Accepted{Number: j.Number, Seq: j.Seq, Epoch: j.Epoch}
	}, touched, nil
}

func (c *Assign) plan(t *Table, now int64) (func() any, []ID, error) {
	j, ok := t.rows[c.Lease.Job]
	if !ok {
		return nil, nil, cluster.Errorf(cluster.NotFound, "no job %s", c.Lease.Job)
	}
	if j.State != Pending && j.State != Assigned {
		return nil, nil, cluster.Errorf(cluster.Stale, "job %s is %s", j.ID, j.State)
	}
	if c.Lease.Epoch != j.Epoch+1 || c.Lease.Worker == "" {
		return nil, nil, cluster.Errorf(cluster.Stale, "cannot assign job %s (current epoch: %d)", j.ID, j.Epoch)
	}
	return func() any {
		t.move(j, func(j *Job) {
			j.retire()
			j.State, j.Worker, j.Epoch, j.Assigned = Assigned, c.Lease.Worker, c.Lease.Epoch, now
			j.Reason, j.NotBefore, j.NoGPU = "", 0, c.NoGPU
		})
		return nil
	}, []ID{j.ID}, nil
}

func (c *Started) plan(t *Table, now int64) (func() any, []ID, error) {
	j, err := t.leased(c.Lease)
	if err != nil {
		return nil, nil, err
	}
	if j.State == Running {
		return func() any { return nil }, nil, nil
	}
	if j.State != Assigned {
		return nil, nil, cluster.Errorf(cluster.Stale, "job %s is %s", j.ID, j.State)
	}
	return func() any {
		t.move(j, func(j *Job) { j.State, j.Started, j.Price = Running, now, c.Price })
		t.began(j)
		return nil
	}, []ID{j.ID}, nil
}

func (c *GpuDone) plan(t *Table, now int64) (func() any, []ID, error) {
	j, err := t.leased(c.Lease)
	if err != nil {
		return nil, nil, err
	}
	switch {
	case j.State == Running:
		return func() any {
			t.charge(j, now)
			t.move(j, func(j *Job) { j.State, j.GpuDone = Storing, now })
			return nil
		}, []ID{j.ID}, nil
	case j.State == Storing, j.State == Cancelling, t.awaitsResult(j, c.Lease): // said before, or its result may still come
		return func() any { return nil }, nil, nil
	}
	return nil, nil, cluster.Errorf(cluster.Stale, "job %s is %s", j.ID, j.State)
}

func (c *Requeue) plan(t *Table, now int64) (func() any, []ID, error) {
	j, err := t.leased(c.Lease)
	if err != nil {
		return nil, nil, err
	}
	if !j.State.Active() {
		return nil, nil, cluster.Errorf(cluster.Stale, "job %s is %s", j.ID, j.State)
	}
	reason := c.Reason.clip()
	note := func(j *Job) {
		j.Reason = reason
		if m := c.NoRoom; m != nil && !slices.ContainsFunc(j.NoRoom, func(o Memory) bool { return o.Device == m.Device && o.VRAM >= m.VRAM }) {
			j.NoRoom = append(slices.Clone(j.NoRoom), Memory{cluster.Clip(m.Device, maxDevice), m.VRAM})
		}
		if !c.Strike {
			return
		}
		j.Strikes++
		if w := string(c.Lease.Worker); !slices.Contains(j.Tried, w) {
			j.Tried = append(slices.Clone(j.Tried), w)
		}
	}
	return func() any {
		switch {
		case j.State == Cancelling:
			t.end(j, Cancelled, now, func(j *Job) {
				note(j)
				j.Hidden = j.Started == 0 // as if it had been cancelled while it waited
			})
		case c.Strike && j.Strikes+1 >= MaxStrikes && (!t.lateResults || !j.MayBeCharged()):
			t.end(j, Failed, now, func(j *Job) {
				note(j)
				j.Failure = t.failure("worker_lost", WhyThrice, reason)
			})
		case j.MayBeCharged():
			t.end(j, Failed, now, func(j *Job) {
				note(j)
				j.Failure = t.failure(notRetried, WhyNoRerun, reason)
			})
		default:
			if c.Strike {
				t.charge(j, now) // the job may be the cause; else its user pays nothing for what is lost
			}
			t.move(j, func(j *Job) {
				note(j)
				j.retire()
				j.State, j.NotBefore = Pending, 0
				if c.Strike {
					j.NotBefore = now + delay(j.Strikes)
				}
			})
		}
		return nil
	}, []ID{j.ID}, nil
}

// maxDevice bounds the name of a GPU.
const maxDevice = 100

// failure is why a job failed of whose end no worker told.
func (t *Table) failure(typ string, c Code, last Reason) *Failure {
	why := Because(c, last)
	if t.spelled {
		why = spell(c, last)
	}
	return &Failure{Type: typ, Message: why.clip()}
}

func (c *Cancel) plan(t *Table, now int64) (func() any, []ID, error) {
	var ids []ID
	seen := map[ID]bool{}
	for _, id := range c.IDs {
		j, ok := t.rows[id]
		if ok && !j.State.Ended() && j.State != Cancelling && !seen[id] {
			seen[id] = true
			ids = append(ids, id)
		}
	}
	return func() any {
		for _, id := range ids {
			j := t.rows[id]
			if j.State == Pending || j.State == Held {
				// ComfyUI keeps no history of what never ran.
				t.end(j, Cancelled, now, func(j *Job) {
					j.Hidden, j.Inputs, j.Reason = true, nil, c.Reason.clip()
					if !t.keepsCancelled {
						j.Body = nil
					}
				})
				t.trimCancelledBodies(id.User)
				continue
			}
			t.move(j, func(j *Job) { j.State, j.Reason = Cancelling, c.Reason.clip() })
		}
		return Touched{IDs: ids}
	}, ids, nil
}

// KeepCancelledBodies lets a job that is cancelled while it waits keep its request, so that its owner
// can edit or retry it. It applies since level 19.
func (t *Table) KeepCancelledBodies(on bool) { t.keepsCancelled = on }

// MaxCancelledBytes bounds those requests for one user. The oldest are dropped.
const MaxCancelledBytes = 4 << 20

func (t *Table) trimCancelledBodies(u cluster.User) {
	size := 0
	for _, j := range t.Ended(u) {
		if t.keepsCancelled && j.State == Cancelled && j.Started == 0 {
			if size += len(j.Body); size > MaxCancelledBytes {
				j.Body = nil
			}
		}
	}
}

func (c *Forget) plan(t *Table, _ int64) (func() any, []ID, error) {
	named := map[string]bool{}
	for _, p := range c.IDs {
		named[p] = true
	}
	var ids []ID
	if a := t.users[c.User]; a != nil {
		for _, j := range a.ended {
			if !j.Hidden && (c.All || named[j.ID.Prompt]) {
				ids = append(ids, j.ID)
			}
		}
	}
	return func() any {
		for _, id := range ids {
			t.rows[id].Hidden = true
			t.rows[id].dropKeptBody()
		}
		return Touched{IDs: ids}
	}, ids, nil
}

func (c *Hold) plan(t *Table, _ int64) (func() any, []ID, error) {
	j, err := t.leased(c.Lease)
	if err != nil {
		return nil, nil, err
	}
	if j.State != Assigned {
		return nil, nil, cluster.Errorf(cluster.Stale, "job %s is %s", j.ID, j.State)
	}
	return func() any {
		t.move(j, func(j *Job) {
			j.retire()
			j.State, j.Reason = Held, c.Reason.clip()
		})
		return nil
	}, []ID{j.ID}, nil
}

func (c *Release) plan(t *Table, _ int64) (func() any, []ID, error) {
	var ids []ID
	if a := t.users[c.User]; a != nil {
		a.open.Each(func(j *Job) bool {
			if j.State == Held {
				ids = append(ids, j.ID)
			}
			return true
		})
	}
	return func() any {
		for _, id := range ids {
			t.move(t.rows[id], func(j *Job) { j.State, j.Secrets, j.Reason = Pending, c.Secrets, "" })
		}
		return Touched{IDs: ids}
	}, ids, nil
}
