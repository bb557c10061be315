package attention

import (
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// machines is what the nodes report, and what they do not.
func (f Facts) machines(seen status.View) (out []status.Problem) {
	name := func(id cluster.WorkerID) string { return gpu(seen.Workers, id) }
	for _, h := range f.Heard {
		if f.Now.Sub(h.At) > reports.Fresh {
			continue
		}
		for _, p := range h.Say(name, f.Now) {
			// A GPU-only machine's disk report is a quotation, which already names the machine.
			if quoted, ok := strings.CutPrefix(p.What, reports.NameDisk+": "); ok && strings.HasPrefix(quoted, h.Member.Name+" says: ") {
				p.What = "disk warning: " + quoted
			} else if h.Member.ID != f.Self {
				p.What = h.Member.Name + ": " + p.What
			}
			out = append(out, p)
		}
		if h.Member.Name == seen.Head.Leader {
			out = append(out, h.Concerns...)
		}
		if h.Waits != "" && h.Member.ID != f.Self {
			out = append(out, status.Problem{Level: status.Warn, What: h.Member.Name + " does not have the workshop data yet: " + h.Waits, Short: h.Member.Name + " hasn't synced yet"})
		}
		if h.Missing > 0 {
			out = append(out, status.Problem{
				Level: status.Warn, What: fmt.Sprintf("%s is missing %s (still being copied, or stored on only one machine)", h.Member.Name, english.Plural(h.Missing, "workshop file", "")),
				Short: fmt.Sprintf("%s is missing %s", h.Member.Name, english.Plural(h.Missing, "file", "")),
			})
		}
	}
	if files, keepers := reports.AtRisk(f.Heard, f.Now); files > 0 && keepers > 1 { // with one machine that is said of it as a whole
		out = append(out, status.Problem{
			Level: status.Warn, What: english.Plural(files, "file is", "files are") + " at risk: only one online machine has a copy",
			Short: english.Plural(files, "file", "") + " not replicated", Cure: cure.SeeDisks.Say(),
		})
	}
	for _, n := range seen.Nodes {
		if slices.Contains([]string{reports.StateDead, reports.StateSilent}, n.State) {
			out = append(out, status.Problem{Level: status.Warn, What: fmt.Sprintf("machine %s (%s) is not responding", n.Name, config.JoinRoles(n.Roles)), Short: silent(n, seen.Workers), Cure: cure.StartNode.Say(n.Name), Since: n.Since})
		}
		if n.Level > seen.Head.Level {
			out = append(out, status.Problem{
				Level: status.Warn, What: fmt.Sprintf("machine %s is running a newer version (%s) that supports data format %d, but the workshop still uses format %d", n.Name, n.Version, n.Level, seen.Head.Level),
				Short: n.Name + " has a newer version", Cure: cure.UpgradeOthers.Say(),
			})
		}
	}
	return append(out, skew(seen.Nodes)...)
}

// silent names a machine that does not answer: one that only runs jobs by its GPUs.
func silent(n status.Node, workers []status.Worker) string {
	var names []string
	for _, w := range workers {
		if w.Node == n.Name {
			names = append(names, w.Name)
		}
	}
	if !slices.Equal(n.Roles, []cluster.Role{cluster.GPU}) || len(names) == 0 {
		return n.Name + " offline"
	}
	return english.WordSeries(names, "and") + " offline"
}

// skew names nodes of another version than the rest.
func skew(nodes []status.Node) []status.Problem {
	versions := map[string][]string{}
	for _, n := range nodes {
		if n.State == reports.StateAlive && n.Version != "" {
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
	return []status.Problem{{Level: status.Warn, What: "machines are running different versions: " + strings.Join(parts, "; "), Short: "Version mismatch", Cure: cure.UpgradeOlder.Say()}}
}
