package jobs

import (
	"cmp"
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// DismissedSetting is the user setting that lists the EndNumbers of the failures they have dismissed.
const DismissedSetting = "Workshop.DismissedFailures"

// Archive returns a user's job history for a course archive, in the order of submission. The rows
// keep what the user sees, and have no owner, worker, lease or price.
func (t *Table) Archive(u cluster.User) []Job {
	rows := t.History(u)
	slices.SortFunc(rows, func(a, b Job) int { return cmp.Compare(a.Seq, b.Seq) })
	for i := range rows {
		rows[i] = rows[i].archived()
	}
	return rows
}

func (j *Job) archived() Job {
	return Job{
		ID: ID{Prompt: j.ID.Prompt}, Number: j.Number, EndNumber: j.EndNumber, State: j.State, Priority: j.Priority,
		ClientID: j.ClientID, BodyHash: j.BodyHash, Body: j.Body, Classes: j.Classes, WorkflowID: j.WorkflowID, Title: j.Title, Recipe: j.Recipe,
		Created: j.Created, Started: j.Started, GpuDone: j.GpuDone, Ended: j.Ended, Reason: j.Reason, Failure: j.Failure.clip(),
		History: j.History, Outputs: j.Outputs, Previewable: j.Previewable, Preview: j.Preview,
	}
}

// Unarchive adds rows from Archive to a user's history, marked as Restored. It skips rows that are
// invalid or unfinished, and IDs that the user already has, so it can be repeated.
func (t *Table) Unarchive(u cluster.User, rows []Job) {
	for i := range rows {
		j := rows[i].archived()
		j.ID.User, j.Restored = u, true
		if t.rows[j.ID] != nil || !j.State.Ended() || j.check() != nil {
			continue
		}
		t.seq++
		j.Seq = t.seq
		t.rows[j.ID] = &j
		t.all.Add(&j)
		a := t.account(u)
		a.ended = append(a.ended, &j)
	}
	a := t.users[u]
	if a == nil {
		return
	}
	all := slices.Clone(a.ended)
	a.open.Each(func(j *Job) bool { all = append(all, j); return true })
	numberAfterRestored(all, &a.number, func(j *Job) *int64 { return &j.Number })
	numberAfterRestored(a.ended, &a.endNumber, func(j *Job) *int64 { return &j.EndNumber })
	slices.SortFunc(a.ended, func(x, y *Job) int { return cmp.Or(cmp.Compare(x.EndNumber, y.EndNumber), cmp.Compare(x.Seq, y.Seq)) })
	t.trim(a, HistoryPerUser)
}

// numberAfterRestored moves a user's counter, and any jobs that they submitted while the restore was
// in progress, above the restored jobs, which keep their numbers.
func numberAfterRestored(rows []*Job, counter *int64, number func(*Job) *int64) {
	lastRestored, firstNew := int64(0), *counter+1
	for _, j := range rows {
		if j.Restored {
			lastRestored = max(lastRestored, *number(j))
		} else {
			firstNew = min(firstNew, *number(j))
		}
	}
	shift := max(0, lastRestored+1-firstNew)
	*counter += shift
	for _, j := range rows {
		if !j.Restored {
			*number(j) += shift
		}
	}
}
