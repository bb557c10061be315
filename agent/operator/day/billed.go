package day

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/operator/internal/capacity"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
)

// lateReport is how long a silent machine stays in the hourly cost. One that is busy installing
// may report late, and its rental continues meanwhile.
const lateReport = minute

const verdaConsole = "https://console.verda.com"

// billed lists everything that is being paid for now at a known price.
func (d *Money) billed(t operations.Table, b bills) []status.Billed {
	return append(append([]status.Billed{}, d.billedMachines(t, b)...), d.billedCharges(t, b)...) // never null in JSON
}

func (d *Money) billedMachines(t operations.Table, b bills) (out []status.Billed) {
	for _, m := range b.machines {
		price, atVerda := d.rental(t.Ledger, m, b).Price, b.byMachine[m.ID].Price.Hour > 0
		running := m.Here || world.Now()-m.Seen < lateReport
		if price.Hour == 0 || b.listsReplica(m) || !running && !atVerda {
			continue
		}
		item := status.Billed{Name: m.Name, Kind: status.BilledMachine, Price: price, Automatic: isRented(t.Renting, m.Name)}
		if atVerda {
			item.Console = verdaConsole
		}
		if !m.HasRole(cluster.GPU) {
			item.Kind = status.BilledServer
		} else if m.Replica {
			item.Kind = status.BilledContainer
		}
		item = withAdvice(item)
		if m.Core() && item.Kind != status.BilledServer {
			item.Advice = "This machine also stores the workshop's data. Move the workshop to another server before you delete it."
		}
		out = append(out, item)
	}
	return out
}

func (d *Money) deployments() []string {
	if d.Capacity == nil {
		return nil
	}
	return d.Capacity.Deployments()
}

// billedDeployments lists the workshop's container deployments, whose disks have no known price.
func (d *Money) billedDeployments() (out []status.Billed) {
	for _, name := range d.deployments() {
		out = append(out, status.Billed{
			Name: name, Kind: status.BilledDeployment, Console: verdaConsole,
			Advice: "Kept with its disk, secret and key until you remove it. Verda may charge for the disk.",
		})
	}
	return out
}

func (d *Money) billedCharges(t operations.Table, b bills) (out []status.Billed) {
	for _, c := range b.other {
		item := status.Billed{Name: c.Name, Kind: status.BilledMachine, Price: c.Price, Console: verdaConsole, Automatic: isRented(t.Renting, c.Name)}
		switch c.Kind {
		case capacity.ReplicaCharge:
			item.Kind, item.Automatic = status.BilledContainer, t.Renting.Scaled != "" || slices.Contains(d.deployments(), c.Name)
		case capacity.VolumeCharge:
			item.Kind, item.Automatic = status.BilledVolume, slices.ContainsFunc(t.Renting.Machines, func(r operations.Rented) bool {
				return r.Stage != operations.StageDeleted && r.OSVolume == c.ID || capacity.IsOSVolumeName(r, c.Name)
			})
		case capacity.InstanceCharge:
		}
		out = append(out, withAdvice(item))
	}
	return out
}

func withAdvice(item status.Billed) status.Billed {
	console := "your provider's console"
	if item.Console != "" {
		console = "the Verda console"
	}
	switch {
	case item.Automatic && item.Kind == status.BilledVolume:
		item.Advice = "Deleted automatically with its machine."
	case item.Automatic && item.Kind == status.BilledContainer:
		item.Advice = "Stops automatically once it's idle and any minimum rental time is over. Its deployment is kept."
	case item.Automatic:
		item.Advice = "Deleted automatically once it's idle and any minimum rental time is over."
	case item.Kind == status.BilledServer:
		item.Advice = "This server runs the workshop. Keep it while participants need their downloads."
	case item.Kind == status.BilledContainer:
		item.Advice = "Billed until its deployment scales to zero. Check it in " + console + "."
	case item.Kind == status.BilledVolume:
		item.Advice = "Billed until you delete it in " + console + "."
	default:
		item.Advice = "Billed until you delete it in " + console + ", unless it has a shutdown command that does so."
	}
	return item
}

// billingCurrencies returns the currencies in which the workshop is billed or last was, the usual one first.
func (d *Money) billingCurrencies(t operations.Table, b bills) (out []string) {
	if t.Renting.Settings.On && t.Ledger.Budget.IsSet() {
		return []string{t.Ledger.Budget.Currency} // renting checks it against the account
	}
	for _, item := range d.billed(t, b) {
		out = append(out, item.Price.Currency)
	}
	if d.Capacity != nil {
		out = append(out, d.Capacity.Currencies()...)
	}
	if last := lastMachinePrice(d.World, t.Ledger); len(out) == 0 && last.Hour > 0 {
		return []string{last.Currency}
	}
	return out
}

// billedAfterCourse warns of bills from the end of a course until the next one has participants.
func (d *Money) billedAfterCourse(t operations.Table, b bills) (out []status.Problem) {
	course, accounts := d.Course(), 0
	d.People(func(t *people.Table) { accounts = len(t.People()) })
	if betweenCourses := len(course.Archives) > 0 && accounts <= 1; !course.HasEnded() && !betweenCourses { // one is the instructor's workspace
		return nil
	}
	since := cmp.Or(course.Ending.At, course.Since)
	if left := d.deployments(); len(left) > 0 {
		out = append(out, condition.DeploymentsAfterCourse.New(condition.Args{
			Value: english.Plural(len(left), "container deployment", ""), Since: since,
			Detail: "the course has ended, but these container deployments haven't been removed: " + strings.Join(left, ", "),
		}))
	}
	daily := status.Sums{}
	var names []string
	kept := slices.ContainsFunc(t.Renting.Machines, isKept)
	for _, item := range d.billed(t, b) {
		if endsSoon := item.Automatic && !kept; item.Kind != status.BilledServer && !endsSoon {
			daily[item.Price.Currency] += 24 * item.Price.Hour
			names = append(names, fmt.Sprint(item.Kind, " ", item.Name))
		}
	}
	if len(names) == 0 {
		return out
	}
	if rate := t.Ledger.Display; rate.Rate > 0 && daily[rate.From] > 0 {
		daily[rate.Currency] += world.Convert(daily[rate.From], rate)
		delete(daily, rate.From)
	}
	return append(out, condition.BilledAfterCourse.New(condition.Args{
		Value: daily.String(), Since: since,
		Detail: fmt.Sprintf("the course has ended, but you are still paying %s a day for: %s", daily, strings.Join(slices.Compact(names), ", ")),
	}))
}
