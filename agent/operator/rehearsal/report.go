package rehearsal

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/gputime"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func passed(r operations.Rehearsal) bool {
	return r.Count(operations.Passed) > 0 && r.Count(operations.Passed, operations.Skipped) == len(r.Runs)
}

// describe says how a run ended.
func describe(run operations.Run) string {
	switch files := english.Plural(run.Files, "file", ""); {
	case run.Result != operations.Passed:
		return run.Said
	case run.Flat:
		return files + " received, but the result is one flat colour"
	case run.Unplayed > 0:
		return fmt.Sprintf("%s received; %d could not be verified automatically, so check the output in My ComfyUI", files, run.Unplayed)
	default:
		return files + " received and verified"
	}
}

// progress says what an unfinished run's job is doing, or "" if it has none yet.
func (d *Desk) progress(run operations.Run) string {
	j, queued := d.Job(run.Job)
	if !queued {
		return ""
	}
	return cmp.Or(d.Turns(j.ID.User)[j.ID].Reason, string(j.State))
}

// Report puts a rehearsal into words.
func Report(r operations.Rehearsal) status.Rehearsal {
	out := status.Rehearsal{Rehearsal: r, Passed: passed(r), Lines: []status.Run{}, Sizes: []status.Sizing{}, PerTake: gputime.PerTake(r.Timings)}
	var bad, flat []string
	for _, run := range r.Runs {
		line := status.Run{Run: run, Words: describe(run)}
		if run.SecondDue && !run.Drafted {
			line.Words += "; timing a second take"
		} else if run.Result == operations.Passed && strings.HasPrefix(run.Said, notTimed) {
			line.Words += "; " + run.Said
		}
		if run.Drafted && run.SecondDue {
			line.Words += "; rendering a draft, then finishing it"
		} else if run.Drafted && run.FullMillis == 0 {
			line.Words += "; " + cmp.Or(run.DraftFailure, "stopped before its draft was rendered in full")
		}
		if run.Result == operations.Refused || run.Result == operations.Failed {
			line.Cure, bad = cure.MendTemplate.Say(run.Template), append(bad, run.Template)
			line.Summary, line.Advice = "The job didn't produce a result.", "Try the template in My ComfyUI to see what is wrong, then rehearse again."
			switch invalid := jobs.Because(jobs.WhyNaN).Say(); {
			case run.Result == operations.Refused:
				line.Summary = "The template couldn't be queued."
			case run.OutOfMemory:
				line.Summary, line.Advice = "The GPU ran out of memory.", "Rehearse on a larger GPU, or give the template a lower resolution, fewer frames or a smaller model."
			case strings.Contains(run.Said, invalid):
				line.Summary = invalid
			}
		}
		if run.Flat {
			line.Advice, flat = condition.RehearsalFlat.Advice, append(flat, run.Template)
		}
		out.Lines = append(out.Lines, line)
	}
	out.Words = fmt.Sprintf("%d of %s passed.", r.Count(operations.Passed), english.Plural(len(r.Runs), "run", ""))
	switch {
	case r.Began == 0:
		out.Words = "No rehearsal has been run yet."
	case r.Running():
		out.Words = fmt.Sprintf("%d of %s finished.", len(r.Runs)-Unfinished(r), english.Plural(len(r.Runs), "run", ""))
	case bad != nil:
		out.Words += " Failed: " + strings.Join(slices.Compact(bad), ", ") + "."
	case r.Count(operations.Stopped) > 0:
		out.Words += " The rehearsal was stopped early."
	case r.Count(operations.Skipped) > 0:
		out.Words += " The rest were skipped."
	}
	if flat != nil {
		out.Words += " Warning: the result of " + strings.Join(slices.Compact(flat), ", ") + " is one flat colour."
	}
	if r.Trial != "" {
		out.Words = "Trial of ComfyUI " + r.Trial + ": " + out.Words
	}
	return out
}

// Show adds the report, with why a run waits.
func (d *Desk) Show(p *status.Plan, _ status.Order) {
	r := d.Operations().Rehearsal
	p.Rehearsal = Report(r)
	for i, run := range r.Runs {
		p.Rehearsal.Lines[i].Phases = gputime.OfRun(d.Machine, run)
		if run.Result == "" {
			p.Rehearsal.Lines[i].Words = d.progress(run)
		}
		if line := &p.Rehearsal.Lines[i]; run.FullMillis > 0 {
			draft, full := draftJobs(run)
			line.DraftVideo, _ = d.resultsOf(draft)
			line.FullVideo, _ = d.resultsOf(full)
		}
	}
	if r.Ended != 0 {
		class, sizes := d.sizes(r)
		p.Rehearsal.Class, p.Rehearsal.Sizes = class, append(p.Rehearsal.Sizes, sizes...)
	}
}

// Concerns has none: whoever rehearses reads the report, and package templatecheck judges readiness.
func (d *Desk) Concerns() []status.Problem { return nil }
