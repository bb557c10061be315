package recommend

import (
	"fmt"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/templatecheck"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// memoryResults says whether a template ran out of memory (true) or passed (false) on each rented type.
// Results from before an edit don't count.
func memoryResults(t status.Template, ops operations.Table) map[string]bool {
	results := map[string]bool{}
	for _, p := range templatecheck.Proofs(ops) { // oldest first
		if p.Template == t.Name && p.Setup.Version == t.Version && p.Setup.Type != "" && (p.OutOfMemory || p.Result == operations.Passed) {
			results[p.Setup.Type] = p.OutOfMemory
		}
	}
	return results
}

// OutOfMemory describes a rehearsal that ran out of memory on a type, or on one with at least as much. It
// returns "" if there was none, or if that template has passed on this type.
func (c Choice) OutOfMemory(name string) string {
	for _, t := range c.Workload.templates {
		failedHere, tried := t.outOfMemory[name]
		if failedHere {
			return fmt.Sprintf("“%s” ran out of memory on %s in your rehearsal", t.title, label(c.Offer(name)))
		}
		i := slices.IndexFunc(c.Offers, func(o status.Offer) bool {
			return !tried && t.outOfMemory[o.Type] && gpuMemory(o) >= gpuMemory(c.Offer(name))
		})
		if i >= 0 && c.Offer(name).VRAMGB > 0 {
			return fmt.Sprintf("“%s” ran out of memory on %s in your rehearsal, and %s has no more memory", t.title, label(c.Offers[i]), label(c.Offer(name)))
		}
	}
	return ""
}

// isLastResort reports whether a type has proved too small, unless the admin chose it.
func (c Choice) isLastResort(name string) bool {
	return !slices.Contains(c.Settings.Types, name) && c.OutOfMemory(name) != ""
}

// moveLast returns the items with those that match at the end. Both parts keep their order.
func moveLast[T any](items []T, matches func(T) bool) []T {
	var first, last []T
	for _, item := range items {
		if matches(item) {
			last = append(last, item)
		} else {
			first = append(first, item)
		}
	}
	return append(first, last...)
}
