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
	Ls       list     `cmd:"" help:"List models with their size, status and usage."`
	Show     show     `cmd:"" help:"Show a model's details: checksum, download link, licence and machines."`
	Fetch    fetch    `cmd:"" name:"download" aliases:"fetch" help:"Download models to every GPU machine, including machines that join later."`
	Prefetch prefetch `cmd:"" help:"Download the models for the specified templates, in the order listed. Default: all templates."`
	Cancel   cancel   `cmd:"" help:"Cancel model downloads. Machines that have finished downloading keep their copy."`
	Verify   verify   `cmd:"" help:"Verify the model files on every machine. Default: all models."`
	Accept   accept   `cmd:"" help:"Accept a model's current file as correct, even if its checksum does not match."`
	Keep     keep     `cmd:"" name:"backup" aliases:"keep" help:"Include models in backups."`
	Share    share    `cmd:"" help:"Share a participant's model with everyone."`
	Rm       remove   `cmd:"" help:"Delete models from all machines."`
	Settings settings `cmd:"" help:"Show or set the download speed limit, and the country and purpose used for licence checks."`
}

func do(ctx context.Context, a Agent, action status.ModelAction) (out status.Models, err error) {
	err = a.Post(ctx, "/api/models", action, &out)
	return out, err
}

type list struct {
	Unused bool `help:"Show only models that are not in any template and have not been used in the last week."`
}

// Run lists them.
func (l *list) Run(ctx context.Context, a Agent) error {
	all, err := do(ctx, a, status.ModelAction{Verb: "show"})
	if err != nil {
		return err
	}
	all.Models = slices.DeleteFunc(all.Models, func(m status.Model) bool {
		return l.Unused && (len(m.Templates)+len(m.Optional)+m.Jobs > 0 || m.SameAs != "" || m.InBucket && len(m.Copies) == 0)
	})
	return table(a, all)
}

func table(a Agent, all status.Models) error {
	return a.Show(all, func(w io.Writer) {
		fmt.Fprintln(w, "MODEL\tSIZE\tSTATE\tJOBS\tTEMPLATES\tDETAILS")
		for _, m := range all.Models {
			if m.State == status.ModelMissing && m.OnVolume {
				m.State = "on-volume"
			}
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
	Models []string `arg:"" name:"model" help:"Model as FOLDER/FILE, or just the file name."`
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
			line("conflict", m.Conflict)
			line("size", size(m.Size))
			line("sha256", cmp.Or(string(m.SHA256), "unknown"))
			line("sha256 source", string(m.Witness))
			line("link", cmp.Or(m.Link, "unknown"))
			line("licence", strings.TrimSpace(cmp.Or(m.Licence.Name, "unknown")+" "+m.Licence.Link))
			line("note", m.Warning)
			line("templates", usedBy(m))
			line("model bucket", m.BucketNote)
			line("backup", m.Backup)
			for _, c := range m.Copies {
				if c.SHA256 != "" && c.SHA256 != m.SHA256 {
					c.Words += " (checksum " + string(c.SHA256) + ")"
				}
				line("on "+c.Name, c.Words)
			}
			line("fix", m.Cure)
		}
	})
}

// Run stops them.
func (c *cancel) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "cancel"}, "download cancelled")
}

// Run accepts them.
func (c *accept) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "accept"}, "current file accepted")
}

// Run has them kept.
func (c *keep) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "keep"}, "will be copied to the server and included in backups")
}

// Run shares them.
func (c *share) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "share"}, "shared with everyone")
}

type remove struct {
	Named
	Force bool `help:"Delete the model even if templates or jobs use it, or if it cannot be downloaded again."`
}

// Run has them deleted.
func (c *remove) Run(ctx context.Context, a Agent) error {
	return c.do(ctx, a, status.ModelAction{Verb: "rm", Force: c.Force}, "deleting from all machines; offline machines will delete their copy when they return")
}

type fetch struct {
	Models []string `arg:"" optional:"" name:"model" help:"Model as FOLDER/FILE, or just the file name. With --link, a missing folder or file name is taken from the link."`
	Waiting
	Link   string `placeholder:"URL" help:"Download link, or the address of the model's page on Hugging Face or Civitai."`
	SHA256 string `name:"sha256" placeholder:"HEX" help:"Expected SHA-256 checksum, if the download site does not provide one."`
	First  bool   `help:"Move to the front of the download queue."`
}

// Run asks for them.
func (f *fetch) Run(ctx context.Context, a Agent, p Progress) error {
	return f.watch(ctx, a, p, status.ModelAction{Verb: "fetch", Names: f.Models, Link: f.Link, SHA256: f.SHA256, First: f.First})
}

type prefetch struct {
	Templates []string `arg:"" optional:"" name:"template" help:"Template names from 'model ls'."`
	Waiting
	First    bool `help:"Move to the front of the download queue."`
	Optional bool `help:"Also download models used by bypassed and muted nodes."`
}

// Run asks for theirs.
func (f *prefetch) Run(ctx context.Context, a Agent, p Progress) error {
	return f.watch(ctx, a, p, status.ModelAction{Verb: "prefetch", Names: f.Templates, First: f.First, Optional: f.Optional})
}

type verify struct {
	Models []string `arg:"" optional:"" name:"model" help:"Model as FOLDER/FILE, or just the file name."`
	Waiting
}

// Run has them read.
func (v *verify) Run(ctx context.Context, a Agent, p Progress) error {
	return v.watch(ctx, a, p, status.ModelAction{Verb: "verify", Names: v.Models})
}

type settings struct {
	Country *string `placeholder:"CODE" help:"Two-letter code of the workshop's country, e.g. AU."`
	Purpose *string `enum:"commercial,non-commercial" placeholder:"WORD" help:"Intended use of the workshop's results: commercial or non-commercial."`
	Limit   *int64  `type:"speed" placeholder:"MB" help:"Download speed limit per machine, in MB/s. 0 means no limit."`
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
		t.Rate = *s.Limit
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
