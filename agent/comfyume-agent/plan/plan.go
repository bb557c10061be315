// Package plan is the commands with which a workshop is prepared. It promises that each does what a button
// does. It refuses to know how an agent is reached.
package plan

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize"
)

// Agent is the one that commands talk to, and the terminal that they answer at.
type Agent interface {
	// Ask posts JSON and reads the answer into out; Get only reads.
	Ask(ctx context.Context, path string, body, out any) error
	Get(ctx context.Context, path string, out any) error
	// Told answers with v as JSON, or with a sentence; Show with v, or with columns.
	Told(v any, format string, args ...any) error
	Show(v any, write func(io.Writer)) error
}

// Talk is where progress and notes go.
type Talk struct{ io.Writer }

// Exit ends a command that has said everything, with a code.
type Exit int

func (Exit) Error() string { return "" }

func order(ctx context.Context, a Agent, o status.Order) (p status.Plan, err error) {
	_, o.Zone = time.Now().Zone()
	err = a.Ask(ctx, "/api/plan", o, &p)
	if cluster.MissingOf(err) == status.MissingRate {
		err = fmt.Errorf("%w (Use --rate.)", err)
	}
	return p, err
}

// tell gives an order, and says what became of it.
func tell(ctx context.Context, a Agent, o status.Order) error {
	p, err := order(ctx, a, o)
	if err != nil {
		return err
	}
	return a.Told(p, "%s", p.Words)
}

// follow gives an order and asks until look has no more progress to tell.
func follow(ctx context.Context, a Agent, t Talk, o status.Order, look func(status.Plan) string) (status.Plan, error) {
	for last := ""; ; o = (status.Order{}) {
		p, err := order(ctx, a, o)
		if err != nil {
			return p, err
		}
		now := look(p)
		if now == "" {
			return p, nil
		} else if now != last {
			fmt.Fprintln(t, now)
		}
		last = now
		time.Sleep(500 * time.Millisecond)
	}
}

func span(millis int64) string {
	d := time.Duration(millis) * time.Millisecond
	if d < 10*time.Second {
		return fmt.Sprintf("%.1fs", d.Seconds())
	}
	return d.Round(time.Second).String()
}

// Checkup writes the doctor's list, with or without what is well.
func Checkup(w io.Writer, c status.Checkup, all bool) {
	for _, f := range c.Findings {
		label := strings.ToUpper(string(f.Level))
		if f.Unchecked {
			label = "UNKNOWN"
		}
		if all || f.Level != status.OK {
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\n", label, f.Check, cmp.Or(f.Node, "workshop"), f.What)
		}
		if f.Cure != "" {
			fmt.Fprintf(w, "\t\t\t-> %s\n", f.Cure)
		}
	}
	fmt.Fprintf(w, "\n%s\n", c.Words)
}

// Rehearse is that command.
type Rehearse struct {
	Templates []string `arg:"" optional:"" name:"template" help:"Templates to rehearse. Default: all."`
	Last      bool     `xor:"what" help:"Show the last report without starting a rehearsal. Exits with an error if that rehearsal did not pass or the readiness check fails."`
	Stop      bool     `xor:"what" help:"Stop the current rehearsal."`
}

// Run waits for the end, and fails unless the class can begin.
func (r *Rehearse) Run(ctx context.Context, a Agent, t Talk) error {
	o := status.Order{Verb: "rehearsal/begin", Names: r.Templates}
	if r.Stop {
		return tell(ctx, a, status.Order{Verb: "rehearsal/stop"})
	} else if r.Last {
		o.Verb = ""
	}
	p, err := follow(ctx, a, t, o, func(p status.Plan) string {
		if r.Last || !p.Rehearsal.Running() {
			return ""
		}
		for _, l := range p.Rehearsal.Lines {
			if l.Result == "" && l.Words != "" {
				return fmt.Sprintf("%s %s on %s: %s", p.Rehearsal.Words, l.Template, l.Worker, l.Words)
			}
		}
		return p.Rehearsal.Words
	})
	var c status.Checkup
	if err = cmp.Or(err, a.Get(ctx, "/api/doctor", &c)); err != nil {
		return err
	}
	err = a.Show(map[string]any{"rehearsal": p.Rehearsal, "doctor": c}, func(w io.Writer) {
		report(w, p.Rehearsal)
		printOffer(w, p.Release)
		Checkup(w, c, false)
	})
	if err == nil && (!p.Rehearsal.Passed || c.Level == status.Fail) {
		return Exit(1)
	}
	return err
}

func report(w io.Writer, r status.Rehearsal) {
	fmt.Fprintln(w, "TEMPLATE\tGPU\tRESULT\tTIME\tPEAK MEMORY\t")
	for _, l := range r.Lines {
		took, memory := "-", "-"
		if l.Result == operations.Passed {
			took, memory = span(l.Millis), humanize.Bytes(uint64(l.VRAM))
		}
		fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%s\t%s\n", l.Template, l.Worker, cmp.Or(l.Result, "pending"), took, memory, l.Words)
		if p := l.Phases; !p.IsZero() {
			fmt.Fprintf(w, "\t\t\t\t\tloading %s, text encoding %s, sampling %s, decoding %s, saving %s, other %s\n",
				span(p.Loading), span(p.TextEncoding), span(p.Sampling), span(p.Decoding), span(p.Saving), span(p.Other))
		}
		if l.Cure != "" {
			fmt.Fprintf(w, "\t\t\t\t\t-> %s\n", l.Cure)
		}
	}
	reportPerTake(w, r.PerTake)
	if len(r.Sizes) > 0 {
		fmt.Fprintf(w, "\nEstimated waits by number of GPUs, for %s\nGPUS\tTYPICAL WAIT\tLONG WAIT\tCOST\tTIMINGS FROM\n", r.Class)
	}
	for _, s := range r.Sizes {
		fmt.Fprintf(w, "%d x %s\t%s\t%s\t%s\t%s\n", s.GPUs, s.Device, span(s.Median), span(s.Long), s.Cost, map[bool]string{true: "rehearsal", false: "estimates"}[s.Measured])
	}
	fmt.Fprintln(w)
}

// Notify is that noun.
type Notify struct {
	Test notifyTest `cmd:"" help:"Send a test notification to each address in this server's --notify setting."`
}

type notifyTest struct{}

// Run fails unless all took it.
func (*notifyTest) Run(ctx context.Context, a Agent) error {
	var sent map[string][]string
	if err := a.Ask(ctx, "/api/notify", struct{}{}, &sent); err != nil {
		return err
	}
	return a.Told(sent, "sent to %s", strings.Join(sent["to"], ", "))
}
