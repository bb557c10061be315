package invite

import (
	"cmp"
	"context"
	_ "embed"
	"maps"
	"slices"
	"strings"
	"text/template"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

const (
	verbStandby peer.Verb = "invite/standby"
	// standbyKeyLife is short, because the key admits a trusted server.
	standbyKeyLife = 30 * time.Minute
)

// StandbyInvitation is the command that installs or updates a standby.
type StandbyInvitation struct {
	Command string    `json:"command"` // contains a single-use key
	Expires time.Time `json:"expires"`
	Notes   []string  `json:"notes"`
}

// StandbySettings returns the settings that a standby shares with its server, with "" for most
// defaults. It omits retain-outputs, because an outdated value would delete results.
func StandbySettings(cfg *config.Config) map[string]string {
	switches := []string{"frontend-online", "node-docs", "official-templates"}
	others := []string{
		"admin-login", "admin-username", "civitai-url", "comfyui-source", "control-url", "default-template", "frontend-sha256", "frontend-version", "huggingface-url",
		"max-body", "max-queue-depth", "node-web", "pack-registry", "raft-profile", "retain-temp", "user-prefix", "verda-url",
	}
	out := map[string]string{}
	for _, s := range cfg.Shown {
		switch {
		case slices.Contains(switches, s.Name):
			out[s.Name] = s.Value
		case !slices.Contains(others, s.Name):
		case s.Origin == config.FromDefault:
			out[s.Name] = ""
		case !strings.Contains(s.Value, "://") || !strings.Contains(s.Value, "@"): // It has no password.
			out[s.Name] = s.Value
		}
	}
	return out
}

// Inherit gives a standby what it needs to invite machines in its server's place.
func (d *Desk) Inherit(clientSecret config.Secret, digests map[string]string) {
	d.inheritedSecret.Store(&clientSecret)
	d.Binaries.inherited.Store(&digests)
}

func (d *Desk) clientSecret() string {
	if inherited := d.inheritedSecret.Load(); inherited != nil {
		return string(cmp.Or(d.Config.ClientSecret, *inherited))
	}
	return string(d.Config.ClientSecret)
}

// inviteStandby asks a gateway, whose binaries and settings the standby needs.
func (d *Desk) inviteStandby(ctx context.Context, _ struct{}) (out StandbyInvitation, err error) {
	if d.Config.Dev || d.Config.Network == config.NetLoopback {
		return out, cluster.Errorf(cluster.Conflict, "This workshop runs on a single computer. A standby needs a workshop that uses Tailscale.")
	}
	err = d.Node.AtGateway(ctx, verbStandby, struct{}{}, &out)
	return out, err
}

func (d *Desk) serveStandby(ctx context.Context, _ peer.Who, _ struct{}) (out StandbyInvitation, err error) {
	if err := d.Node.Core.Machine.Agreed(ctx, state.KindSetStandby); err != nil {
		return out, err
	}
	if d.Config.Standby() || d.Node.TakenOver() {
		return out, cluster.Errorf(cluster.Conflict, "You can only add a standby while the main server is running the class.")
	}
	if d.clientSecret() == "" {
		return out, cluster.Errorf(cluster.Conflict, "The server has no Tailscale OAuth client, so it can't invite a standby. Ask your administrator to set COMFYUME_TS_CLIENT_SECRET.")
	}
	address, err := d.Door()
	if err != nil {
		return out, err
	}
	key, expires, err := tailnet.MintKey(ctx, tailnet.MintConfig{
		ClientSecret: d.clientSecret(), BaseURL: d.Config.TailnetAPI, Tags: []string{cluster.TagCore}, TTL: standbyKeyLife, Description: "comfyume standby",
	})
	if err != nil {
		return out, err
	}
	out, err = standbyCommand(offer{address, d.Binaries.Digests()}, key, StandbySettings(d.Config))
	out.Expires = expires
	return out, err
}

//go:embed standby.sh
var standbyScript string

// standbyCommand writes one line for bash or zsh. It is a subshell, so the key is never an argument
// that ps would show or sudo would log. A new Mac standby avoids the default state folder, which may
// hold a workshop from trying --dev.
func standbyCommand(from offer, key string, settings map[string]string) (out StandbyInvitation, err error) {
	digests := map[string]string{}
	for _, p := range []struct{ system, machine, name string }{{"Darwin", macMachine, "Apple silicon Macs"}, {"Linux", "x86_64", "Linux on x86"}, {"Linux", "aarch64", "Linux on ARM"}} {
		if sum := from.Digests[p.machine]; sum != "" {
			digests[p.system+" "+p.machine] = sum
		} else {
			out.Notes = append(out.Notes, "This command won't work for "+p.name+", because the server doesn't have that binary. Running the server's installer again adds it.")
		}
	}
	flags := []string{"--roles=gateway,queue", "--voter=never", "--gateway-listen=127.0.0.1:8810", "--domain=", "--num-users=0"}
	for _, name := range slices.Sorted(maps.Keys(settings)) {
		flags = append(flags, "--"+name+"="+settings[name])
	}
	line := strings.NewReplacer(" in\n", " in ", "\n", "; ").Replace(strings.TrimSpace(standbyScript))
	var text strings.Builder
	err = template.Must(template.New("").Funcs(template.FuncMap{"word": cure.Word}).Parse("("+line+")")).
		Execute(&text, map[string]any{"Door": from.Door, "Digests": digests, "Key": key, "Flags": flags, "Label": service.Label})
	out.Command = text.String()
	return out, err
}
