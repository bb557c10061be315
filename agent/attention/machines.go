package attention

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

// machines is what the nodes report, and what they do not.
func (f Facts) machines(seen status.View) (out []status.Problem) {
	name := func(id cluster.WorkerID) string { return gpu(seen.Workers, id) }
	// A standby's problems are on its own card, because the class doesn't depend on it.
	active := slices.DeleteFunc(slices.Clone(f.Heard), func(h reports.Heard) bool { return h.StandingBy() && h.Member.ID != f.Self })
	for _, h := range f.Heard {
		if h.StandingBy() && h.Member.ID != f.Self { // Missing work matters wherever it is, even while that machine sleeps.
			out = append(out, slices.DeleteFunc(h.Say(name, f.Now), func(p status.Problem) bool { return !condition.WorkToSalvage.Is(p) })...)
		}
	}
	for _, h := range active {
		if f.Now.Sub(h.At) > reports.Fresh {
			continue
		}
		for _, p := range h.Say(name, f.Now) {
			if condition.MachineLeaving.Is(p) && slices.Contains(f.Released, h.Member.Name) {
				continue
			}
			if condition.NotJoined.Is(p) && f.isJoining(h.Member.Name) {
				continue
			}
			if condition.DiskFailing.Is(p) && seen.Head.Leader == "" && seen.Head.Renting {
				p.Summary += " Any rented GPUs can't be released, and are still being billed."
			}
			if h.Member.ID != f.Self {
				p.What = h.Member.Name + ": " + p.What
			}
			out = append(out, p)
		}
		if h.Member.Name == seen.Head.Leader {
			out = append(out, h.Concerns...)
		}
		if h.Waits != "" && h.Member.ID != f.Self {
			out = append(out, condition.NotSynced.New(condition.Args{Node: h.Member.Name, Detail: h.Member.Name + " does not have the workshop data yet: " + h.Waits}))
		}
		if h.Missing > 0 {
			detail := fmt.Sprintf("%s is missing %s (still being copied, or stored on only one machine)", h.Member.Name, english.Plural(h.Missing, "workshop file", ""))
			out = append(out, condition.FilesMissing.New(condition.Args{Node: h.Member.Name, Value: english.Plural(h.Missing, "file", ""), Detail: detail}))
		}
	}
	if files, keepers := reports.AtRisk(active, f.Now); files > 0 && keepers > 1 { // with one machine that is said of it as a whole
		detail := english.Plural(files, "file is", "files are") + " at risk: only one online machine has a copy"
		out = append(out, condition.FilesAtRisk.New(condition.Args{Value: english.Plural(files, "file", ""), Detail: detail}))
	}
	locked := filmsLocked(seen)
	out = append(out, locked...)
	for _, n := range seen.Nodes {
		if locked == nil && n.Level > seen.Head.Level && (f.Log.Last > 0 || seen.Head.Level > 1) { // A server without data has no format yet.
			detail := fmt.Sprintf("machine %s is running a newer version (%s) that supports data format %d, but the workshop still uses format %d", n.Name, n.Version, n.Level, seen.Head.Level)
			out = append(out, condition.NewerVersion.New(condition.Args{Node: n.Name, Detail: detail}))
		}
	}
	for _, m := range machinesOf(seen) {
		if m.State == status.MachineNotResponding && !f.isReleased(nodeOf(m, seen)) {
			out = append(out, notResponding(m, seen))
		}
	}
	return append(out, skew(seen.Nodes)...)
}

// filmsLocked names the servers whose release keeps upgraded gateways from saving films.
func filmsLocked(seen status.View) []status.Problem {
	var outdated []string
	upgraded := false
	for _, n := range seen.Nodes {
		server := slices.ContainsFunc(n.Roles, func(r cluster.Role) bool { return r != cluster.GPU })
		if n.Level >= state.ConditionalWritesLevel {
			upgraded = upgraded || slices.Contains(n.Roles, cluster.Gateway)
		} else if server && n.Level > 0 {
			outdated = append(outdated, n.Name)
		}
	}
	if !upgraded || outdated == nil || seen.Head.Level >= state.ConditionalWritesLevel {
		return nil
	}
	names := english.WordSeries(outdated, "and") + english.PluralWord(len(outdated), " is", " are")
	return []status.Problem{condition.FilmsLocked.New(condition.Args{Value: names})}
}

// isJoining reports whether a rental's latest report may have been written before it joined.
func (f Facts) isJoining(node string) bool {
	return slices.ContainsFunc(f.Rentals, func(row operations.Rented) bool {
		return row.Hosts(node) && row.Stage.Active() && (row.Joined == 0 || f.Now.UnixMilli()-row.Joined < reports.Fresh.Milliseconds())
	})
}

func (f Facts) isReleased(n status.Node) bool {
	return n.Drained == status.DrainedByRenting || slices.Contains(f.Released, n.Name)
}

// skew names nodes of another version than the rest.
func skew(nodes []status.Node) []status.Problem {
	versions := map[string][]string{}
	for _, n := range nodes {
		if n.State == reports.StateAlive && n.Version != "" && !n.Standby {
			versions[n.Version] = append(versions[n.Version], n.Name)
		}
	}
	if len(versions) < 2 {
		return nil
	}
	var parts []string
	for v, names := range versions {
		parts = append(parts, fmt.Sprintf("%s on %s", v, strings.Join(names, ", ")))
	}
	slices.Sort(parts)
	return []status.Problem{condition.MixedVersions.New(condition.Args{Detail: "machines are running different versions: " + strings.Join(parts, "; ")})}
}
