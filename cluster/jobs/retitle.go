package jobs

import "github.com/ahelme/comfyume/cluster"

// OvernightPrefix begins the title of an overnight render.
const OvernightPrefix = "Daily: "

// Retitle sets the title of each job of a user whose workflow id and main model are selected.
func (t *Table) Retitle(u cluster.User, title string, selected func(workflowID, model string) bool) {
	a := t.users[u]
	if a == nil {
		return
	}
	retitle := func(j *Job) bool {
		switch {
		case !selected(j.WorkflowID, j.Recipe.Model):
		case j.Priority == Overnight:
			j.Title = cluster.Clip(OvernightPrefix+title, 200)
		default:
			j.Title = cluster.Clip(title, 200)
		}
		return true
	}
	a.open.Each(retitle)
	for _, j := range a.ended {
		retitle(j)
	}
}
