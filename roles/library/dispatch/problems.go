package dispatch

import (
	"cmp"
	"fmt"
	"path"
	"slices"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
)

// Attention returns the problems of each model, from the table alone. It leaves out offline machines, and
// models that only hidden templates use.
func Attention(w World) (out []status.Problem) {
	held := w.byModel(w.Holdings())
	add := func(row catalogue.Model) {
		if u := w.usageOf(row); !u.hidden {
			out = append(out, w.problems(row, held[row.ID], u)...)
		}
		delete(held, row.ID)
	}
	for _, row := range w.Models() {
		add(row)
	}
	for id := range held { // Only machines know these.
		add(catalogue.Model{ID: id})
	}
	slices.SortFunc(out, func(a, b status.Problem) int {
		return cmp.Or(cmp.Compare(a.Subject.Model, b.Subject.Model), cmp.Compare(a.Subject.Node, b.Subject.Node), cmp.Compare(a.Code, b.Code))
	})
	return out
}

// Conflicts has one problem for each name that two files claim. It is a failure if a template requires the model.
func Conflicts(w World) []status.Problem {
	return slices.DeleteFunc(Attention(w), func(p status.Problem) bool { return !condition.ModelConflict.Is(p) })
}

// byModel splits the online machines' holdings into single copies and failures, so that no model searches them all.
func (w World) byModel(holdings []catalogue.Holding) map[catalogue.ID][]catalogue.Holding {
	held := map[catalogue.ID][]catalogue.Holding{}
	for _, h := range holdings {
		if w.Offline[h.Node] || w.Names[h.Node] == "" && h.Node != catalogue.SharedVolume {
			continue
		}
		for i, c := range h.Copies {
			held[c.ID] = append(held[c.ID], catalogue.Holding{Node: h.Node, Copies: h.Copies[i : i+1]})
		}
		for i, c := range h.Failed {
			held[c.ID] = append(held[c.ID], catalogue.Holding{Node: h.Node, Failed: h.Failed[i : i+1]})
		}
	}
	return held
}

// usage says how much a model matters.
type usage struct {
	required bool     // by a visible template
	blocked  []string // those of them that no GPU is known to run
	hidden   bool     // only hidden templates use it
	needed   bool     // report a missing link or token even before a download has failed
}

func (w World) usageOf(row catalogue.Model) (u usage) {
	runs, templates := false, row.RequiredBy()
	for _, name := range templates {
		switch i := slices.IndexFunc(w.Templates, func(t status.Template) bool { return t.Name == name }); {
		case i < 0:
		case w.Templates[i].Hidden:
			continue
		case len(w.Templates[i].Runs) > 0:
			runs = true // A shared volume or an attached ComfyUI may have files that no agent reports.
		default:
			u.blocked = append(u.blocked, name)
		}
		u.required = true
	}
	awaited := row.Wanted != 0 && w.awaits(row)
	u.hidden = len(templates) > 0 && !u.required && !awaited
	u.needed = !runs && (len(u.blocked) > 0 || awaited)
	return u
}

func (w World) awaits(row catalogue.Model) bool {
	return w.Awaited[row.InJobs()] || row.Owner == "" && w.Awaited[row.Qualified()]
}

func kindOf(cause condition.ModelCause, required bool) *condition.Kind {
	if required {
		return cause.Required
	}
	return cause.Other
}

// about fills in the model. A name that only a machine has reported stays out of the summary.
func about(row catalogue.Model, a condition.Args) condition.Args {
	if a.Model, a.Label = row.String(), "a model"; row.Version != 0 {
		a.Label = "the model " + path.Base(row.Name)
	}
	return a
}

