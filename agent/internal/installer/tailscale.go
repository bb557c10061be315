package installer

import (
	"cmp"
	"context"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/tailnet"
)

const tailscaleSteps = `
ComfyuME's machines connect through Tailscale. At https://login.tailscale.com/admin:

1. Open Access controls. On a new account, replace the whole policy with this one.
   If you have rules of your own, add these entries to the matching sections,
   and remove any rule that allows everything, or rented machines can reach your devices.

{
  "tagOwners": {
    "tag:comfyume": ["autogroup:admin", "tag:comfyume"],
    "tag:comfyume-gpu": ["autogroup:admin", "tag:comfyume"]
  },
  "nodeAttrs": [{"target": ["tag:comfyume"], "attr": ["funnel"]}],
  "grants": [
    {"src": ["tag:comfyume", "tag:comfyume-gpu"], "dst": ["tag:comfyume", "tag:comfyume-gpu"], "ip": ["*"]},
    {"src": ["autogroup:admin"], "dst": ["tag:comfyume"], "ip": ["tcp:80", "tcp:443"]},
    {"src": ["autogroup:member"], "dst": ["autogroup:self"], "ip": ["*"]}
  ]
}

2. Open Settings > Trust credentials, and create an OAuth client. Give it write access
   to Auth Keys, with tag:comfyume as its only tag.
3. Copy the client secret and paste it here. It won't be shown as you type.
`

func (g *Guide) askTailscale(ctx context.Context, given *config.Values) error {
	if given.Given("ts-authkey") {
		return nil
	}
	return g.askClientSecret(ctx, given.Text("ts-client-secret"), given.Text("control-url"))
}

// recheckTailscale tests a new secret before it replaces the saved one, and asks for one if the saved one was revoked.
func (g *Guide) recheckTailscale(ctx context.Context, given *config.Values, cfg *config.Config) error {
	secret, api := given.Text("ts-client-secret"), cmp.Or(given.Text("control-url"), cfg.TailnetAPI)
	if secret == "" {
		if g.Ask == nil || cluster.CodeOf(tailnet.CheckClientSecret(ctx, string(cfg.ClientSecret), api)) != cluster.Unauthorized {
			return nil
		}
		g.say("Tailscale no longer accepts the saved secret.")
	}
	return g.askClientSecret(ctx, secret, api)
}

func (g *Guide) askClientSecret(ctx context.Context, given, api string) error {
	if given == "" {
		g.say("%s", tailscaleSteps)
	}
	return g.resolve(question{
		given: given, secret: true, prompt: "Tailscale client secret",
		missing: "Set " + clientSecretKey + config.FileSuffix + " to a file that contains the Tailscale client secret.",
		accept: func(secret string) error {
			secret = strings.Trim(secret, " \t\"'")
			if !strings.HasPrefix(secret, "tskey-client-") {
				return refuse("The secret begins with tskey-client-. Copy the OAuth client's secret, not its ID or an auth key.")
			}
			// Only creating a key tests the client's scope and the policy's tags. These keys are discarded.
			for _, tag := range []string{cluster.TagCore, cluster.TagGPU} {
				_, _, err := tailnet.MintKey(ctx, tailnet.MintConfig{
					ClientSecret: secret, BaseURL: api, Tags: []string{tag}, TTL: 5 * time.Minute, Ephemeral: true, Description: "ComfyuME installation check",
				})
				if err != nil {
					return refuse("%s", cluster.MessageOf(err))
				}
			}
			g.say("Tailscale accepted the secret and both tags.")
			g.answers[clientSecretKey] = secret
			return nil
		},
	})
}
