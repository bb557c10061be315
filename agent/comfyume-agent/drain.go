package main

import (
	"context"
	"fmt"
	"os"
	"os/signal"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
	"github.com/dustin/go-humanize/english"
)

type nodeDrain struct {
	Name     string        `arg:"" help:"Machine name or ID, or a unique prefix."`
	Undo     bool          `help:"Stop draining the machine so it accepts jobs again."`
	Deadline time.Duration `placeholder:"10m" help:"Stop waiting after this long and exit with code 1. The machine stays drained."`
	HandBack bool          `name:"hand-back" help:"At the deadline (immediately if there is none), requeue any jobs still running so they restart on another machine. This happens even if you press Ctrl-C."`
}

// drainEvery is how often a waiting drain looks, and drainSays how often it
// says at least how far it is.
const (
	drainEvery = 500 * time.Millisecond
	drainSays  = 30 * time.Second
)

// handBackWithin is how long giving jobs back may take.
const handBackWithin = 10 * time.Second

// drained is what node drain answers with --json.
type drained struct {
	Node    string   `json:"node"`
	Drained bool     `json:"drained"` // it gets no new jobs
	Running []string `json:"running"` // USER/ID of what still runs there
	Waiting int      `json:"waiting"` // jobs in the whole queue
	Took    float64  `json:"took_s"`
}

// Run drains a node, or ends the drain. Ctrl-C ends the waiting and not the
// drain.
func (d *nodeDrain) Run(ctx context.Context, c *client, v status.View) error {
	n, err := findNode(v, d.Name)
	if err != nil {
		return err
	}
	if d.Undo {
		text := "%s is accepting jobs again"
		if n.Drained == "" {
			text = "%s is not drained, so there is nothing to undo"
		}
		return c.done(ctx, status.Action{Verb: status.UndrainNode, Node: string(n.ID)}, drained{Node: n.Name, Running: []string{}, Waiting: v.Counts.Waiting}, text, n.Name)
	}
	act := status.Action{Verb: status.DrainNode, Node: string(n.ID)}
	if d.HandBack {
		act.Within = max(d.Deadline.Milliseconds(), 1)
		d.Deadline += handBackWithin
	}
	if err := c.act(ctx, act); err != nil {
		return err
	}
	return d.wait(ctx, c, n)
}

// wait looks until no job is left on the node.
func (d *nodeDrain) wait(ctx context.Context, c *client, n status.Node) error {
	ctx, stop := signal.NotifyContext(ctx, os.Interrupt)
	defer stop()
	begun := time.Now()
	var v status.View // the newest
	said, saidAt := "", begun
	for {
		newer, err := c.view(ctx)
		switch {
		case ctx.Err() != nil:
			return fmt.Errorf("stopped waiting for %s, which has %s; the machine stays drained", n.Name, remaining(jobsOn(v, n)))
		case err != nil && !passes(err):
			return err
		case err == nil:
			v = newer
		}
		at := jobsOn(v, n)
		switch ids := strings.Join(idsOf(at), " "); {
		case err != nil:
		case len(at) == 0:
			return d.done(c, v, n, time.Since(begun))
		case ids != said || time.Since(saidAt) > drainSays:
			said, saidAt = ids, time.Now()
			fmt.Fprintf(c.err, "Draining %s: %s. Press Ctrl-C to stop waiting; the machine stays drained.\n", n.Name, remaining(at))
		}
		if d.Deadline > 0 && time.Since(begun) > d.Deadline {
			return d.late(c, v, n, time.Since(begun))
		}
		select {
		case <-ctx.Done():
		case <-time.After(drainEvery):
		}
	}
}

// passes reports whether an error may be over in a moment: an agent that
// restarts, a leader that is being chosen.
func passes(err error) bool {
	return away(err) || cluster.CodeOf(err) == cluster.Unavailable || cluster.CodeOf(err) == cluster.NoLeader
}

// done says that nothing runs there any more, and who is left to run the rest.
func (d *nodeDrain) done(c *client, v status.View, n status.Node, took time.Duration) error {
	if c.json {
		return c.emit(drained{Node: n.Name, Drained: true, Running: []string{}, Waiting: v.Counts.Waiting, Took: took.Seconds()})
	}
	fmt.Fprintf(c.out, "%s is drained", n.Name)
	if took > drainEvery {
		fmt.Fprintf(c.out, " after %s", screen.Age(took.Milliseconds()))
	}
	others := slices.ContainsFunc(v.Workers, func(w status.Worker) bool {
		return w.Node != n.Name && reports.Answers(w) && !slices.ContainsFunc(v.Nodes, func(o status.Node) bool { return o.Name == w.Node && o.Drained != "" })
	})
	fmt.Fprintf(c.out, "; %s", english.Plural(v.Counts.Waiting, "job waiting", "jobs waiting"))
	if !others {
		fmt.Fprint(c.out, ", and no other GPU is accepting jobs")
	}
	fmt.Fprintln(c.out)
	return nil
}

func (d *nodeDrain) late(c *client, v status.View, n status.Node, took time.Duration) error {
	at := jobsOn(v, n)
	if c.json {
		if err := c.emit(drained{Node: n.Name, Drained: true, Running: idsOf(at), Waiting: v.Counts.Waiting, Took: took.Seconds()}); err != nil {
			return err
		}
	}
	return fmt.Errorf("%s: %s after %s; the machine stays drained. You can run the command again to keep waiting, cancel the jobs, or stop draining with --undo", n.Name, remaining(at), d.Deadline)
}

// jobsOn are the jobs that a node's workers hold.
func jobsOn(v status.View, n status.Node) (out []status.Job) {
	for _, j := range v.Queue {
		held := slices.ContainsFunc(v.Workers, func(w status.Worker) bool { return string(w.ID) == j.Worker && w.Node == n.Name })
		if j.State.Active() && (held || strings.HasPrefix(j.Worker, n.Name+"/")) {
			out = append(out, j)
		}
	}
	return out
}

func idsOf(all []status.Job) []string {
	out := make([]string, len(all))
	for i, j := range all {
		out[i] = fmt.Sprintf("%s/%s", j.User, j.Prompt)
	}
	return out
}

// maxNamed bounds the jobs that are named in a sentence.
const maxNamed = 4

// remaining is "2 jobs still running (user004 LTX-2 42%, user011 Flux)".
func remaining(all []status.Job) string {
	names := make([]string, len(all))
	for i, j := range all {
		names[i] = strings.TrimSpace(fmt.Sprintf("%s %s", j.User, j.Title))
		if j.Percent >= 0 {
			names[i] += fmt.Sprintf(" %d%%", j.Percent)
		}
	}
	if len(all) == 0 {
		return "no jobs running"
	}
	return fmt.Sprintf("%s still running (%s)", english.Plural(len(all), "job", "jobs"), screen.Short(names, maxNamed))
}
