package recommend

import (
	"cmp"
	"fmt"
	"math"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/rental/history"
	"github.com/ahelme/comfyume/agent/internal/templatecheck"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// muchCheaper is the percentage of the rehearsed type's price below which another type is worth mentioning.
const muchCheaper = 70

// passedOn returns when a template last passed on each rented type, unless it has failed there since.
func passedOn(name string, ops operations.Table) map[string]int64 {
	passed := map[string]int64{}
	for _, p := range templatecheck.Proofs(ops) { // oldest first
		switch {
		case p.Template != name || p.Setup.Type == "":
		case p.Result == operations.Passed:
			passed[p.Setup.Type] = p.Began
		case p.Result == operations.Failed:
			delete(passed, p.Setup.Type)
		}
	}
	return passed
}

// rehearsed returns the types on which templates have passed: those with the most first, then the latest.
// With a target wait, the best comes before the latest, which may have been for a budget that she has since raised.
// A type that looks too small only counts if every template passed.
func (c Choice) rehearsed() []status.Offer {
	passes, latest := map[string]int{}, map[string]int64{}
	for _, t := range c.Workload.templates {
		for name, at := range t.passed {
			passes[name], latest[name] = passes[name]+1, max(latest[name], at)
		}
	}
	types := slices.DeleteFunc(slices.Clone(c.Offers), func(o status.Offer) bool {
		return passes[o.Type] == 0 || c.price(o).Hour <= 0 || passes[o.Type] < len(c.Workload.templates) && !c.Workload.fits(o)
	})
	if c.Settings.TargetWait > 0 && len(types) > 1 {
		for i, o := range c.Workload.Rank(types, c.Settings.Spot, c.Settings.MaxMachines) {
			latest[o.Type] = math.MaxInt64 - int64(i)
		}
	}
	slices.SortStableFunc(types, func(a, b status.Offer) int {
		return cmp.Or(passes[b.Type]-passes[a.Type], cmp.Compare(latest[b.Type], latest[a.Type]))
	})
	return types
}

// Rehearsed reports whether the templates have passed on a type.
func (c Choice) Rehearsed(name string) bool {
	return slices.ContainsFunc(c.rehearsed(), func(o status.Offer) bool { return o.Type == name })
}

// LessMemory describes a type if it has proved too small, or if a template has only passed on types with
// more GPU memory. Otherwise it returns "".
func (c Choice) LessMemory(name string) string {
	if failure := c.OutOfMemory(name); failure != "" {
		return failure
	}
	byMemory := func(a, b status.Offer) int { return cmp.Compare(gpuMemory(a), gpuMemory(b)) }
	chosen := c.Offer(name)
	for _, t := range c.Workload.templates {
		proven := slices.DeleteFunc(slices.Clone(c.Offers), func(o status.Offer) bool { return t.passed[o.Type] == 0 })
		if len(proven) == 0 || chosen.VRAMGB == 0 {
			continue
		}
		if smallest := slices.MinFunc(proven, byMemory); byMemory(chosen, smallest) < 0 {
			return fmt.Sprintf("%s has %s of GPU memory%s, but you rehearsed “%s” with %s, on %s",
				label(chosen), size(gpuMemory(chosen)), perGPU(chosen), t.title, size(gpuMemory(smallest)), label(smallest))
		}
	}
	return ""
}

// nextNotes says what a class would get, and how that relates to the rehearsal.
func (c Choice) nextNotes(next history.Offer) []Note {
	notes := []Note{note("A class would get %s now.", label(c.Offer(next.Type)))}
	rehearsed := c.Rehearsed(next.Type) && c.OutOfMemory(next.Type) == ""
	if next.WithoutVolume {
		notes[0] = warning("A class would get %s in %s now, without the shared volume.", label(c.Offer(next.Type)), next.Location)
	}
	notes[0].Outcome, notes[0].Cost = true, next.Price
	unbiased := c
	unbiased.History = history.History{}
	switch usual, _ := unbiased.Next(); {
	case next.WithoutVolume && c.History.MountFailed():
		notes[0].Text += " The volume failed to mount. Saving without changes tries it again."
	case c.Settings.Spot && !next.Spot:
		notes[0].Text += " It would be on demand, because spot is sold out or was recently reclaimed."
	case usual.Type != next.Type:
		notes[0].Text += fmt.Sprintf(" %s recently failed. Saving without changes tries it again.", label(c.Offer(usual.Type)))
	case rehearsed:
		notes[0].Text += " You rehearsed on this type."
	case !next.Listed:
		notes[0].Text += " Unless you choose a type or rehearse, this changes with stock and class size."
	}
	if failure := c.OutOfMemory(next.Type); failure != "" {
		notes = append(notes, Note{Text: failure + ".", Warn: true, OutOfMemoryType: next.Type})
	} else if less := c.LessMemory(next.Type); less != "" {
		notes = append(notes, warning("%s.", less))
	}
	for _, o := range c.Workload.Rank(c.Offers, c.Settings.Spot, c.Settings.MaxMachines) {
		if home, _ := c.InStock(o, c.Settings.Spot); rehearsed && !c.isLastResort(o.Type) && len(home) > 0 && 100*home[0].Price.Hour < muchCheaper*next.Price.Hour {
			cheaper := note("%s is in stock and much cheaper, but may be slower. To use it, choose it as your GPU type and rehearse again.", label(o))
			cheaper.Cost = home[0].Price
			return append(notes, cheaper)
		}
	}
	return notes
}
