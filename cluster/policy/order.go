package policy

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// Each calls do for each job that waits, in the order in which pages show them: that of
// their turns as far as it is known, then by place.
func (f *Forecast) Each(t *jobs.Table, do func(*jobs.Job, jobs.Turn)) {
	told, position := map[jobs.ID]bool{}, 0
	if f != nil {
		for _, turn := range f.Told {
			if j, ok := t.Job(turn.Job); ok && (j.State == jobs.Pending || j.State == jobs.Assigned) {
				told[j.ID] = true
				position++
				turn.Position = position
				do(&j, turn.Turn)
			}
		}
	}
	t.Waiting(func(j *jobs.Job) bool {
		if !told[j.ID] {
			position++
			do(j, jobs.Turn{Position: position})
		}
		return true
	})
}

// Move puts jobs before another one in that order, or to its end. If the other one has
// begun since somebody looked, they go first.
func (f *Forecast) Move(t *jobs.Table, ids []jobs.ID, before *jobs.ID) (*jobs.Move, error) {
	m := &jobs.Move{IDs: ids}
	if before != nil {
		m.Before = *before
	}
	next, known := t.Job(m.Before)
	if before != nil && !known {
		return nil, cluster.Errorf(cluster.NotFound, "there is no job %s", m.Before)
	}
	line, at := f.without(t, ids, m.Before)
	switch {
	case len(ids) == 0:
		return m, nil
	case at < 0 && known && next.State != jobs.Held:
		at = 0
	case at < 0:
		at = len(line)
	}
	if at > 0 {
		m.After = line[at-1].Job
	}
	if at < len(line) && line[at].After != (jobs.ID{}) { // they come between
		m.Left = []jobs.Place{{Job: line[at].Job, After: ids[len(ids)-1]}}
		line[at].After = jobs.ID{}
	}
	m.Left = append(m.Left, left(line, ids)...)
	return m, nil
}

// Back gives jobs their own places back.
func (f *Forecast) Back(t *jobs.Table, ids []jobs.ID) *jobs.Move {
	line, _ := f.without(t, ids, jobs.ID{})
	return &jobs.Move{IDs: ids, Own: true, Left: left(line, ids)}
}

// without is the order without some jobs, each with the one that the instructor put it
// after, if they did; and how many of them stand before next, -1 if that does not wait.
func (f *Forecast) without(t *jobs.Table, ids []jobs.ID, next jobs.ID) (line []jobs.Place, at int) {
	at = -1
	f.Each(t, func(j *jobs.Job, _ jobs.Turn) {
		if j.ID == next {
			at = len(line)
		}
		if !slices.Contains(ids, j.ID) {
			line = append(line, jobs.Place{Job: j.ID, After: j.Behind})
		}
	})
	return line, at
}

// left are new places for what stood after jobs that go away.
func left(line []jobs.Place, gone []jobs.ID) (out []jobs.Place) {
	for i, p := range line {
		if !slices.Contains(gone, p.After) {
			continue
		}
		if p.After = (jobs.ID{}); i > 0 {
			p.After = line[i-1].Job
		}
		out = append(out, p)
	}
	return out
}
