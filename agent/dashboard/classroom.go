package dashboard

import (
	"slices"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/status"
)

// classroom is what is between the instructor and the class; hands that are up stand with
// their people.
func (v *Core) classroom(grid []status.Person) (out status.Classroom) {
	v.Node.Core.Machine.Classroom(func(t *classroom.Table) {
		out.Told = t.Told()
		if l := t.Lesson(); l != nil {
			out.Lesson = &status.Lesson{Name: l.Name, Since: l.Since, Steps: l.Steps}
		}
		for _, h := range t.Handouts() {
			row := status.Handout{Number: h.Number, Name: h.Name, Note: h.Note, To: slices.Clone(h.To), Step: h.Step, Lesson: h.Lesson, Files: len(h.Inputs), At: h.At, Actor: h.Actor}
			for _, o := range h.Opened {
				row.Opened = append(row.Opened, o.User)
			}
			out.Handouts = append(out.Handouts, row)
		}
		for _, s := range t.Said() {
			out.Said = append(out.Said, status.Said{At: s.At, Actor: s.Actor, Text: s.Text, To: slices.Clone(s.To)})
		}
		for i := range grid {
			if h, up := t.Hand(cluster.User(grid[i].Name)); up {
				grid[i].Hand, grid[i].HandText = h.At, h.Text
			}
			if t.MayLook(grid[i].Name, v.Now().Add(-cluster.ClockJump()).UnixMilli()) {
				grid[i].Look = true
			} else {
				grid[i].ViewDeclined = t.Looks(grid[i].Name).Declined()
			}
		}
	})
	out.Dailies = v.dailies()
	slices.Reverse(out.Handouts)
	slices.Reverse(out.Said)
	return out
}
