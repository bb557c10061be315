package tailnet

import (
	"strings"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
)

// machinesURL is where a person approves machines of a tailnet that wants it.
const machinesURL = "https://login.tailscale.com/admin/machines"

// approval is what a person must do, said once for each URL.
type approval struct {
	cfg Config
	url string
}

func (a *approval) ask(url string) {
	if url == a.url {
		return
	}
	a.url = url
	if a.cfg.Approve != nil {
		a.cfg.Approve(url)
		return
	}
	a.cfg.Logger.Warn("this machine needs approval to join the tailnet", "url", url)
}

// waited says for what a node waited in vain.
func (a *approval) waited() error {
	if a.url != "" {
		return cluster.Errorf(cluster.Unavailable, "This machine is waiting for approval to join the tailnet. Approve it at %s, or start the agent with an auth key.", a.url)
	}
	return cluster.Errorf(cluster.Unavailable, "The tailnet control server %s did not respond. Check this machine's internet connection and try again.", a.cfg.ControlURL)
}

// refusesTags recognises the error that both Tailscale and Headscale give for advertised tags.
func refusesTags(said string) bool { return strings.Contains(said, "requested tags") }

// refused puts what the control server says into a sentence with the cure.
func refused(cfg Config, said string) error {
	if refusesTags(said) {
		return cluster.Errorf(cluster.Forbidden, "The tailnet rejected this machine's tag (%s). Give the tag an owner in the tailnet policy file, or use a key created for that tag.", said)
	}
	if cfg.AuthKey != "" && strings.Contains(said, "key") {
		said = strings.ReplaceAll(said, cfg.AuthKey, "the key")
		return cluster.Errorf(cluster.Unauthorized, "The tailnet rejected this machine's auth key (%s); %s.", said, cure.InviteNode.Say())
	}
	return cluster.Errorf(cluster.Unauthorized, "The tailnet rejected this machine (%s). Reauthorise it in the Tailscale admin console, or start the agent with a new auth key.", said)
}
