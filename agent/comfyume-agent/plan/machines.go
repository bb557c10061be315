package plan

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// Invite is node invite.
type Invite struct {
	GPU      bool              `name:"gpu" required:"" xor:"kind" help:"Invite a GPU machine. To add a server, use your own Tailscale auth key instead."`
	Paid     bool              `name:"paid-services" required:"" xor:"kind" help:"Invite a CPU machine that only runs jobs that call a paid service. It receives participants' Comfy.org keys."`
	Workers  int               `default:"20" help:"With --paid-services, the most jobs to run at the same time. The machine's memory may allow fewer."`
	TTL      time.Duration     `name:"ttl" default:"24h" help:"How long the join key is valid."`
	NFS      string            `name:"nfs" placeholder:"HOST:/PATH" help:"Shared volume to mount for models and the ComfyUI installation."`
	Set      map[string]string `mapsep:"none" placeholder:"FLAG=VALUE" help:"Agent setting for the new machine, e.g. --set gpu-price='0.70 EUR'. Can be repeated."`
	NoModels bool              `help:"Do not download the template models."`
	As       string            `enum:"script,container,command" default:"script" help:"Output format: script (a startup script or cloud-init), container (a container start command) or command (for a machine that already has the agent and a running ComfyUI)."`
}

// Run prints the text and nothing else, so that it can go into a file.
func (i *Invite) Run(ctx context.Context, a Agent, t Talk) error {
	settings := map[string]string{}
	if i.Paid {
		if i.Workers < 1 || i.As == "command" {
			return cluster.Errorf(cluster.Invalid, "--paid-services needs at least one worker, and --as=script or --as=container")
		}
		settings["paid-workers"] = strconv.Itoa(i.Workers)
	}
	maps.Copy(settings, i.Set)
	var v status.View
	if err := a.Get(ctx, "/api/status", &v); err != nil {
		return err
	}
	var inv invite.Invitation
	if err := a.Ask(ctx, "/api/invite", invite.Wish{TTL: i.TTL.String(), NFS: i.NFS, Settings: settings, NoModels: i.NoModels || i.As == "command"}, &inv); err != nil {
		return err
	}
	if i.Paid {
		inv.Notes = append(inv.Notes, "This machine will receive participants' Comfy.org keys, so only use one that you control.",
			"A new Comfy.org account only runs 5 calls at once. If everyone shares one account, use --workers=5.")
	}
	if inv.Key != "" {
		inv.Notes = append(inv.Notes, "The join key works for one machine and is valid until "+v.TimeZone().Stamp(inv.Expires, time.DateTime)+".")
	}
	for _, note := range inv.Notes {
		fmt.Fprintln(t, note)
	}
	return a.Told(inv, "%s", strings.TrimSpace(map[string]string{"script": inv.Script, "container": inv.Container, "command": inv.Command}[i.As]))
}

// ComfyUI is that noun, as far as it needs an agent.
type ComfyUI struct {
	Ls       versions `cmd:"" help:"List each machine's ComfyUI version and installation progress."`
	Update   update   `cmd:"" help:"Install a version alongside the current one, test it in a rehearsal, and switch to it if it passes."`
	Rollback rollback `cmd:"" help:"Roll back to the previous version or else the tested one, or cancel an update in progress."`
}

type (
	versions struct{}
	rollback struct {
		Tested bool `help:"Go straight to the version that this agent was tested with."`
	}
	update struct {
		Version string `arg:"" help:"ComfyUI version, e.g. 0.50.0, or latest."`
		Force   bool   `help:"Switch to this version without a self-check or rehearsal."`
	}
)

func doing(t status.Task) string {
	if t.Left > 0 {
		return fmt.Sprintf("%s, about %d min left", t.Words, (t.Left+59)/60)
	}
	return t.Words
}

func failure(w io.Writer, t status.Task) {
	if t.Failed {
		fmt.Fprintf(w, "\nOutput from %s:\n  | %s\n-> %s\n", t.Node, strings.Join(t.Lines, "\n  | "), t.Cure)
	}
}

