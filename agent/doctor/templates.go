package doctor

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func (w *ward) countVisible(match func(status.Template) bool) (matching, all int) {
	for _, t := range w.Templates {
		if t.Hidden {
			continue
		}
		if all++; match(t) {
			matching++
		}
	}
	return matching, all
}

// templates counts those that can run. The view has the others' problems.
func (w *ward) templates() {
	if runs, all := w.countVisible(func(t status.Template) bool { return len(t.Runs) > 0 }); runs > 0 {
		w.note(status.OK, "templates", "", fmt.Sprintf("%d of %d templates have all the nodes and models they need", runs, all), "")
	}
}

// rehearsed passes the rehearsal check unless the view has a problem for it.
func (w *ward) rehearsed() {
	if slices.ContainsFunc(w.Readiness, func(p status.Problem) bool { return condition.Lookup(p.Code).Check == condition.CheckRehearsal }) {
		return
	}
	passed, all := w.countVisible(func(t status.Template) bool { return t.Proven == operations.Passed })
	what := english.Plural(passed, "template", "") + " passed a rehearsal in the past week, with the current GPU type, ComfyUI and node packs"
	if passed < all {
		what += fmt.Sprintf(" (%d skipped)", all-passed)
	}
	w.note(status.OK, condition.CheckRehearsal, "", what, "")
}
