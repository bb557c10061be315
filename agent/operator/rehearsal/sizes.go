package rehearsal

import (
	"cmp"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/internal/recommend"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
)

// sizes estimates an eight-hour class on one to four of each kind of GPU that passed a rehearsal.
func (d *Desk) sizes(r operations.Rehearsal) (class string, out []status.Sizing) {
	const longWait = 3 // about 95% of waits are under three times their mean
	workload := d.workload(r)
	for _, run := range r.Runs {
		if run.Result != operations.Passed || slices.ContainsFunc(out, func(s status.Sizing) bool { return s.Device == run.Device }) {
			continue
		}
		offer := status.Offer{Type: run.Device}
		for _, t := range r.Timings {
			if t.Began == r.Began && strings.Contains(run.Device, t.Device) {
				offer.Type = cmp.Or(t.Type, t.Device)
			}
		}
		job, _ := d.Job(run.Job)
		price, sizing := job.Price, workload.Sizing(offer)
		if d.Offer != nil {
			price = cmp.Or(d.Offer(run.Device), price)
		}
		class = "an eight-hour class of " + sizing.DescribeClass()
		for gpus := int64(1); gpus <= 4; gpus++ {
			wait := sizing.Wait(gpus).Milliseconds()
			s := status.Sizing{Device: run.Device, GPUs: int(gpus), Median: wait, Long: longWait * wait, Measured: sizing.Measured()}
			if price.Hour > 0 {
				s.Cost = status.Sums{price.Currency: gpus * price.Of(8*time.Hour)}
			}
			out = append(out, s)
		}
	}
	return class, out
}

// workload describes the participants, and the templates that a rehearsal timed.
func (d *Desk) workload(r operations.Rehearsal) recommend.Workload {
	var v status.View
	enrolled := d.Enrolled()
	d.People(func(t *people.Table) {
		for _, p := range t.People() {
			v.People = append(v.People, status.Person{Name: p.Name, Title: p.Called(), Disabled: p.Disabled, Enrolled: enrolled[p.Name]})
		}
	})
	for _, t := range r.Timings {
		if t.Began == r.Began && !slices.ContainsFunc(v.Templates, func(listed status.Template) bool { return listed.Name == t.Template }) {
			v.Templates = append(v.Templates, status.Template{Name: t.Template, Version: t.Version})
		}
	}
	return recommend.NewWorkload(v, nil, operations.Table{Rehearsal: r})
}