func machines(a Agent, p status.Plan) error {
	return a.Show(map[string]any{"software": p.Software, "release": p.Release, "machines": p.Machines}, func(w io.Writer) {
		fmt.Fprintln(w, "MACHINE\tCOMFYUI\tSTATE")
		for _, m := range p.Machines {
			fmt.Fprintf(w, "%s\t%s\t%s\n", m.Node, cmp.Or(m.Version, "-"), doing(m.Task))
		}
		for _, m := range p.Machines {
			failure(w, m.Task)
		}
		printRelease(w, p.Release)
	})
}

func printRelease(w io.Writer, r status.Release) {
	if r.Commit != "" {
		fmt.Fprintf(w, "\nPinned: ComfyUI %s at commit %.12s\n", r.Version, r.Commit)
	} else if r.Version != "" {
		fmt.Fprintf(w, "\nPinned: ComfyUI %s\n", r.Version)
	}
	for _, lock := range r.Locks {
		fmt.Fprintf(w, "  Python libraries for %s: %d\n", lock.Platform, len(lock.Libraries))
	}
	if r.Untested {
		fmt.Fprintf(w, "  Newer than the tested version, %s\n", r.Tested)
	}
	printOffer(w, r)
	if r.Fallback != "" {
		fmt.Fprintf(w, "\n%s\n  | %s\n-> %s\n", r.Fallback, strings.Join(r.Lines, "\n  | "), r.Cure)
	}
	if r.Rejected != "" {
		fmt.Fprintf(w, "-> %s\n", cure.UseRejected.Say(r.Rejected))
	}
	if len(r.Templates) > 0 {
		fmt.Fprintf(w, "\nTemplates that need a newer version:\n  %s\n", strings.Join(r.Templates, "\n  "))
	}
}

func printOffer(w io.Writer, r status.Release) {
	if r.Offer != nil {
		fmt.Fprintf(w, "%s\n-> %s\n", r.Offer.Summary, r.Offer.Cure)
	}
}

// Run lists them.
func (*versions) Run(ctx context.Context, a Agent) error {
	p, err := order(ctx, a, status.Order{})
	if err != nil {
		return err
	}
	return machines(a, p)
}

// Run goes back.
func (r *rollback) Run(ctx context.Context, a Agent) error {
	if r.Tested {
		return tell(ctx, a, status.Order{Verb: "comfyui/switch", Name: "tested"})
	}
	return tell(ctx, a, status.Order{Verb: "comfyui/rollback"})
}

func installsTrial(m status.SetUp, version string) bool {
	if olderServer := m.Purpose == ""; olderServer {
		return strings.HasPrefix(m.Words, version)
	}
	return m.Purpose == status.PurposeTrial
}

// Run waits for the verdict. The trial goes on if this command is ended.
func (u *update) Run(ctx context.Context, a Agent, t Talk) error {
	if u.Force {
		return tell(ctx, a, status.Order{Verb: "comfyui/switch", Name: u.Version})
	}
	version := strings.TrimPrefix(u.Version, "v")
	p, err := follow(ctx, a, t, status.Order{Verb: "comfyui/update", Name: u.Version}, func(p status.Plan) string {
		if version == operations.Latest || version == "tested" {
			version = p.Software.Trial
		}
		line := "testing " + version
		for _, m := range p.Machines {
			if line += "; " + m.Node + ": " + string(m.Phase); m.Failed && installsTrial(m, p.Software.Trial) {
				return ""
			}
		}
		if p.Software.Trial == "" {
			return ""
		} else if p.Rehearsal.Running() {
			return p.Rehearsal.Words
		}
		return line
	})
	switch {
	case err != nil:
		return err
	case p.Software.Trial != "":
		return errors.Join(machines(a, p), errors.New("the installation or its self-check failed, so the current version is still in use. The machines will keep retrying. "+cure.EndTrial.Say()+". "+cure.UseRejected.Say(p.Software.Trial)))
	case p.Software.Version != version:
		return errors.Join(a.Show(p, func(w io.Writer) { report(w, p.Rehearsal) }), errors.New(version+" did not pass the rehearsal, so the current version is still in use"))
	}
	return a.Show(p, func(w io.Writer) {
		report(w, p.Rehearsal)
		fmt.Fprintf(w, "Machines will switch to %s when their current jobs finish.\n", p.Software.Version)
	})
}
