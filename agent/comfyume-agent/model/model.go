// Package model is the noun model of the command line. It promises that each command does what a button
// does, and that one which waits ends with an error unless every model is there. It refuses to know how an
// agent is reached.
//
//	model.go  the commands      watch.go  progress, until machines are done
package model

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster/status"
)

// Agent is the one that commands talk to, and the terminal that they answer at.
type Agent interface {
	Post(ctx context.Context, path string, body, out any) error
	// Told answers with v as JSON, or with a sentence; Show with v, or with columns.
	Told(v any, format string, args ...any) error
	Show(v any, write func(io.Writer)) error
}

// Commands of the noun.
type Commands struct {
	Ls       list     `cmd:"" help:"List the models: size, state, and what uses them."`
	Show     show     `cmd:"" help:"Print all that is known of a model: SHA-256, link, licence, machines."`
	Fetch    fetch    `cmd:"" help:"Bring models onto every GPU machine, also those that join later."`
	Prefetch prefetch `cmd:"" help:"Fetch what templates load, in the order in which you name them; without a name, all."`
	Cancel   cancel   `cmd:"" help:"Stop fetching models. Whole copies stay."`
	Verify   verify   `cmd:"" help:"Have every machine read its copies again; without a name, all."`
	Accept   accept   `cmd:"" help:"Take the file that the machines have as the right one."`
	Keep     keep     `cmd:"" help:"Put models into the backups."`
	Share    share    `cmd:"" help:"Give everybody a participant's own model."`
	Rm       remove   `cmd:"" help:"Delete models from all machines."`
	Settings settings `cmd:"" help:"Print or set the workshop's country and purpose, for licences, and the speed of downloads."`
}

func do(ctx context.Context, a Agent, action status.ModelAction) (out status.Models, err error) {
	err = a.Post(ctx, "/api/models", action, &out)
	return out, err
}

type list struct {
	Unused bool `help:"Only those that no template loads, and no job of the last week."`
}

// Run lists them.
func (l *list) Run(ctx context.Context, a Agent) error {
	all, err := do(ctx, a, status.ModelAction{Verb: "show"})
	if err != nil {
		return err
	}
	all.Models = slices.DeleteFunc(all.Models, func(m status.Model) bool { return l.Unused && len(m.Templates)+len(m.Optional)+m.Jobs > 0 })
	return table(a, all)
}

func table(a Agent, all status.Models) error {
	return a.Show(all, func(w io.Writer) {
		fmt.Fprintln(w, "MODEL\tSIZE\tSTATE\tJOBS\tTEMPLATES\tWHERE")
		for _, m := range all.Models {
			fmt.Fprintf(w, "%s\t%s\t%s\t%d\t%s\t%s\n", m.Key, size(m.Size), m.State, m.Jobs, cmp.Or(usedBy(m), "-"), m.Words)
		}
		for _, m := range all.Models {
			if m.Cure != "" {
				fmt.Fprintf(w, "\n%s: %s\n", m.Name, m.Cure)
			}
			if m.Warning != "" {
				fmt.Fprintf(w, "\n%s\n", m.Warning)
			}
		}
	})
}

// usedBy lists a model's templates, and marks those in which it is optional.
func usedBy(m status.Model) string {
	names := slices.Clone(m.Templates)
	for _, name := range m.Optional {
		names = append(names, name+" (optional)")
	}
	return strings.Join(names, ", ")
}

func size(n int64) string {
	if n == 0 {
		return "-"
	}
	return humanize.Bytes(uint64(n))
}

// Named are the models that a command is about.
type Named struct {
	Models []string `arg:"" name:"model" help:"FOLDER/FILE, or the file's name alone."`
}

func (n Named) do(ctx context.Context, a Agent, action status.ModelAction, done string) error {
	action.Names = n.Models
	out, err := do(ctx, a, action)
	if err != nil {
		return err
	}
	return a.Told(out, "%s: %s", strings.Join(n.Models, ", "), done)
}

type (
	show   struct{ Named }
	cancel struct{ Named }
	accept struct{ Named }
	keep   struct{ Named }
	share  struct{ Named }
)

