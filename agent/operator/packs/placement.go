package packs

import (
	"cmp"
	"crypto/sha256"
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster/operations"
)

// placement is where a waiting pack would be installed, and what that would do to the libraries.
type placement struct {
	into     string
	changes  []string
	previews [][]string // the lists of requirements that machines must resolve to find out
}

func previewKey(needs []string) string {
	return fmt.Sprintf("preview %.8x", sha256.Sum256(fmt.Append(nil, needs)))
}

// place chooses the first environment whose requirements resolve together with the pack's, because a
// workflow can use only one. A pack that fits none gets its own.
func (d *Desk) place(s operations.Software, p operations.Pack) placement {
	machines, out := d.builders(), placement{previews: [][]string{p.Requirements}}
	if machine, lines := unresolvable(machines, p.Requirements); machine != "" {
		out.into, out.changes = p.Name, append([]string{machine + " reports that this node pack's requirements can't be installed:"}, lines...)
		return out
	}
	var conflict []string
	for _, e := range candidates(s, p) {
		neighbours := operations.Without(e.Packs, p.Name)
		var before []string
		for _, pin := range neighbours {
			before = append(before, cmp.Or(s.Pack(pin.Name), &operations.Pack{}).Requirements...)
		}
		after := slices.Concat(p.Requirements, before)
		if len(before) > 0 {
			out.previews = append(out.previews, before, after)
		}
		machine, lines := unresolvable(machines, after)
		if machine == "" {
			out.into, out.changes = e.Name, append(conflict, libraryChanges(machines, before, after, len(neighbours))...)
			return out
		}
		if conflict == nil {
			conflict = append([]string{fmt.Sprintf("%s reports that this node pack's requirements conflict with other node packs in the %s environment:", machine, e.Name)}, lines...)
		}
	}
	out.into, out.changes = p.Name, append(conflict, libraryChanges(machines, nil, p.Requirements, 0)...)
	return out
}

// candidates lists the environments that a pack may join, best first. An installed pack stays where it is.
func candidates(s operations.Software, p operations.Pack) []operations.Environment {
	if home := s.Home(p.Name); home != nil {
		return []operations.Environment{*home}
	}
	all := []operations.Environment{*cmp.Or(s.Environment(common), &operations.Environment{Name: common})}
	for _, e := range s.Environments {
		if e.Name != common && len(e.Packs) > 0 {
			all = append(all, e)
		}
	}
	return all
}

// unresolvable returns a machine that found some requirements impossible to satisfy, and its report.
func unresolvable(machines []world.Machine, needs []string) (machine string, lines []string) {
	for _, m := range machines {
		if task := m.Report.Tasks[previewKey(needs)]; task.Blames != "" {
			return m.Name, task.Lines
		}
	}
	return "", nil
}

// libraryChanges describes what happens to an environment that has some other packs when its requirements grow.
// Machines can have different libraries, so one on which a version changes is reported before any other.
func libraryChanges(machines []world.Machine, before, after []string, neighbours int) []string {
	lines := []string{"waiting for a GPU machine to check which Python libraries would change"}
	for _, m := range machines {
		was, now := m.Report.Tasks[previewKey(before)], m.Report.Tasks[previewKey(after)]
		if now.Phase != operations.Ready || len(before) > 0 && was.Phase != operations.Ready && was.Blames == "" {
			continue
		}
		changed, added := compareLibraries(was.Lines, now.Lines)
		if lines = slices.Concat(changed, added); len(lines) > 0 {
			lines = slices.Insert(lines, 0, m.Name+" reports:")
		}
		if len(changed) > 0 && neighbours > 0 {
			return append(lines, "A changed version applies to every node pack in the environment. To avoid that, enter a new environment name when you approve.")
		}
		if len(changed) > 0 {
			return lines
		}
	}
	return lines
}

// library is one entry of a preview.
type library struct {
	name, version string
	original      string // ComfyUI's version; "" if it does not have the library
}

// parsePreview reads the lines of install.Installer.Preview, and returns those that it does not know separately.
func parsePreview(lines []string) (libraries []library, other []string) {
	for _, line := range lines {
		if words := strings.Fields(line); len(words) == 5 && words[0] == "changes" {
			libraries = append(libraries, library{name: words[1], original: words[2], version: words[4]})
		} else if list, ok := strings.CutPrefix(line, "adds "); ok {
			for entry := range strings.SplitSeq(list, ", ") {
				name, version, _ := strings.Cut(entry, " ")
				libraries = append(libraries, library{name: name, version: version})
			}
		} else {
			other = append(other, line)
		}
	}
	return libraries, other
}

// compareLibraries describes the differences between two previews.
func compareLibraries(before, after []string) (changed, added []string) {
	was, known := parsePreview(before)
	now, other := parsePreview(after)
	var names []string
	for _, l := range now {
		switch i := slices.IndexFunc(was, func(old library) bool { return old.name == l.name }); {
		case i >= 0 && was[i].version == l.version:
		case i >= 0:
			changed = append(changed, fmt.Sprintf("changes %s %s to %s (used by approved node packs)", l.name, was[i].version, l.version))
		case l.original != "":
			changed = append(changed, fmt.Sprintf("changes %s %s to %s (used by ComfyUI)", l.name, l.original, l.version))
		default:
			names = append(names, l.name+" "+l.version)
		}
	}
	for _, old := range was {
		if old.original != "" && !slices.ContainsFunc(now, func(l library) bool { return l.name == old.name }) {
			changed = append(changed, fmt.Sprintf("changes %s %s to %s (used by approved node packs)", old.name, old.version, old.original))
		}
	}
	for some := range slices.Chunk(names, 6) {
		added = append(added, "adds "+strings.Join(some, ", "))
	}
	return changed, append(added, slices.DeleteFunc(other, func(line string) bool { return slices.Contains(known, line) })...)
}
