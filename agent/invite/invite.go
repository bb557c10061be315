// Package invite is how a blank machine becomes a GPU machine: one script for the provider's console, and the
// agent's own binary, which gateways serve by its digest. It promises that the script's one secret opens once,
// and that running it again does no harm. It refuses to rent anything.
package invite

import (
	"cmp"
	"context"
	_ "embed"
	"maps"
	"path"
	"regexp"
	"slices"
	"strings"
	"sync/atomic"
	"text/template"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/internal/templatecheck"
	"github.com/ahelme/comfyume/agent/internal/typed"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/ui"
)

// Wish is the body of POST /api/invite. All of it may be empty.
type Wish struct {
	TTL      string            `json:"ttl"`      // of the key; 24h
	NFS      string            `json:"nfs"`      // HOST:/PATH, mounted as the share
	Settings map[string]string `json:"settings"` // of the machine's agent, by flag; paid-workers invites it for paid services
	NoModels bool              `json:"no_models"`
}

// Invitation answers it.
type Invitation struct {
	Key       string    `json:"key"`
	Expires   time.Time `json:"expires"`
	Script    string    `json:"script"`
	Container string    `json:"container"` // the same in one line, as a container's start command
	Command   string    `json:"command"`   // for a machine that has the agent and a running ComfyUI
	Notes     []string  `json:"notes"`
}

// Desk makes invitations.
type Desk struct {
	Config   *config.Config
	Node     *node.Node
	Door     func() (string, error)
	Models   func(context.Context, status.ModelAction) (status.Models, error)
	Binaries Binaries
	// Newest looks up the ComfyUI release that a workshop without a version will install. It may be nil.
	Newest func(context.Context) (string, error)

	inheritedSecret atomic.Pointer[config.Secret] // see Inherit
}

const verbOffer peer.Verb = "invite/binaries"

// offer is where a gateway is, and the digests of what it serves, by `uname -m`.
type offer struct {
	Door    string
	Digests map[string]string
}

// Room adds the desk to its node, and is what the page and the command line ask.
func (d *Desk) Room() ui.Room { return d.Operations().Room() }

// Operations registers the peer handler, and returns the operations for adding machines.
func (d *Desk) Operations() api.Table {
	d.Binaries.archive = archiveDir(d.Config.StateDir)
	peer.Handle(d.Node.Server, verbOffer, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (offer, error) {
		door, err := d.Door()
		if err != nil {
			return offer{}, err
		}
		digests, err := d.Binaries.offer()
		if err != nil {
			d.Config.Logger.Warn("could not archive the agent binary; this setup script may stop working when the gateway is upgraded", "err", err)
		}
		return offer{door, digests}, nil
	})
	if d.Config.Has(cluster.Gateway) {
		peer.Handle(d.Node.Server, verbStandby, peer.CoreOnly, d.serveStandby)
	}
	return api.Table{
		api.Op("standby.add", "POST /api/standby/invite", api.Machines, api.JSON(d.inviteStandby), "Create the command that installs a standby."),
		api.Op("machines.add", "POST /api/invite", api.Machines, api.JSON(d.invite), "Create a setup script for a machine.", &catalogue.Put{}),
		api.Op("machines.paid-notes", "GET /api/invite/paid", api.Machines, api.JSON(d.paidAdvice), "Get the warnings for a new machine for paid services."),
		api.Op("machines.create-key", "POST /api/node/invite", api.Machines, api.JSON(d.createKey), "Create only a key and a join command."),
	}
}

type keyRequest struct {
	Lifetime string `query:"ttl"` // 24h by default
}

// createKey needs no gateway and requests no models, unlike invite.
func (d *Desk) createKey(ctx context.Context, in keyRequest) (Invitation, error) {
	ttl, err := d.check(in.Lifetime)
	if err != nil {
		return Invitation{}, err
	}
	return d.mint(ctx, ttl)
}

// check reports why no machine can be invited now, or returns the parsed lifetime of its key.
func (d *Desk) check(lifetime string) (time.Duration, error) {
	ttl, err := typed.Duration(cmp.Or(lifetime, "24h"), 0)
	switch {
	case err != nil:
		return 0, err
	case ttl == 0:
		return 0, cluster.Errorf(cluster.Invalid, "--ttl takes a duration such as 24h")
	case d.Config.Dev:
		return 0, cluster.Errorf(cluster.Conflict, "machines cannot join a workshop started with --dev; restart it without --dev, either on a tailnet or with --network=loopback")
	case d.Node.Core == nil:
		return 0, cluster.Errorf(cluster.Forbidden, "You can't add machines from a GPU-only machine. Use a server instead (%s).", cure.SeeNodes.Say())
	case d.Node.Core.Machine.Operations().Ledger.Spent():
		return 0, cluster.Errorf(cluster.Quota, "You can't add a machine because the budget has been spent. %s", cure.RaiseBudget.Say())
	}
	return ttl, nil
}

