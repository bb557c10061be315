package templatecheck

import (
	"slices"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

const maxAge = 7 * 24 * time.Hour

// AddRehearsal adds what rehearsals have yet to prove to a view and its templates. Those from before
// courseSince belong to an earlier course.
func AddRehearsal(v *status.View, ops operations.Table, courseSince int64) {
	if v.Head.PaidClass { // A rehearsal skips paid templates.
		return
	}
	proofs := map[string][]operations.Proof{}
	for _, p := range Proofs(ops) {
		if p.Began > courseSince {
			proofs[p.Template] = append(proofs[p.Template], p)
		}
	}
	now := setup{now: v.Now, release: ops.Version(), packs: packsChecksum(ops.Software), gpus: classGPUs(v, ops.Renting.Settings)}
	var found []finding
	shown, skipped := visible(v), 0
	for _, t := range shown {
		var kind *condition.Kind
		if t.Proven, kind = now.judge(t, proofs[t.Name]); kind != nil {
			found = append(found, finding{kind, t, ""})
			t.Flat = kind == condition.RehearsalFlat
		} else if t.Proven == operations.Skipped {
			skipped++
		}
	}
	dropUnchecked(v, shown)
	rows := report(found)
	rental := ops.Renting.Check
	step, _ := rental.Current()
	failed := func(o operations.CheckOutcome) bool {
		return o.Result == operations.Failed && o.Step != operations.CheckDelete
	}
	switch r := ops.Rehearsal; {
	case r.Running() && r.Trial == "", step != "" && step != operations.CheckDelete:
		rows = slices.DeleteFunc(rows, func(p status.Problem) bool { return p.Level != status.Fail })
		rows = append(rows, condition.RehearsalRunning.New(condition.Args{Since: max(r.Began, rental.Began)}))
	case len(proofs) == 0 && rental.Began > max(r.Began, courseSince) && slices.ContainsFunc(rental.Finished, failed):
		rows = []status.Problem{condition.RehearsalAborted.New(condition.Args{})}
	case r.Began == 0 || len(shown)+len(proofs) == 0:
		rows = []status.Problem{condition.RehearsalMissing.New(condition.Args{})}
	case skipped > 0 && skipped == len(shown):
		rows = append(rows, condition.RehearsalAllSkipped.New(condition.Args{}))
	}
	if !slices.ContainsFunc(v.Templates, status.Template.InCourse) {
		v.Readiness = append(v.Readiness, condition.NoTemplates.New(condition.Args{}))
	}
	v.Readiness = append(v.Readiness, rows...)
}

// dropUnchecked removes the wait for a GPU from templates that have passed, which proves their nodes and models.
func dropUnchecked(v *status.View, shown []*status.Template) {
	remains := false
	for _, t := range shown {
		if t.Proven != operations.Passed && (t.Proven != operations.Skipped || !t.PaidOnly) {
			remains = remains || len(t.Runs) == 0
		} else if t.Problem != nil && condition.TemplatesUnchecked.Is(*t.Problem) {
			t.Problem = nil
		}
	}
	if !remains {
		v.Readiness = slices.DeleteFunc(v.Readiness, condition.TemplatesUnchecked.Is)
	}
}

// setup is what a class would run with now.
type setup struct {
	now            int64
	release, packs string
	gpus           []gpu
}

// gpu is a kind of GPU that needs a rehearsal. An empty field matches anything.
type gpu struct {
	types           []string // to rent, in order of preference
	anyType         bool     // the workshop chooses among the types within a price
	device, comfyUI string
}

// classGPUs returns the type to rent and the GPUs that are online. With neither, any rehearsal counts.
func classGPUs(v *status.View, renting operations.RentingSettings) (out []gpu) {
	if renting.On && renting.Deployment == "" && (len(renting.Types) > 0 || renting.MaxPrice.Hour > 0) {
		out = append(out, gpu{types: renting.Types, anyType: renting.MaxPrice.Hour > 0})
	}
	for _, w := range v.Workers {
		drained := slices.ContainsFunc(v.Nodes, func(n status.Node) bool { return n.Name == w.Node && n.Drained != "" })
		if !drained && w.ComfyUI != "" && reports.AtHand(w, time.UnixMilli(v.Now)) {
			out = append(out, gpu{device: gpuModel(w.Device), comfyUI: w.ComfyUI})
		}
	}
	if out == nil {
		return []gpu{{}}
	}
	return out
}

// ran reports whether a run used this kind of GPU. A second choice of type counts while the first is
// unchanged, because the first may be sold out.
func (g gpu) ran(was operations.RunSetup) bool {
	allowed := g.anyType && was.Type != "" || slices.Contains(g.types, was.Type)
	if len(g.types) > 0 {
		return was.Type == g.types[0] || allowed && agree(was.FirstChoice, g.types[0])
	}
	if g.anyType {
		return allowed
	}
	return agree(was.Device, g.device)
}

// agree reports whether two values are equal, or either is unknown.
func agree(a, b string) bool { return a == "" || b == "" || a == b }

// judge returns a template's result with this setup, and its condition unless it passed or was skipped everywhere.
func (s setup) judge(t *status.Template, proofs []operations.Proof) (result operations.Result, open *condition.Kind) {
	for _, g := range s.gpus {
		switch p, changed := s.newestProof(t, g, proofs); {
		case p.Result == operations.Failed:
			return p.Result, condition.RehearsalFailed
		case open != nil:
		case changed != nil:
			result, open = "", changed
		case s.now-p.Began > maxAge.Milliseconds():
			result, open = "", condition.RehearsalOld
		case p.Flat:
			result, open = p.Result, condition.RehearsalFlat
		default:
			result = p.Result
		}
	}
	return result, open
}

// newestProof returns the result that counts for a GPU, in which a failure on any machine outweighs
// a pass. If none counts, it returns what has changed since the template's last rehearsal.
func (s setup) newestProof(t *status.Template, g gpu, proofs []operations.Proof) (newest operations.Proof, changed *condition.Kind) {
	changed = condition.RehearsalIncomplete
	var changedAt int64
	for _, p := range proofs {
		switch kind := s.change(t, g, p); {
		case kind == nil && (p.Began > newest.Began || p.Result == operations.Failed || p.Flat && newest.Result != operations.Failed):
			newest = p
		case kind != nil && (p.Began > changedAt || changed == condition.RehearsalGPUChanged): // Prefer this GPU's own run.
			changed, changedAt = kind, p.Began
		}
	}
	if newest.Began != 0 {
		return newest, nil
	}
	return newest, changed
}

// change returns why a proof no longer counts, or nil if it does.
func (s setup) change(t *status.Template, g gpu, p operations.Proof) *condition.Kind {
	was := p.Setup
	sameRelease := was.Release == s.release || s.release != "" && was.ComfyUI == s.release || isPartial(p) && was.Release == ""
	switch {
	case s.isEdited(t, p):
		return condition.RehearsalTemplateChanged
	case t.Capture.Packs && !ranWithCapture(t.Capture, p):
		return condition.RehearsalIncomplete
	case p.Result == operations.Skipped: // It would be skipped with any setup.
	case !g.ran(was):
		return condition.RehearsalGPUChanged
	case !sameRelease || !agree(was.ComfyUI, g.comfyUI):
		return condition.RehearsalComfyUIChanged
	case !agree(was.Packs, s.packs):
		return condition.RehearsalPacksChanged
	}
	return nil
}

// ranWithCapture reports whether a proof counts for a template with node packs. Without its captured prompt,
// only two results count: a failure caused by missing nodes, and a skip after a failed capture.
func ranWithCapture(c status.Capture, p operations.Proof) bool {
	switch {
	case !c.Missing():
		return p.Began >= c.Since || p.Result != operations.Skipped && !isPartial(p) // The capture can arrive during a rehearsal.
	case c.State == status.CaptureFailed:
		return p.Result == operations.Skipped
	}
	return p.Result == operations.Failed
}

// isEdited compares checksums or, without them, dates. A copied file's date may be in the future.
func (s setup) isEdited(t *status.Template, p operations.Proof) bool {
	if t.Version != "" && p.Setup.Version != "" {
		return t.Version != p.Setup.Version
	}
	return t.Rehearsal == "" && t.Changed > p.Began && t.Changed <= s.now
}
