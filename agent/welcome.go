package agent

import (
	"context"
	"fmt"
	"net"
	"net/netip"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/accounts"
	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

// Welcome is what a person who just started the agent needs to know.
type Welcome struct {
	Node, Roles  string
	Participants string // address of the first participant's ComfyUI, "" without a gateway
	Instructor   string // address of the dashboard at the gateway
	Site         string // address of the dashboard on this machine
	TokenFile    string
	Credentials  string // file of made passwords, "" when all were given
	ComfyUI      string
	First, Admin cluster.User // whom the first two addresses are for
	// Links that sign in once, if they were asked for. They are for a terminal: what
	// lands in a file or a journal is read by others.
	FirstLink, AdminLink, SiteLink string
}

// settleWithin is how long Welcome waits, with links, until all checks are well.
const settleWithin = 10 * time.Second

// Welcome says where to go; with links, as somebody who may sign in at once. These are made
// when the node has said all that there is to say of its start, so that they stand below it.
func (a *Agent) Welcome(ctx context.Context, links bool) Welcome {
	if links {
		await(ctx, settleWithin, func() bool {
			r := a.health.Report()
			return r.Ready && (len(r.Degraded) == 0 || a.cfg.Installs()) // An installation takes minutes.
		})
	}
	w := Welcome{
		Node: a.self.Name, Roles: config.JoinRoles(a.cfg.Roles), Site: "http://" + reachable(a.site.Ln.Addr()) + "/",
		TokenFile: filepath.Join(a.cfg.StateDir, site.TokenFile), ComfyUI: whichComfyUI(&a.cfg), Admin: a.instructor(),
	}
	if links {
		w.SiteLink = w.Site + "#once=" + a.site.Tabs.Link()
	}
	if a.Door() != nil {
		a.welcomeAtGateway(ctx, &w, links)
	}
	return w
}

// whichComfyUI says what runs this node's jobs.
func whichComfyUI(c *config.Config) string {
	if !c.Has(cluster.GPU) {
		return "not on this machine; jobs run on the workshop's GPU machines"
	}
	var all []string
	if c.Installs() && c.Dev {
		all = append(all, "stored with its models in "+c.Rooms())
	} else if c.Installs() {
		all = append(all, "installing and starting on this machine, which may take a few minutes; "+cure.SeeSoftware.Say())
	}
	if c.ComfyUIDir != "" {
		all = append(all, fmt.Sprintf("starting from %s, which may take a few minutes; %s", c.ComfyUIDir, cure.SeeWorkers.Say()))
	}
	for _, url := range c.ComfyUIURLs {
		if url != config.SketchURL {
			all = append(all, config.WithoutPasswords(url))
		}
	}
	if slices.Contains(c.ComfyUIURLs, config.SketchURL) || len(all) == 0 {
		all = append(all, "sketch (built-in CPU simulator: basic image and video nodes, no models)")
	}
	return strings.Join(all, "; ")
}

// welcomeWithin is how long Welcome waits for the accounts of --dev.
const welcomeWithin = 15 * time.Second

func (a *Agent) welcomeAtGateway(ctx context.Context, w *Welcome, links bool) {
	door := a.roles.endpoint.Load().webAddress()
	w.Instructor = door + "/admin/"
	if a.cfg.Dev {
		await(ctx, welcomeWithin, a.startup.IsOpen)
	}
	w.First = a.accounts.First()
	w.Participants = fmt.Sprintf("%s/%s/", door, w.First)
	if len(a.accounts.Passwords()) > 0 {
		w.Credentials = filepath.Join(a.cfg.StateDir, accounts.CredentialsFile)
	}
	if !links || !a.cfg.Dev { // a participant's new link would void one that they were given
		return
	}
	for u, link := range map[cluster.User]*string{w.First: &w.FirstLink, w.Admin: &w.AdminLink} {
		p, err := a.admin.Pass(ctx, u, status.PassLink, admin.UsualLife(status.PassLink))
		if err != nil {
			a.log.Warn("could not create a sign-in link; "+cure.MakeLink.Say(u), "err", err)
			continue
		}
		*link = p.URL
	}
}

// await looks until something is so, for at most so long.
func await(ctx context.Context, most time.Duration, so func() bool) {
	for limit := time.Now().Add(most); !so() && ctx.Err() == nil && time.Now().Before(limit); {
		time.Sleep(10 * time.Millisecond)
	}
}

// reachable is an address to type: a listener on all addresses is reached at
// this machine's own.
func reachable(addr net.Addr) string {
	ap, err := netip.ParseAddrPort(addr.String())
	if err != nil {
		return addr.String()
	}
	if ap.Addr().IsUnspecified() {
		return fmt.Sprintf("localhost:%d", ap.Port())
	}
	return ap.String()
}
