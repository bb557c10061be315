package handouts

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Changes tells what moved in the table; state.Watcher is one.
type Changes interface {
	Next(ctx context.Context) (cluster.Change, error)
	Close()
}

// tryAgain is after how long a step that could not be handed out is tried again.
const tryAgain = 2 * time.Second

// Run makes each run of the instructor's own ComfyUI the next step, while a lesson goes
// on, until ctx ends. It reads the runs from the table, behind those who queue: no run waits
// for it or fails with it. Every gateway does so, and the table takes each step once; so a
// gateway that ends loses none.
func (d *Desk) Run(ctx context.Context) error {
	w := d.Watch()
	defer w.Close()
	seen := map[jobs.ID]bool{}
	for left := !d.steps(ctx, seen); ; {
		within := time.Hour
		if left {
			within = tryAgain
		}
		wait, done := context.WithTimeout(ctx, within)
		ch, err := w.Next(wait)
		late := wait.Err() != nil
		done()
		switch {
		case ctx.Err() != nil:
			return nil
		case err != nil && !late:
			return fmt.Errorf("could not watch the instructor's jobs: %w", err)
		case late || left || d.concerns(ch):
			left = !d.steps(ctx, seen)
		}
	}
}

// concerns reports whether a change can be a run of the instructor's, or a lesson.
func (d *Desk) concerns(ch cluster.Change) bool {
	for id := range ch.Jobs {
		if id.User == d.Own {
			return true
		}
	}
	return ch.Tables["classroom"] > 0 || ch.Tables["all"] > 0
}

// steps hands out the runs of the lesson that are not seen yet. It reports whether no one is
// left to be tried again.
func (d *Desk) steps(ctx context.Context, seen map[jobs.ID]bool) bool {
	var l *classroom.Lesson
	d.Tables.Classroom(func(t *classroom.Table) { l = t.Lesson() })
	if l == nil {
		clear(seen)
		return true
	}
	var runs []jobs.Job
	d.Tables.Jobs(func(t *jobs.Table) { runs = append(t.Open(d.Own), t.History(d.Own)...) })
	runs = slices.DeleteFunc(runs, func(j jobs.Job) bool { return j.Created < l.Since || seen[j.ID] })
	slices.SortFunc(runs, func(a, b jobs.Job) int {
		return cmp.Or(cmp.Compare(a.Created, b.Created), cmp.Compare(a.Number, b.Number))
	})
	for i := range runs {
		err := d.step(ctx, l, &runs[i])
		switch cluster.CodeOf(err) {
		case "", cluster.Conflict: // it is a step by now, or the lesson is over
		case cluster.NoLeader, cluster.Unavailable:
			return false // the others come after it
		default:
			d.Logger.Warn("could not add the instructor's job to the lesson", "job", runs[i].ID, "err", err)
		}
		seen[runs[i].ID] = true
	}
	return true
}

// step hands out the workflow of a run. One that a program queued has none.
func (d *Desk) step(ctx context.Context, l *classroom.Lesson, j *jobs.Job) error {
	e, err := d.Runs.Entry(ctx, j)
	if err != nil {
		return err
	}
	flow := comfy.Canvas(e.Prompt.ExtraData)
	if flow == nil {
		return nil
	}
	graph, err := workflow.ParseGraph(e.Prompt.Prompt)
	if err != nil {
		return err
	}
	form := graph.Content()
	if slices.Contains(l.Forms, form) {
		return nil
	}
	p, err := d.pack(flow, e.Prompt.Prompt)
	if err != nil {
		return err
	}
	h := classroom.Handout{Name: l.Name, Data: p.packed, Size: p.size, Inputs: p.inputs}
	if p.keysRemoved { // The instructor and the participants both see the note.
		h.Note = "API keys were removed from this step."
	}
	if comfy.Workflow(e.Prompt.ExtraData) == nil {
		h.Note = strings.TrimSpace("This step continued another video, which isn't included. " + h.Note)
	}
	return cluster.Commit(ctx, d.Propose.As(string(d.Own)), &classroom.HandOut{Handout: h, Lesson: l.Since, Form: form})
}
