package capabilities

import (
	"fmt"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// comfyUIs compares the ComfyUIs of all machines.
type comfyUIs struct {
	inventory.Providers
	environments []int // of each; below 0 for one that is no environment
}

func compareComfyUIs(machines []machine, docs map[cluster.Ref]*inventory.Description) (out comfyUIs) {
	var infos []*workflow.ObjectInfo
	for _, m := range machines {
		for _, w := range m.workers {
			if doc := docs[w.Caps]; doc != nil {
				infos, out.environments = append(infos, doc.Info), append(out.environments, models.EnvironmentOf(w.ID))
			}
		}
	}
	out.Providers = inventory.NewProviders(infos)
	return out
}

// RoutingClasses returns the further classes that a job must require so that it runs in a ComfyUI
// that offers its option values. It returns an error if the workflow needs more than one environment.
func (k *Known) RoutingClasses(graph *workflow.Graph) ([]string, error) {
	k.mu.RLock()
	known := k.comfyUIs
	k.mu.RUnlock()
	needs := known.Needs(graph)
	able := known.Having(needs...)
	if len(able) == 0 {
		return nil, k.refuseSplit(known, needs)
	}
	isPlain := func(i int) bool { return known.environments[i] < 0 }
	classes, complete := known.Distinguishing(needs, isPlain)
	if !complete && !slices.ContainsFunc(able, isPlain) { // The pack adds options, but no nodes.
		for _, e := range k.Software().Environments {
			if len(e.Packs) > 0 && known.includes(able, e) {
				return []string{e.Class()}, nil
			}
		}
	}
	return classes, nil
}

// includes reports whether one of some ComfyUIs runs an environment.
func (c comfyUIs) includes(some []int, e operations.Environment) bool {
	return slices.ContainsFunc(some, func(i int) bool { return c.environments[i] == e.Number })
}

// refuseSplit explains that no one environment has all of needs. It returns nil if that is not the
// reason why no ComfyUI has them: the job then waits for a machine that does.
func (k *Known) refuseSplit(known comfyUIs, needs []inventory.Need) error {
	software, info := k.Software(), k.Info()
	provides := func(e operations.Environment, need inventory.Need) bool {
		class, _ := info.Class(need.Class)
		if home := software.Home(PackOfClass(class)); home != nil { // Machines may not have caught up with a move.
			return home.Name == e.Name
		}
		return len(e.Packs) > 0 && known.includes(known.Having(need), e)
	}
	var parts []string
	for {
		var best operations.Environment
		var most []inventory.Need
		for _, e := range software.Environments {
			if own := slices.DeleteFunc(slices.Clone(needs), func(need inventory.Need) bool { return !provides(e, need) }); len(own) > len(most) {
				best, most = e, own
			}
		}
		if len(most) == 0 {
			break
		}
		parts = append(parts, fmt.Sprintf("%s (for %s)", best.Name, describeNeeds(info, best, most)))
		needs = slices.DeleteFunc(needs, func(need inventory.Need) bool { return provides(best, need) })
	}
	if len(parts) < 2 {
		return nil
	}
	message := fmt.Sprintf("This workflow needs %d node pack environments, but a job can use only one: %s. Split it into separate workflows, or ask your instructor to move these packs into one environment.",
		len(parts), strings.Join(parts, " and "))
	return comfy.NewPromptError("several_environments", message, "")
}

// describeNeeds names the packs of an environment that a workflow uses. Nothing says which pack added an option.
func describeNeeds(info *workflow.ObjectInfo, e operations.Environment, needs []inventory.Need) string {
	var all, used []string
	for _, pin := range e.Packs {
		all = append(all, pin.Name)
	}
	for _, need := range needs {
		class, _ := info.Class(need.Class)
		if pack := PackOfClass(class); slices.Contains(all, pack) && !slices.Contains(used, pack) {
			used = append(used, pack)
		}
	}
	if len(used) > 0 {
		return strings.Join(used, ", ")
	}
	if i := slices.IndexFunc(needs, func(need inventory.Need) bool { return need.Input != "" }); i >= 0 {
		return fmt.Sprintf("the %s %s, from %s", cluster.Plain(needs[i].Input, 100), cluster.Plain(needs[i].Value, 100), strings.Join(all, " or "))
	}
	return "the node " + cluster.Plain(needs[0].Class, 100)
}

// PackOfClass returns the folder of the pack that a class comes from, or "" for nil and for ComfyUI's own.
func PackOfClass(class *workflow.Class) string {
	if class == nil || class.Core() {
		return ""
	}
	return strings.TrimPrefix(class.PythonModule, "custom_nodes.")
}

// Software returns the approved packs and their environments, or none if the tables do not have them.
func (k *Known) Software() operations.Software {
	if tables, ok := k.cfg.Tables.(interface{ Operations() operations.Table }); ok {
		return tables.Operations().Software
	}
	return operations.Software{}
}

// RouteOwners finds the installed packs to which a path belongs.
func (k *Known) RouteOwners(path string) inventory.RouteOwners {
	owners, software, given := inventory.RouteOwners{Path: path}, k.Software(), k.given()
	for _, p := range software.Packs {
		if software.Home(p.Name) != nil {
			owners.AddSigns(p.Name, p.Signs)
		}
	}
	for name, p := range given {
		owners.AddScriptPaths(name, p.paths())
	}
	slices.Sort(owners.Packs)
	return owners
}
