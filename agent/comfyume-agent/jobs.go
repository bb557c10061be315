package main

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
	"github.com/dustin/go-humanize/english"
)

type jobCommands struct {
	Show   jobShow `cmd:"" help:"Show one job."`
	Cancel jobAct  `cmd:"" help:"Cancel one job."`
	Retry  jobAct  `cmd:"" help:"Queue the workflow of an ended job again for the same user; prints the new id."`
	Now    jobNow  `cmd:"" help:"Start waiting jobs now: a running job that loses little is stopped and goes back to its place in the queue."`
	Move   jobMove `cmd:"" help:"Move waiting jobs to the front, in the order in which they are named."`
}

type jobShow struct {
	ID string `arg:"" help:"Prompt id, the beginning of one, or USER/ID."`
}

func (j *jobShow) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	var r admin.JobReport
	if err := c.get(ctx, "/api/job", url.Values{"id": {j.ID}}, &r); err != nil {
		return err
	}
	return c.show(r, func(w io.Writer) { describeJob(w, r, zone) })
}

func describeJob(w io.Writer, r admin.JobReport, zone cluster.TimeZone) {
	line := func(name, value string) {
		if value != "" && value != "0" {
			fmt.Fprintf(w, "%s\t%s\n", name, value)
		}
	}
	line("id", r.Job.Prompt)
	line("user", string(r.Job.User))
	line("state", string(r.Job.State))
	line("place", strconv.Itoa(r.Job.Position))
	if r.Job.State.Waiting() && r.Job.Start > 0 {
		line("begins", zone.Stamp(time.UnixMilli(r.Job.Start), time.TimeOnly)+", runs about "+screen.Runs(r.Job))
	}
	line("workflow", r.Job.Title)
	line("why", r.Job.Reason)
	line("worker", r.Job.Worker)
	if r.Job.Percent >= 0 {
		line("progress", fmt.Sprintf("%d %%, node %s", r.Job.Percent, screen.Dash(r.Job.At)))
		line("stage", r.Job.Stage)
	}
	line("attempt", strconv.FormatUint(r.Epoch, 10))
	line("before on", strings.Join(r.Past, ", "))
	line("lost attempts", strconv.Itoa(int(r.Job.Strikes)))
	line("outputs", strconv.FormatInt(r.Job.Outputs, 10))
	line("queued", screen.MomentIn(zone, r.Job.Created))
	line("started", screen.MomentIn(zone, r.Job.Started))
	line("ended", screen.MomentIn(zone, r.Job.Ended))
	switch r.Job.Copies {
	case 1:
		line("safe", "on one machine only so far")
	case 2:
		line("safe", "on two machines")
	}
	for _, o := range r.Orphans {
		line("late result", fmt.Sprintf("attempt %d on %s: %s, %s, came %s; kept for a day, shown to nobody", o.Epoch, o.Worker, o.State, english.Plural(int(o.Outputs), "output", "outputs"), screen.MomentIn(zone, o.At)))
	}
}

// jobAct is cancel or retry.
type jobAct struct {
	ID   string `arg:"" help:"Prompt id, the beginning of one, or USER/ID."`
	verb string
}

func (j *jobAct) Run(ctx context.Context, c *client) error {
	var id cluster.JobKey
	if err := c.post(ctx, "/api/job/"+j.verb, url.Values{"id": {j.ID}}, struct{}{}, &id); err != nil {
		return err
	}
	if j.verb == "retry" {
		return c.told(id, "%s", id.Prompt)
	}
	return c.told(id, "cancelled %s", id)
}

type jobMove struct {
	IDs   []string `arg:"" name:"id" help:"Prompt ids, their beginnings, or USER/ID."`
	First bool     `help:"To the very front, in every mode."`
}

// Validate wants to know where to.
func (j *jobMove) Validate() error {
	if !j.First {
		return errors.New("say where to: --first")
	}
	return nil
}

func (j *jobMove) Run(ctx context.Context, c *client) error {
	return moveJobs(ctx, c, j.IDs, status.FrontJobs, "moved to the front: %s")
}

type jobNow struct {
	IDs []string `arg:"" name:"id" help:"Prompt ids, their beginnings, or USER/ID."`
}

func (j *jobNow) Run(ctx context.Context, c *client) error {
	return moveJobs(ctx, c, j.IDs, status.NowJobs, "starts as soon as a GPU is free; running jobs are stopped for it: %s")
}

// moveJobs moves jobs. All must wait: what is said to have moved, has.
func moveJobs(ctx context.Context, c *client, ids []string, verb status.Verb, said string) error {
	moved := struct {
		Jobs []cluster.JobKey `json:"jobs"`
	}{}
	var names []string
	for _, id := range ids {
		var r admin.JobReport
		if err := c.get(ctx, "/api/job", url.Values{"id": {id}}, &r); err != nil {
			return err
		}
		switch {
		case r.Job.State == jobs.Held:
			return fmt.Errorf("job %s/%s is held until its user signs in again and has no place in the queue; nothing was moved", r.Job.User, r.Job.Prompt)
		case !r.Job.State.Waiting():
			return fmt.Errorf("job %s/%s is not waiting any more, it is %s; nothing was moved", r.Job.User, r.Job.Prompt, r.Job.State)
		}
		key := cluster.JobKey{User: r.Job.User, Prompt: r.Job.Prompt}
		moved.Jobs, names = append(moved.Jobs, key), append(names, key.String())
	}
	return c.done(ctx, status.Action{Verb: verb, Jobs: moved.Jobs}, moved, said, strings.Join(names, ", "))
}
