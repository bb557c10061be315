package dashboard

import (
	"context"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/agent/internal/frontends"
	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/agent/internal/templatecheck"
	"github.com/ahelme/comfyume/agent/models"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui"
)

// Core is what the dashboard of a core node shows: the tables, and beside them
// what each node reports of itself (open pages, workers, progress, health).
type Core struct {
	Node   *node.Node
	Now    func() time.Time
	ledger Ledger
	// waitingForGPU is since when jobs have waited for a GPU to start, in Unix milliseconds, or 0.
	waitingForGPU atomic.Int64
	// backupsFine is when backups were last seen running or not connected, in Unix milliseconds.
	backupsFine atomic.Int64
	// Instructor is the user who owns the instructor's own workspace; "" marks nobody.
	Instructor cluster.User
	// Retry queues a job again at a gateway, as its user did.
	Retry func(ctx context.Context, id jobs.ID) (jobs.ID, error)
	// OnDemand reports whether queued jobs start machines, and whether the end of class prevents that now. It may be nil.
	OnDemand func() (starts, afterClass bool)
	// RentingReadiness returns the warnings about renting for upcoming classes. It may be nil.
	RentingReadiness func() []status.Problem
	// Connections returns the state of the connections to outside services. It may be nil.
	Connections func() []status.Connection
	// Doctor adds the list of problems and its verdict to an otherwise complete view. It may be nil.
	Doctor interface{ AddProblems(*status.View) }
	// Give makes a sign-in link or a token.
	Give func(ctx context.Context, u cluster.User, kind status.PassKind) (status.Pass, error)
}

var _ ui.Source = (*Core)(nil)

// View reads everything once. It waits for nothing but the tables' lock.
func (v *Core) View() status.View {
	now := v.Now()
	out := status.View{Schema: status.SchemaVersion, Now: now.Add(-cluster.ClockJump()).UnixMilli()}
	v.Node.RefreshReport()
	all := v.Node.Reports.List()
	log := v.logStatus(all)
	m := v.Node.Core.Machine
	out.Head = v.head(log, all)
	out.Nodes = v.nodes(log, all)
	workers := v.workers(all)
	out.Workers, out.PaidWorkers = splitPaid(workers, m.PaidOnly())
	templates, lacks := reports.TemplatesSaid(all, now)
	out.Templates, out.Head.PaidClass = withMissingLinks(templates, m.Catalogue()), v.Node.PaidClass()
	addTitles(out.Templates, m)
	called(out.Workers, v.Node.WorkerNames(), lacks)
	out.Log = v.log(log)
	out.Backups = v.backups(all)
	out.Head.Course = courses.Status(m, out.Backups, now)
	online := map[cluster.User]int{}
	up := false
	for _, h := range all {
		if now.Sub(h.At) > reports.Fresh {
			continue
		}
		for u, n := range h.Sockets {
			online[u] += n
		}
		up = up || slices.ContainsFunc(v.Node.GPUsOf(h), reports.Answers)
	}
	var known []people.Person
	m.People(func(t *people.Table) { known = t.People() })
	var last map[cluster.User]*streak
	var load map[cluster.User]*status.Person
	forecast := v.Node.Forecast()
	if forecast != nil && up {
		// Whole minutes, so that an idle workshop does not send the head again with every forecast.
		out.Head.NextStart = forecast.NextStart - forecast.NextStart%time.Minute.Milliseconds()
		if forecast.NextStart > forecast.Now { // Rounding down would promise too much.
			out.Head.NextStart += time.Minute.Milliseconds()
		}
	}
	m.Jobs(func(t *jobs.Table) {
		c := t.Count()
		out.Counts = status.Counts{Waiting: c.Waiting, Running: c.Running, Done: c.Done, Failed: c.Failed, Cancelled: c.Cancelled}
		out.Queue, out.More, load = queued(t, known, workers, up, forecast)
		for _, j := range t.Recent(status.MaxRecent, nil) {
			out.Recent = append(out.Recent, Row(&j))
		}
		last = streaks(t, known)
	})
	v.copies(log, out.Queue, out.Recent)
	out.People = grid(known, online, load, last)
	v.ledger.observe(v.Revision(), out.Counts.Running > 0, now)
	used := v.ledger.People(func(f func(*jobs.Job) bool) { m.Jobs(func(t *jobs.Table) { t.Rows(f) }) }, now)
	out.PaidOnGPUs = v.ledger.paidOnGPUs()
	disks := v.ledger.disks(m.Files, out.People, now)
	set, enrolled := m.Settings(), m.Enrolled()
	for i := range out.People {
		p := &out.People[i]
		p.Used, p.Disk, p.Bound = used[p.Name], disks[p.Name], set.Quota(p.Name).Bytes
		p.Instructor, p.Enrolled = p.Name == v.Instructor, enrolled[p.Name]
		for _, b := range set.Boosts {
			if b.User == p.Name && b.Until > now.UnixMilli() {
				p.PriorityUntil = b.Until
			}
		}
	}
	out.Classroom = v.classroom(out.People)
	out.Counts.People = len(out.People)
	for _, p := range out.People {
		if p.Online > 0 {
			out.Counts.Online++
		}
	}
	if v.RentingReadiness != nil {
		out.Readiness = append(out.Readiness, v.RentingReadiness()...)
	}
	previous, _ := set.Option(frontends.PreviousKey)
	out.Frontend = frontends.Describe(frontends.Gateways(all, now), out.Workers, previous.Value)
	out.Counts.AtRisk, _ = reports.AtRisk(all, now)
	out.Packs = withGPUIDs(reports.DescribedSaid(all, now).Packs, out.Workers)
	renting := m.Operations().Renting
	out.MachineNames, out.Display = naming.Names(renting.Machines, m.TimeZone(), now.UnixMilli()), m.Operations().Ledger.Display
	facts := attention.Facts{Self: v.Node.Self.ID, Now: now, Halted: m.Halted(), Log: log, Heard: all, Released: releasedMachines(renting), Rentals: renting.Machines}
	out.Machines = attention.Machines(facts, out)
	out.Attention = attention.List(facts, out)
	templatecheck.AddModels(&out, models.World(v.Node))
	templatecheck.AddPaidCalls(&out)
	templatecheck.AddBarredMachines(&out)
	templatecheck.AddRehearsal(&out, m.Operations(), m.Course().Since)
	out.Attention = append(out.Attention, courses.Problems(m, out.Head.Course, now)...)
	v.addConnections(&out)
	v.addStandbys(&out, log, all)
	v.resolveConditions(&out, log)
	out.Attention = templatecheck.GroupModels(out.Attention)
	out.Audit = v.audit()
	if v.Doctor != nil {
		v.Doctor.AddProblems(&out)
	}
	return out
}