// problems returns one problem for each cause. held is the model's entry in byModel.
func (w World) problems(row catalogue.Model, held []catalogue.Holding, u usage) (out []status.Problem) {
	blocks := len(u.blocked) > 0
	add := func(p status.Problem) {
		if !slices.ContainsFunc(out, func(q status.Problem) bool { return p.Code == q.Code && p.Subject == q.Subject }) {
			out = append(out, p)
		}
	}
	if words, advice := w.conflict(row, held); words != "" {
		detail := fmt.Sprintf("conflict over %q: %s", row.String(), words)
		add(kindOf(condition.ModelConflict, u.required).New(about(row, condition.Args{Value: words, Detail: detail, Cure: advice})))
	}
	for _, h := range held {
		// A participant sees the problems with their own file or link.
		if t := h.Failure(row.ID); t != "" && row.Wanted != 0 && (row.Owner == "" || t.Passes()) {
			add(w.downloadProblem(row, h.Node, t, blocks))
		}
		c, has := h.Copy(row.ID)
		switch t, recorded := row.Judge(c), h.Node == catalogue.SharedVolume; {
		case !has || row.Owner != "" || recorded && (row.Version == 0 || slices.Contains(row.Remove, h.Node)):
		case row.AwaitsConsent(c) && t != catalogue.Unreadable:
			add(originalProblem(row, c, u.required)) // ComfyUI lists the file, so its templates seem to run.
		case !recorded && (t == catalogue.NoPermission || t != "" && row.Wanted == 0 || row.AwaitsConsent(c)):
			add(w.copyProblem(row, w.Names[h.Node], t, blocks))
		}
	}
	switch {
	case row.Owner != "":
	case row.AskedBy != "" && row.Wanted == 0:
		detail := fmt.Sprintf("%s requested the model %q", row.AskedBy, row.Name)
		add(condition.ModelRequested.New(about(row, condition.Args{Value: string(row.AskedBy), Detail: detail})))
	case len(out) > 0 || !u.needed:
	case row.NeedsLink(w.Holdings()):
		detail := "no download link for " + row.Name
		if blocks {
			detail += ", required by " + english.WordSeries(u.blocked, "and")
		}
		add(kindOf(condition.ModelLinkMissing, blocks).New(about(row, condition.Args{Detail: detail})))
	case w.NeedsToken(row, w.Holdings()) || row.NeedsToken(w.Holdings()) && w.siteOf(row).TokenRejected:
		add(w.accessProblem(row, blocks))
	}
	return out
}

func (w World) downloadProblem(row catalogue.Model, node cluster.NodeID, t catalogue.Trouble, blocks bool) status.Problem {
	cause, machine, holding := condition.ModelDownloadFailed, w.Names[node], w.Holding(node)
	a := condition.Args{Detail: fmt.Sprintf("machine %s cannot download %q: %s", machine, row.Name, t.Error()), Cure: w.cureOf(row, t)}
	switch {
	case t == catalogue.Gated && w.siteOf(row).Service != "":
		return w.accessProblem(row, blocks)
	case t == catalogue.DiskFull && row.Owner == "" && holding.Volume.Capacity > 0 && w.Shortfall(holding) > 0:
		cause, a.Value = condition.ModelVolumeFull, humanize.Bytes(uint64(w.Shortfall(holding)))
	case t == catalogue.DiskFull:
		cause, a.Node = condition.ModelDiskFull, machine
	case t == catalogue.Unwritable:
		cause, a.Node = condition.ModelFolderUnwritable, machine
	case t.Passes():
		cause = condition.ModelDownloadDelayed
	}
	return kindOf(cause, blocks).New(about(row, a))
}

func (w World) copyProblem(row catalogue.Model, machine string, t catalogue.Trouble, blocks bool) status.Problem {
	cause := condition.ModelCopyCorrupt
	switch t {
	case catalogue.WrongDigest, catalogue.Rotten:
		detail := fmt.Sprintf("%q is not the expected file: its checksum on %s does not match", row.Name, machine)
		return condition.ModelCopyDiffers.New(about(row, condition.Args{Node: machine, Detail: detail}))
	case catalogue.NoPermission, catalogue.Unreadable:
		cause = condition.ModelCopyUnreadable
	}
	detail := fmt.Sprintf("jobs cannot use %q on %s: %s", row.Name, machine, t.Error())
	return kindOf(cause, blocks).New(about(row, condition.Args{Node: machine, Detail: detail, Cure: w.cureOf(row, t)}))
}

func originalProblem(row catalogue.Model, c catalogue.Copy, blocks bool) status.Problem {
	why := row.Judge(c).Error()
	if row.Judge(c) == catalogue.WrongDigest {
		why = "it is not the expected file"
	}
	if have, want := humanize.Bytes(uint64(c.Size)), humanize.Bytes(uint64(row.Size)); row.Size > 0 && have != want {
		why += fmt.Sprintf(" (%s instead of %s)", have, want)
	}
	detail := fmt.Sprintf("jobs cannot use the existing file %q: %s", row.Name, why)
	return kindOf(condition.ModelOriginalUnusable, blocks).New(about(row, condition.Args{Value: why, Detail: detail}))
}