func (d *Desk) invite(ctx context.Context, w Wish) (out Invitation, err error) {
	ttl, err := d.check(w.TTL)
	if err != nil {
		return out, err
	}
	s := script{NFS: strings.TrimSpace(w.NFS)}
	if err := d.Node.AtGateway(ctx, verbOffer, struct{}{}, &s.offer); err != nil {
		return out, err
	}
	version := d.Node.Core.Machine.Operations().Software.Version // "" leaves the choice to the workshop
	if version == "" && cluster.CodeOf(d.Node.Core.Machine.Permits(operations.KindPinRelease)) == cluster.Conflict {
		version = install.LegacyDefault // an older gateway's binary needs one
	}
	if err := s.set(d.networkFlags(), map[string]string{"comfyui-version": version}, w.Settings); err != nil {
		return out, err
	}
	if s.paid && d.Node.Core.Machine.Level() < state.PaidMachinesLevel {
		return out, cluster.Errorf(cluster.Conflict, "Upgrade every server before you add a machine for paid services.")
	}
	if out, err = d.mint(ctx, ttl); err != nil {
		return out, err
	}
	if s.paid {
		s.PaidPass, out.Command = d.Node.Core.PaidPass(out.Expires), "" // That command would connect a GPU.
		out.Notes = d.paidNotes(ctx, d.Node.Core.Machine.Operations().Version())
	}
	s.Key, s.OtherDoor = out.Key, d.otherAddress(s.Door)
	if out.Script, err = s.text(); err != nil {
		return out, err
	}
	if out.Container, err = containerCommand(out.Script); err != nil {
		return out, err
	}
	if s.Digests["x86_64"] == "" {
		out.Notes = append(out.Notes, "The gateway has no agent binary for x86, which most GPU machines use. "+cure.OtherBinary.Say())
	}
	if w.NoModels || s.paid {
		return out, nil
	}
	wanted, err := d.Models(ctx, status.ModelAction{Verb: "prefetch"})
	out.Notes = slices.Concat(out.Notes, spaceNotes(d.Node.Core.Machine.Catalogue().Space(), s.Share != ""), missingLinkNotes(wanted.Models))
	if err != nil {
		out.Notes = append(out.Notes, "Some template models could not be queued for download: "+life.Sentence(err))
	}
	return out, nil
}

// networkFlags returns the settings with which a machine finds this workshop.
func (d *Desk) networkFlags() map[string]string {
	if d.Config.Network == config.NetLoopback {
		return map[string]string{"network": d.Config.Network, "loopback-dir": d.Config.LoopbackDir}
	}
	return map[string]string{"control-url": d.Config.ControlURL}
}

// otherAddress returns where the workshop would be after a takeover or hand-back, or "".
func (d *Desk) otherAddress(current string) string {
	if spare := d.Node.SpareAddress(); spare != current {
		return spare
	}
	return d.Node.UsualAddress()
}

func (d *Desk) mint(ctx context.Context, ttl time.Duration) (out Invitation, err error) {
	cfg, run := d.Config, cure.JoinGPU.Say("http://127.0.0.1:8188")
	switch {
	case cfg.Network == config.NetLoopback:
		return Invitation{Command: run + " --network=loopback --loopback-dir=" + cfg.LoopbackDir + " --state-dir=DIR", Expires: time.Now().Add(ttl)}, nil
	case d.clientSecret() == "":
		return out, cluster.Errorf(cluster.Invalid, "creating a Tailscale auth key requires the tailnet's OAuth client; set COMFYUME_TS_CLIENT_SECRET on this server, or create a key manually (ephemeral, pre-approved, tag %s). %s", cluster.TagGPU, cure.OAuthClient.Say())
	case cfg.ControlURL != "":
		run += " --control-url=" + cfg.ControlURL
	}
	out.Key, out.Expires, err = tailnet.MintKey(ctx, tailnet.MintConfig{
		ClientSecret: d.clientSecret(), BaseURL: cfg.TailnetAPI, Tags: []string{cluster.TagGPU}, TTL: ttl, Ephemeral: true, Description: "comfyume gpu node",
	})
	out.Command = "COMFYUME_TS_AUTHKEY=" + out.Key + " " + run
	return out, err
}

