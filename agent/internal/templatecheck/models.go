package templatecheck

import (
	"fmt"
	"slices"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gateway/templates"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

// AddModels adds the problems with models and nodes to a view and its templates.
func AddModels(v *status.View, w dispatch.World) {
	w.Templates = v.Templates
	problems := dispatch.Attention(w)
	needs := needsByTemplate(w.Table, v.Templates, problems)
	var urgent, later []finding
	for _, t := range visible(v) {
		n := needs[t.Name]
		for _, p := range n.problems {
			setProblem(t, p)
		}
		switch c := t.Capture; {
		case c.State == status.CaptureDue && (c.Packs || t.Source != templates.SourceFolder): // A folder of core templates needs no browser.
			urgent = append(urgent, finding{condition.TemplateNotPrepared, t, ""})
		case c.State == status.CaptureNeedsScripts:
			urgent = append(urgent, finding{condition.TemplateScriptsBlocked, t, t.Name + " needs the browser scripts of " + c.Detail})
		}
		if len(t.Runs) > 0 && t.Lacks == "" {
			continue
		}
		detail := fmt.Sprintf("%s can run on %s; missing: %s", t.Name, english.Plural(len(t.Runs), "GPU", ""), t.Lacks)
		switch explained := len(n.problems) > 0; {
		case len(t.Runs) > 0:
			if !explained {
				later = append(later, finding{condition.TemplateOnSomeGPUs, t, detail})
			}
		case len(t.MissingNodes) > 0:
			urgent = append(urgent, finding{condition.TemplateNodesMissing, t, detail})
		case t.Lacks == "" && !slices.ContainsFunc(v.Workers, reports.Answers):
			later = append(later, finding{condition.TemplatesUnchecked, t, ""})
		case t.Lacks == "" || explained && !n.unrequested:
			later = append(later, finding{condition.TemplateModelsUnproven, t, ""})
		case n.requested && !n.unrequested:
			later = append(later, finding{condition.TemplateModelsQueued, t, detail})
		default:
			urgent = append(urgent, finding{condition.TemplateModelsMissing, t, detail})
		}
	}
	v.Attention = slices.Concat(v.Attention, problems, report(urgent))
	v.Readiness = append(v.Readiness, report(later)...)
}

// needs sums up the models that one template requires.
type needs struct {
	problems    []status.Problem
	requested   bool // the machines have been told to download one of the others
	unrequested bool // one of the others is on no machine, and nobody has asked for it
}

func needsByTemplate(table *catalogue.Table, all []status.Template, problems []status.Problem) map[string]needs {
	byModel := map[string][]status.Problem{}
	for _, p := range problems {
		if p.Blocks != "" {
			byModel[p.Subject.Model] = append(byModel[p.Subject.Model], p)
		}
	}
	out := map[string]needs{}
	for _, row := range table.Models() {
		holds := func(h catalogue.Holding) bool { _, has := h.Copy(row.ID); return has }
		disputed := row.Disputed(table.Holdings())
		for _, name := range row.RequiredBy() {
			n, own := out[name], byModel[row.String()]
			from := func(s catalogue.Source) bool { return s.Template == name }
			agrees := func(t status.Template) bool { return t.Name == name && t.LinksAgree } // A source only names one template.
			if len(disputed) > 0 && !slices.ContainsFunc(disputed, from) && (slices.ContainsFunc(row.Sources, from) || slices.ContainsFunc(all, agrees)) {
				own = slices.DeleteFunc(slices.Clone(own), condition.ModelConflict.Is) // It links to the workshop's file.
			}
			switch {
			case len(own) > 0:
				n.problems = append(n.problems, own...)
			case row.Wanted != 0:
				n.requested = true
			case !slices.ContainsFunc(table.Holdings(), holds):
				n.unrequested = true
			}
			out[name] = n
		}
	}
	return out
}

// GroupModels leaves one row for models that share a cause, such as a token, a licence or a machine's disk.
// Pass the problems with the worst first, after everything that needs each model's own.
func GroupModels(all []status.Problem) (out []status.Problem) {
	shared := []condition.ModelCause{
		condition.ModelTokenMissing, condition.ModelTokenRejected, condition.ModelAccessUnchecked, condition.ModelLicenceNeeded, condition.ModelDownloadDelayed,
		condition.ModelDiskFull, condition.ModelVolumeFull, condition.ModelFolderUnwritable, condition.ModelCopyUnreadable, condition.ModelCopyCorrupt,
	}
	type cause struct {
		kind             int
		node, name, link string
	}
	first, others := map[cause]int{}, map[int]int{}
	for _, p := range all {
		kind := slices.IndexFunc(shared, func(c condition.ModelCause) bool { return c.Is(p) })
		if kind >= 0 || condition.ModelRequested.Is(p) {
			key := cause{kind, p.Subject.Node, p.Subject.Name, p.Button.Link}
			if i, seen := first[key]; seen {
				others[i]++
				continue
			}
			first[key] = len(out)
		}
		out = append(out, p)
	}
	for i, n := range others {
		more := fmt.Sprintf(" This also applies to %s.", english.Plural(n, "other model", ""))
		if condition.ModelRequested.Is(out[i]) {
			more = fmt.Sprintf(" %s waiting.", english.Plural(n, "other request is", "other requests are"))
		}
		if out[i].What == out[i].Summary {
			out[i].What += more
		} else {
			out[i].What += fmt.Sprintf(" (and %d more)", n)
		}
		out[i].Summary += more
	}
	return out
}
