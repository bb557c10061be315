package jobs

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
)

// KindClear is the kind of Clear, since level 6.
const KindClear cluster.Kind = 115

// Clear ends all jobs of somebody who leaves, at once: whoever works on one finds its lease
// gone. With All nothing is kept of what they ever queued. Answer: Touched.
type Clear struct {
	User   cluster.User `cbor:"1,keyasint"`
	Reason Reason       `cbor:"2,keyasint"`
	All    bool         `cbor:"3,keyasint,omitempty"`
}

// Kind of Clear.
func (Clear) Kind() cluster.Kind { return KindClear }

func (c *Clear) plan(t *Table, now int64) (func() any, []ID, error) {
	a := t.users[c.User]
	if a == nil {
		return func() any { return Touched{} }, nil, nil
	}
	var ids []ID
	a.open.Each(func(j *Job) bool { ids = append(ids, j.ID); return true })
	return func() any {
		if c.All {
			t.trim(a, 0)
			t.orphans = slices.DeleteFunc(t.orphans, func(o Orphan) bool { return o.Job.User == c.User })
		}
		for _, id := range ids {
			t.end(t.rows[id], Cancelled, now, func(j *Job) {
				if j.Reason, j.Hidden = c.Reason.clip(), c.All || j.Started == 0; j.Hidden {
					j.Body, j.Inputs = nil, nil
				}
				if c.All {
					j.Title, j.WorkflowID = "", ""
				}
			})
		}
		return Touched{IDs: ids}
	}, ids, nil
}