//go:embed first-boot.sh
var firstBoot string

// script is what goes into it.
type script struct {
	offer
	Key, NFS, Share string
	Flags           []string
	OtherDoor       string // where the workshop would be after a takeover or hand-back, or ""
	NamePrefix      string // of a replica
	PaidPass        string // of a machine for paid services
	paid            bool   // the settings describe such a machine
}

var (
	nfsForm = regexp.MustCompile(`^(\w[\w.-]*:/[\w./-]*)?$`)
	oneLine = regexp.MustCompile(`^[ -~]*$`) // Verda's console mangles all but ASCII
)

// set takes the machine's settings, the later over the earlier. They are checked here as they will be there,
// where nobody would read the refusal.
func (s *script) set(layers ...map[string]string) error {
	if !nfsForm.MatchString(s.NFS) {
		return cluster.Errorf(cluster.Invalid, "Enter the shared volume as HOST:/PATH, such as nfs.fin-01.datacrunch.io:/models-1a2b3c4d.")
	}
	flags := map[string]string{"roles": "gpu"}
	if s.NFS != "" {
		flags["share"] = "/mnt/share"
	}
	for _, layer := range layers {
		for name, value := range layer {
			if name == "gpu-price" && value != "" { // the script holds only ASCII, and may start an older build
				price, err := typed.Price(value, typed.Currencies{})
				if err != nil {
					return err
				}
				if !plainPrice.MatchString(value) {
					value = price.String()
				}
			}
			value = strings.ReplaceAll(value, "\u00a0", " ")
			known := slices.ContainsFunc(config.Settings(), func(s config.Setting) bool { return s.Name == name && !s.Secret })
			if !known || slices.Contains([]string{"roles", "dev", "state-dir", "env-file"}, name) || !oneLine.MatchString(value) || config.WithoutPasswords(value) != value {
				return cluster.Errorf(cluster.Invalid, "The setting %.40q can't be included in a setup script. You can use any agent flag except roles, dev, state-dir and env-file. Values must be plain ASCII and can't contain passwords or other secrets.", name)
			}
			if value != "" {
				flags[name] = value
			}
		}
	}
	if s.Share = flags["share"]; s.Share != "" && !path.IsAbs(s.Share) {
		return cluster.Errorf(cluster.Invalid, "Enter the shared volume's full path on the new machine, such as /workspace.")
	}
	for _, name := range slices.Sorted(maps.Keys(flags)) {
		s.Flags = append(s.Flags, "--"+name+"="+flags[name])
	}
	values, err := config.Load(flags, nil)
	if err != nil {
		return err
	}
	cfg, err := values.Config()
	s.paid = cfg.PaidWorkers > 0
	return err
}

type paidAdvice struct {
	Notes []string `json:"notes"`
}

func (d *Desk) paidAdvice(ctx context.Context, _ struct{}) (out paidAdvice, _ error) {
	if d.Node.Core != nil {
		out.Notes = d.paidNotes(ctx, d.Node.Core.Machine.Operations().Version())
	}
	return out, nil
}

// paidNotes warns if a machine for paid services will install a ComfyUI that can be charged twice.
// version is the workshop's, which is empty until a machine has installed ComfyUI.
func (d *Desk) paidNotes(ctx context.Context, version string) []string {
	if version == "" && d.Newest != nil {
		ctx, cancel := context.WithTimeout(ctx, 3*time.Second) // A dialog is waiting.
		defer cancel()
		version, _ = d.Newest(ctx) // If this fails, Needs attention warns once the machine reports its version.
	}
	if !templatecheck.ResendsPaidCalls(version) {
		return nil
	}
	p := condition.PaidCallsResent.New(condition.Args{Value: version})
	return []string{p.Summary + " " + p.Advice}
}

var plainPrice = regexp.MustCompile(`^\d+(\.\d+)? [A-Z]{3}$`)

func (s *script) text() (string, error) { return s.render(firstBoot) }

// render fills in a script, which may use the blocks of first-boot.sh.
func (s *script) render(source string) (string, error) {
	blocks := template.Must(template.New("").Funcs(template.FuncMap{"word": cure.Word}).Parse(firstBoot))
	var b strings.Builder
	err := template.Must(blocks.Parse(source)).Execute(&b, s)
	return b.String(), err
}
