package plan

import (
	"cmp"
	"context"
	"fmt"
	"io"
	"slices"
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/ui/screen"
	"github.com/dustin/go-humanize"
)

// Pack is that noun.
type Pack struct {
	Ls       packList     `cmd:"" help:"List node pack requests, environments, and installed packs that have browser scripts."`
	Add      packAdd      `cmd:"" help:"Scan a new or updated node pack and show the report, without installing it."`
	Show     packShow     `cmd:"" help:"Show the scan report for a node pack."`
	Approve  packApprove  `cmd:"" help:"Approve the scanned commit of a node pack and install it on every GPU machine."`
	Rm       packRemove   `cmd:"" help:"Decline a request or uninstall a node pack."`
	Rollback packRollback `cmd:"" help:"Undo the last change to a node pack environment."`
	Strict   packStrict   `cmd:"" help:"Restart an environment between participants, so that its node packs remember nothing. Jobs take longer."`
	Allow    packAllow    `cmd:"" help:"Allow the current version of a node pack's scripts to run in participants' browsers. If the scripts change, you must allow them again."`
	Forbid   packForbid   `cmd:"" name:"block" aliases:"forbid" help:"Block a node pack's browser scripts. Its nodes keep working."`
}

// Named is the pack that a command is about.
type Named struct {
	Pack string `arg:"" help:"Node pack name from 'pack ls'."`
}

type (
	packList   struct{}
	packShow   struct{ Named }
	packRemove struct{ Named }
	packForbid struct{ Named }
	packAdd    struct {
		Pack   string `arg:"" help:"The node pack's name or repository URL, or the name of a node it provides."`
		Commit string `help:"Tag, branch or full commit hash. Default: the latest commit."`
	}
	packApprove struct {
		Named
		Commit string `arg:"" help:"Commit hash from 'pack show'."`
		Into   string `placeholder:"ENVIRONMENT" help:"Environment to install into. Default: common, or another environment if the requirements conflict with those in common."`
	}
	packRollback struct {
		Environment string `arg:"" help:"Environment name from 'pack ls'."`
	}
	packStrict struct {
		Environment string `arg:"" help:"Environment name from 'pack ls'."`
		State       string `arg:"" enum:"on,off" help:"on or off."`
	}
	packAllow struct {
		Named
		Form string `arg:"" optional:"" name:"version" help:"Script version from 'pack ls', if machines have different versions."`
	}
)

// Run lists them. The scripts are known without a leader.
func (*packList) Run(ctx context.Context, a Agent, t Talk, v status.View) error {
	p, err := order(ctx, a, status.Order{})
	if err != nil {
		fmt.Fprintln(t, err)
	}
	return a.Show(map[string]any{"packs": v.Packs, "asked": p.Packs, "environments": p.Environments}, func(w io.Writer) {
		for _, one := range p.Packs {
			fmt.Fprintf(w, "%s\t%.10s\t%s\n", one.Name, one.Commit, one.Words)
		}
		for _, one := range p.Packs {
			if one.Said != "" && (one.State == operations.Approved || one.State == operations.Broken) {
				fmt.Fprintf(w, "\nOutput for %s:\n  | %s\n", one.Name, strings.ReplaceAll(one.Said, "\n", "\n  | "))
			}
		}
		for _, e := range p.Environments {
			fmt.Fprintf(w, "\nenvironment %s\n", e.Name)
			if e.Strict {
				fmt.Fprintln(w, "  strict mode\ton")
			}
			for _, pin := range e.Packs {
				fmt.Fprintf(w, "  pack %s\t%.10s\n", pin.Name, pin.Commit)
			}
			for _, t := range e.On {
				fmt.Fprintf(w, "  on %s\t%s\n", t.Node, t.Words)
				failure(w, t)
			}
		}
		if len(p.Packs) > 0 {
			fmt.Fprintln(w)
		}
		screen.Packs(w, v)
	})
}

// Run waits until it is read.
func (c *packAdd) Run(ctx context.Context, a Agent, t Talk) error {
	name := ""
	p, err := follow(ctx, a, t, status.Order{Verb: "pack/ask", Name: c.Pack, Commit: c.Commit}, func(p status.Plan) string {
		// A server of an earlier release only names the pack at the start of its message.
		if name, _, _ = strings.Cut(cmp.Or(name, p.RequestedPack, p.Words), ":"); find(p, name).State == operations.Reading {
			return "checking " + name
		}
		return ""
	})
	if err != nil {
		return err
	}
	if one := find(p, name); one.State == operations.Unreadable {
		return fmt.Errorf("%s: %s", one.Link, one.Said)
	}
	return (&packShow{Named{name}}).Run(ctx, a)
}

