package main

import (
	"context"
	"fmt"
	"io"
	"net/url"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
)

type workerCommands struct {
	Ls      workerList `cmd:"" help:"List the GPUs on all machines."`
	Log     workerLog  `cmd:"" help:"Show recent ComfyUI output for a GPU on any machine."`
	Restart workerAct  `cmd:"" help:"Restart ComfyUI on a GPU. Its running job is requeued."`
	Stop    workerAct  `cmd:"" help:"Stop ComfyUI on a GPU until you start it again."`
	Start   workerAct  `cmd:"" help:"Start ComfyUI on a stopped GPU."`
	Free    workerAct  `cmd:"" help:"Free memory on an idle GPU."`
	Release workerAct  `cmd:"" help:"Return a GPU to service without waiting for it to return automatically."`

	PaidOnly workerPaidOnly `cmd:"" help:"Reserve a worker, such as a ComfyUI on a CPU, for jobs that only call a paid service. It receives participants' Comfy.org keys."`
}

type workerPaidOnly struct {
	named
	Undo bool `help:"Use it as a GPU again."`
}

func (w *workerPaidOnly) Run(ctx context.Context, c *client) error {
	act := workerAct{w.named, status.PaidWorker, "%s now only runs jobs that call a paid service, and receives participants' Comfy.org keys with them"}
	if w.Undo {
		act.verb, act.done = status.GPUWorker, "%s is a GPU again, and can run any job"
	}
	return act.Run(ctx, c)
}

type workerList struct{}

func (*workerList) Run(c *client, v status.View) error {
	return c.show(map[string]any{"workers": v.Workers, "paid_workers": v.PaidWorkers}, func(w io.Writer) {
		screen.Notes(c.err, v)
		screen.Workers(w, v.Workers)
		for _, k := range v.Workers {
			if k.Detail != "" {
				fmt.Fprintf(w, "%s: %s\n", k.ID, k.Detail)
			}
		}
		screen.PaidServices(w, v)
	})
}

// named is the worker that a command is about.
type named struct {
	ID string `arg:"" help:"GPU ID from 'worker ls', e.g. verda-1/0."`
}

type workerLog struct {
	named
	Lines int `short:"n" default:"100" help:"Number of lines to show. 0 shows all stored lines (up to 2000)."`
}

func (l *workerLog) Run(ctx context.Context, c *client, zone cluster.TimeZone) error {
	var p status.Printed
	if err := c.get(ctx, "/api/worker/log", url.Values{"worker": {l.ID}, "lines": {strconv.Itoa(l.Lines)}}, &p); err != nil {
		return err
	}
	if c.json {
		return c.emit(p)
	}
	if len(p.Lines) > 0 { // The zone goes to standard error, because scripts read these lines.
		fmt.Fprintf(c.err, "Times are in %s.\n", zone.Abbreviation(time.UnixMilli(p.Lines[0].At)))
	}
	for _, line := range p.Lines {
		fmt.Fprintf(c.out, "%s %s\n", zone.In(time.UnixMilli(line.At)).Format(time.TimeOnly), line.Text)
	}
	return nil
}

// workerAct is one of the acts on a worker.
type workerAct struct {
	named
	verb status.Verb
	done string
}

func (w *workerAct) Run(ctx context.Context, c *client) error {
	if !strings.Contains(w.ID, "/") {
		return &exit{exitUsage, fmt.Sprintf("%q is not a GPU ID: use MACHINE/NUMBER; %s", w.ID, cure.SeeWorkers.Say())}
	}
	return c.done(ctx, status.Action{Verb: w.verb, Worker: cluster.WorkerID(w.ID)}, map[string]string{"worker": w.ID, "done": string(w.verb)}, w.done, w.ID)
}

func newWorkerCommands() workerCommands {
	return workerCommands{
		Restart: workerAct{verb: status.RestartWorker, done: "restarting ComfyUI on GPU %s; " + cure.SeeWorkers.Say()},
		Stop:    workerAct{verb: status.StopWorker, done: "ComfyUI on GPU %s will stay stopped until you start it again"},
		Start:   workerAct{verb: status.StartWorker, done: "starting ComfyUI on GPU %s; " + cure.SeeWorkers.Say()},
		Free:    workerAct{verb: status.FreeWorker, done: "freed memory on GPU %s; the next job will reload its models"},
		Release: workerAct{verb: status.ReleaseWorker, done: "GPU %s is back in service"},
	}
}
