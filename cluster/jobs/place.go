package jobs

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// placed reports whether the instructor chose the job's place: its user does not change it.
func (j *Job) placed() bool { return j.Fronted() || j.Behind != ID{} }

func (c *Move) plan(t *Table, now int64) (func() any, []ID, error) {
	_, moved, err := (&Front{IDs: c.IDs}).plan(t, now)
	if err != nil || len(moved) == 0 {
		return func() any { return Touched{} }, nil, err
	}
	calm := func(id ID) bool { return !t.rows[id].Urgent }
	if next := t.rows[c.Before]; next != nil && next.Urgent && next.State.Waiting() && slices.ContainsFunc(moved, calm) {
		return nil, nil, cluster.Errorf(cluster.Conflict, "Job %s is set to run now, so other jobs can't be moved ahead of it.", c.Before)
	}
	places := slices.DeleteFunc(slices.Clone(c.Left), func(p Place) bool { j := t.rows[p.Job]; return j == nil || !j.State.Waiting() })
	ids := slices.Clone(moved)
	for _, p := range places {
		ids = append(ids, p.Job)
	}
	for i, id := range moved {
		switch {
		case c.Own:
		case i == 0:
			places = append(places, Place{id, c.After})
		default:
			places = append(places, Place{id, moved[i-1]})
		}
	}
	if t.circular(places) {
		return nil, nil, cluster.Errorf(cluster.Conflict, "The queue has changed. Check the new order and try again.")
	}
	return func() any {
		for _, id := range moved {
			t.move(t.rows[id], (*Job).free)
		}
		for _, p := range places {
			t.stand(p)
		}
		return Touched{IDs: moved}
	}, ids, nil
}

// free gives a job its own place back.
func (j *Job) free() {
	if j.Behind = (ID{}); j.Fronted() {
		j.Order = int64(j.Seq) //nolint:gosec // as when it came
	}
}

// stand puts a job right after another one, or to the very front.
func (t *Table) stand(p Place) {
	first := min(0, t.waiting.First().Order) - 1
	t.move(t.rows[p.Job], func(j *Job) {
		if j.free(); p.After == (ID{}) {
			j.Order = first
			return
		}
		j.Behind, j.Urgent = p.After, false // it waits for its turn again
	})
}

// circular reports whether jobs would wait for each other.
func (t *Table) circular(places []Place) bool {
	after := map[ID]ID{}
	for _, p := range places {
		after[p.Job] = p.After
	}
	for _, p := range places {
		at := p.After
		for n := 0; at != (ID{}); n++ {
			if at == p.Job || n > t.waiting.Len() {
				return true
			}
			next, known := after[at]
			if j := t.rows[at]; !known && j != nil {
				next = j.Behind
			}
			at = next
		}
	}
	return false
}