// Run prints them.
func (s *show) Run(ctx context.Context, a Agent) error {
	all, err := do(ctx, a, status.ModelAction{Verb: "show", Names: s.Models})
	if err != nil {
		return err
	}
	return a.Show(all, func(w io.Writer) {
		line := func(name, value string) {
			if value != "" {
				fmt.Fprintf(w, "%s\t%s\n", name, value)
			}
		}
		for _, m := range all.Models {
			line("model", m.Key)
			line("state", string(m.State))
			line("size", size(m.Size))
			line("sha256", cmp.Or(string(m.SHA256), "not known"))
			line("sha256 from", string(m.Witness))
			line("link", cmp.Or(m.Link, "not known"))
			line("licence", strings.TrimSpace(cmp.Or(m.Licence.Name, "not known")+" "+m.Licence.Link))
			line("note", m.Warning)
			line("templates", usedBy(m))
			line("backup", m.Backup)
			for _, c := range m.Copies {
				if c.SHA256 != "" && c.SHA256 != m.SHA256 {
					c.Words += " (it has " + string(c.SHA256) + ")"
				}
				line("on "+c.Name, c.Words)
			}
			line("to do", m.Cure)
		}
	})
}

// Run stops them.
func (c *cancel) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "cancel"}, "no longer fetched")
}

// Run accepts them.
func (c *accept) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "accept"}, "accepted as it is")
}

// Run has them kept.
func (c *keep) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "keep"}, "will be copied to the gateway, and from there into backups")
}

// Run shares them.
func (c *share) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "share"}, "shared with everybody")
}

type remove struct {
	Named
	Force bool `help:"Also if templates or jobs use it, or it cannot be fetched again."`
}

// Run has them deleted.
func (c *remove) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "rm", Force: c.Force}, "machines are deleting it")
}

type fetch struct {
	Named
	Waiting
	Link   string `placeholder:"URL" help:"Where the file is, if the catalogue does not know."`
	SHA256 string `name:"sha256" placeholder:"HEX" help:"What the file must have, if its link does not say."`
	First  bool   `help:"Before all other downloads."`
}

// Run asks for them.
func (f *fetch) Run(ctx context.Context, a Agent, p Progress) error {
	return f.watch(ctx, a, p, status.ModelAction{Verb: "fetch", Names: f.Models, Link: f.Link, SHA256: f.SHA256, First: f.First})
}

type prefetch struct {
	Templates []string `arg:"" optional:"" name:"template" help:"As comfyume-agent model ls names them."`
	Waiting
	First    bool `help:"Before all other downloads."`
	Optional bool `help:"Also download the models of bypassed and muted nodes."`
}

// Run asks for theirs.
func (f *prefetch) Run(ctx context.Context, a Agent, p Progress) error {
	return f.watch(ctx, a, p, status.ModelAction{Verb: "prefetch", Names: f.Templates, First: f.First, Optional: f.Optional})
}

type verify struct {
	Models []string `arg:"" optional:"" name:"model" help:"FOLDER/FILE, or the file's name alone."`
	Waiting
}

// Run has them read.
func (v *verify) Run(ctx context.Context, a Agent, p Progress) error {
	return v.watch(ctx, a, p, status.ModelAction{Verb: "verify", Names: v.Models})
}

type settings struct {
	Country *string `placeholder:"CODE" help:"Where the workshop is, such as DE."`
	Purpose *string `enum:"commercial,non-commercial" placeholder:"WORD" help:"commercial or non-commercial."`
	Limit   *uint16 `placeholder:"MB" help:"Megabytes a second that each machine may fetch. 0: no limit."`
}

// Run changes what is given.
func (s *settings) Run(ctx context.Context, a Agent) error {
	all, err := do(ctx, a, status.ModelAction{Verb: "show"})
	t := all.Terms
	t.Country = *cmp.Or(s.Country, &t.Country)
	if s.Purpose != nil {
		t.Commercial = *s.Purpose == "commercial"
	}
	if s.Limit != nil {
		t.Rate = int64(*s.Limit) * 1e6
	}
	if err == nil && t != all.Terms {
		all, err = do(ctx, a, status.ModelAction{Verb: "terms", Terms: t})
	}
	if err != nil {
		return err
	}
	return a.Show(all.Terms, func(w io.Writer) {
		purpose, limit := "non-commercial", "none"
		if t.Commercial {
			purpose = "commercial"
		}
		if t.Rate > 0 {
			limit = size(t.Rate) + "/s"
		}
		fmt.Fprintf(w, "country\t%s\npurpose\t%s\nlimit\t%s\n", cmp.Or(all.Terms.Country, "not set"), purpose, limit)
	})
}
