// Package attention is what the instructor should look at, the worst first. It promises that
// each problem comes with what to do about it, and with a few words for where there is no
// room for more; a person's own stand at their tile and need none. It is pure: the same
// facts give the same list.
package attention

import (
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Bounds of the list.
const (
	maxFailed = 10               // people named
	recent    = 10 * time.Minute // how long a refused request stays
)

// Facts are what the list is made of beside the view that it will be part of.
type Facts struct {
	Self   cluster.NodeID
	Now    time.Time
	Halted error // why this node's table stands still
	Log    consensus.Status
	Heard  []reports.Heard
	// Released names the rented machines that are being given back. Renting reports any that is late.
	Released []string
	Rentals  []operations.Rented
}

// List is everything that a person should look at.
func List(f Facts, seen status.View) (out []status.Problem) {
	if f.Halted != nil {
		out = append(out, condition.ServerOutdated.New(condition.Args{Node: seen.Head.Node, Detail: f.Halted.Error()}))
	}
	if seen.Head.ReadOnly != "" {
		out = append(out, f.readOnly(seen))
	}
	out = append(out, f.queueHeld(seen)...)
	out = append(out, f.machines(seen)...)
	out = append(out, f.heldUp(seen)...)
	out = append(out, f.refused()...)
	out = append(out, failed(seen.People)...)
	out = append(out, f.otherFrontend(seen.Workers)...)
	out = append(out, described(reports.DescribedSaid(f.Heard, f.Now), seen.Workers)...)
	return out
}

func (f Facts) readOnly(seen status.View) status.Problem {
	if f.Log.Full {
		return condition.ReadOnlyDiskFull.New(condition.Args{Node: seen.Head.Node, Detail: seen.Head.ReadOnly, Since: seen.Head.Alone})
	}
	p := condition.ReadOnly.New(condition.Args{Detail: seen.Head.ReadOnly, Cure: f.readOnlyCure(seen), Since: seen.Head.Alone})
	if f.Log.Lineage.Cluster != "" && f.Log.Stopped == "" && f.Log.Last == 0 {
		p.Advice, p.Cure, p.Button = cure.NoCopyHere.Say(), cure.NoCopyHere.Say(), condition.NoGateway.Button
	}
	return p
}

func (f Facts) readOnlyCure(seen status.View) string {
	if f.Log.Lineage.Cluster == "" || len(seen.Head.Lost) == 0 {
		return cure.LeaderSoon.Say()
	}
	silent := strings.Join(seen.Head.Lost, " and ")
	if slices.ContainsFunc(f.Log.Servers, func(srv consensus.Server) bool { return srv.Node == f.Self && srv.Voter }) {
		return cure.RecoverHere.Say(silent)
	}
	return cure.PromoteHere.Say(silent)
}

// refused lists people whose last request did not go well a short while ago.
func (f Facts) refused() (out []status.Problem) {
	for _, h := range f.Heard {
		for _, u := range accounts.SortedUsers(h.Troubles) {
			t := h.Troubles[u]
			if f.Now.Sub(time.UnixMilli(t.At)) < recent {
				detail := fmt.Sprintf("%s %s failed with status %d: %s", t.Method, t.Path, t.Status, t.Text)
				out = append(out, onTile(condition.RequestRefused.New(condition.Args{User: u, Node: h.Member.Name, Detail: detail, Cure: t.Cure, Since: t.At})))
			}
		}
	}
	return out
}

// failed lists people whose last job did not go well.
func failed(people []status.Person) (out []status.Problem) {
	for _, p := range people {
		if p.Error != "" {
			out = append(out, onTile(condition.JobFailed.New(condition.Args{User: p.Name, Detail: "last job failed: " + p.Error, Cure: p.Cure, Since: p.FailedAt})))
		}
	}
	if more := len(out) - maxFailed; more > 0 {
		detail := english.Plural(more, "other user's last job", "other users' last jobs") + " also failed"
		out = append(out[:maxFailed], condition.MoreJobsFailed.New(condition.Args{Value: english.Plural(more, "more failed job", ""), Detail: detail}))
	}
	return out
}

// onTile marks a problem to be shown with its person, instead of with the workshop's problems.
func onTile(p status.Problem) status.Problem {
	p.User = p.Subject.User
	return p
}

// gpu is how people call a worker.
func gpu(workers []status.Worker, id cluster.WorkerID) string {
	if i := slices.IndexFunc(workers, func(w status.Worker) bool { return w.ID == id }); i >= 0 && workers[i].Name != "" {
		return workers[i].Name
	}
	return string(id)
}