func find(p status.Plan, name string) status.AskedPack {
	if i := slices.IndexFunc(p.Packs, func(o status.AskedPack) bool { return strings.EqualFold(o.Name, name) }); i >= 0 {
		return p.Packs[i]
	}
	return status.AskedPack{}
}

// Run prints it.
func (c *packShow) Run(ctx context.Context, a Agent) error {
	all, err := order(ctx, a, status.Order{})
	p := find(all, c.Pack)
	if p.Name == "" {
		return cmp.Or(err, error(cluster.Errorf(cluster.NotFound, "node pack %q has not been requested; %s", c.Pack, cure.SeePacks.Say())))
	}
	return a.Show(p, func(w io.Writer) {
		row := func(name string, lines ...string) {
			fmt.Fprintf(w, "%s\t%s\n", name, strings.ReplaceAll(cmp.Or(strings.Join(lines, "\n"), "-"), "\n", "\n\t"))
		}
		row(p.Name, strings.TrimSpace(p.Words+"\n"+p.Said))
		row("requested by", strings.Trim(fmt.Sprint(p.AskedBy), "[]"))
		row("source", p.Link)
		row("commit", p.Commit)
		row("size", humanize.Bytes(uint64(p.Bytes)))
		row("requires", strings.Join(p.Requirements, ", "))
		var sources []string
		for _, s := range p.Sources.List() {
			kind := "requirement"
			if s.Folder != "" {
				kind = "submodule " + cluster.Plain(s.Folder, 200)
			}
			sources = append(sources, fmt.Sprintf("%s: %s at %s", kind, s.Link, s.Commit))
		}
		row("other repositories", sources...)
		row("library changes", p.Changes...)
		row("scan findings", p.Does...)
		row("unsupported routes", p.UnsupportedRoutes...)
		row("hosts mentioned", strings.Join(p.Hosts, ", "))
		row("environment", p.Into)
		if p.State == operations.Asked && p.Build {
			fmt.Fprint(w, "\nNothing has been built or run yet. Approving lets GPU machines build its libraries from source and run its install.py, if needed, without network access.")
		}
		if p.State == operations.Asked {
			fmt.Fprint(w, "\nA node pack can see every job in its environment. Without strict mode, it can also pass one participant's results to the next.")
			fmt.Fprintf(w, "\n%s\n", cure.ApprovePack.Say(p.Name, p.Commit[:10]))
		}
	})
}

// Run approves it.
func (c *packApprove) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "pack/approve", Name: c.Pack, Commit: c.Commit, Into: c.Into})
}

// Run removes it.
func (c *packRemove) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "pack/remove", Name: c.Pack})
}

// Run rolls it back.
func (c *packRollback) Run(ctx context.Context, a Agent) error {
	return tell(ctx, a, status.Order{Verb: "pack/rollback", Name: c.Environment})
}

// Run turns strict mode on or off.
func (c *packStrict) Run(ctx context.Context, a Agent) error {
	o := status.Order{Verb: "pack/strict", Name: c.Environment}
	if c.State == "on" {
		o.N = 1
	}
	return tell(ctx, a, o)
}

// Run allows its scripts.
func (c *packAllow) Run(ctx context.Context, a Agent) error {
	return scripts(ctx, a, status.Action{Verb: status.AllowPack, Pack: c.Pack, Form: c.Form}, "allowed browser scripts from %s; participants need to reload ComfyUI")
}

// Run forbids them.
func (c *packForbid) Run(ctx context.Context, a Agent) error {
	return scripts(ctx, a, status.Action{Verb: status.ForbidPack, Pack: c.Pack}, "blocked browser scripts from %s; this takes effect when participants reload ComfyUI")
}

func scripts(ctx context.Context, a Agent, act status.Action, words string) error {
	if err := a.Ask(ctx, "/api/act", act, nil); err != nil {
		return err
	}
	return a.Told(map[string]string{"pack": act.Pack, "done": string(act.Verb)}, words, act.Pack)
}