// Revision changes whenever the stored data does.
func (v *Core) Revision() uint64 {
	applied, _ := v.Node.Core.Machine.Applied()
	return applied
}

// logStatus is this node's view of the log, completed by what only the leader
// knows: how far the others are.
func (v *Core) logStatus(all []reports.Heard) consensus.Status {
	s := v.Node.Core.Raft.Status()
	if s.Leader == v.Node.Self.ID || s.Leader == "" {
		return s
	}
	for _, h := range all {
		if h.Member.ID != s.Leader || h.Log == nil || h.Log.Lineage != s.Lineage || v.Now().Sub(h.At) > reports.Fresh {
			continue
		}
		s.Copied, s.Last = h.Log.Copied, max(s.Last, h.Log.Last)
		if len(h.Log.Servers) > 0 {
			s.Servers = h.Log.Servers
		}
	}
	return s
}

// backups are all places of backups, as the nodes that keep them there see them.
func (v *Core) backups(all []reports.Heard) (out []status.Backup) {
	had, written := map[string]bool{}, map[string]bool{}
	offline := func(h reports.Heard) bool { return v.Now().Sub(h.At) > reports.Fresh }
	for _, h := range all {
		for _, b := range h.Backups {
			written[b.Place] = written[b.Place] || !offline(h)
		}
	}
	for _, h := range all {
		for _, b := range h.Backups {
			b.Node = h.Member.Name
			if offline(h) && written[b.Place] && strings.Contains(b.Place, "://") {
				continue // Another server has taken over the bucket. Folders with one path may still differ.
			}
			if offline(h) {
				b.Problem, b.Offline = "machine "+b.Node+" is not responding", true
			}
			if had[b.Place] { // two machines keep them there
				b.Place += " (" + b.Node + ")"
			}
			had[b.Place] = true
			out = append(out, b)
		}
	}
	return out
}

// name is how people call a node.
func (v *Core) name(id cluster.NodeID) string {
	switch id {
	case "":
		return ""
	case v.Node.Self.ID:
		return v.Node.Self.Name
	}
	if n, ok := v.Node.Core.Machine.Node(id); ok {
		return n.Name
	}
	return string(id)
}

// copies marks the jobs whose last change is not known to be on two machines.
func (v *Core) copies(s consensus.Status, lists ...[]status.Job) {
	if s.Copied == 0 {
		return
	}
	// Several voters commit a change only once two of them have it, which a follower hears about later.
	soleVoter := s.Voters() < 2
	for _, list := range lists {
		for i := range list {
			list[i].Copies = 2
			if soleVoter && v.Node.Core.Machine.Touched(jobs.ID{User: list[i].User, Prompt: list[i].Prompt}) > s.Copied {
				list[i].Copies = 1
			}
		}
	}
}
