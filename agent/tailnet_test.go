package agent_test

import (
	"bytes"
	"encoding/json"
	"image/png"
	"net/http"
	"net/netip"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/deploy/test/race"
)

// TestWholePathOverTheTailnet is three machines on a real tailnet whose control
// server and relay stand here: a job is queued on A, a machine that A invited
// runs it, and C, which has no part in either, shows it.
func TestWholePathOverTheTailnet(t *testing.T) {
	control, err := controltest.Start(controltest.Config{IP: netip.MustParseAddr("127.0.0.1"), Tags: []string{cluster.TagCore, cluster.TagGPU}})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := control.Close(); err != nil {
			t.Error(err)
		}
	})
	node := func(name string, roles ...cluster.Role) config.Config {
		cfg := dev(t, t.TempDir())
		cfg.Dev, cfg.Hostname, cfg.Roles, cfg.ControlURL, cfg.TailnetAPI = false, name, roles, control.URL(), control.URL()
		cfg.Vote, cfg.Profile = consensus.VoteAuto, consensus.Site
		return cfg
	}
	// A mints its own key with the OAuth client; C was given one.
	cfgA := node("a", cluster.Queue, cluster.Gateway)
	cfgA.ClientSecret = config.Secret(control.ClientSecret())
	a := start(t, cfgA)
	cfgC := node("c", cluster.Queue)
	cfgC.AuthKey = config.Secret(control.NewKey(controltest.KeyOptions{Tags: []string{cluster.TagCore}}))
	c := start(t, cfgC)

	var invitation invite.Invitation
	status, body, _ := a.ask(http.MethodPost, a.site+"/api/invite", "token", `{"ttl":"1h"}`)
	if status != http.StatusOK {
		t.Fatalf("invite: %d %s", status, body)
	}
	if err := json.Unmarshal(body, &invitation); err != nil {
		t.Fatal(err)
	}
	var keyOnly invite.Invitation // The route of the first release.
	status, body, _ = a.ask(http.MethodPost, a.site+"/api/node/invite?ttl=1h", "token", "")
	if err := json.Unmarshal(body, &keyOnly); err != nil || status != http.StatusOK || keyOnly.Key == "" || keyOnly.Key == invitation.Key || keyOnly.Command == "" {
		t.Fatalf("POST /api/node/invite: %d, %v", status, err)
	}
	cfgB := node("b", cluster.GPU)
	cfgB.AuthKey, cfgB.ComfyUIURLs = config.Secret(invitation.Key), []string{"sketch"}
	b := start(t, cfgB)

	until(t, "the worker of b to wait for jobs", func() bool {
		v := a.view()
		return v.Head.Ready && len(v.Workers) == 1 && v.Workers[0].State == "idle"
	})
	id := a.queue(user1, square(0x0080ff))
	img, err := png.Decode(bytes.NewReader(a.picture(user1, id)))
	if err != nil {
		t.Fatal(err)
	}
	if r, g, b, _ := img.At(5, 5).RGBA(); r>>8 != 0 || g>>8 != 0x80 || b>>8 != 0xff {
		t.Errorf("the picture is of %x %x %x", r>>8, g>>8, b>>8)
	}
	for _, n := range []*running{c, b} {
		until(t, "every node to show the job", func() bool {
			for _, j := range n.view().Recent {
				if j.Prompt == id {
					return j.State == "done" && j.Worker == "b/0"
				}
			}
			return false
		})
		until(t, "every node to show three nodes and a leader", func() bool {
			v := n.view()
			return len(v.Nodes) == 3 && v.Head.Leader != ""
		})
	}
}

// A single server that restarts while the control server is unavailable serves its pages and
// accepts jobs. They run once the control server is back.
func TestServerStartsWithoutTheControlServer(t *testing.T) {
	race.SkipSlow(t)
	control, err := controltest.Start(controltest.Config{})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := control.Close(); err != nil {
			t.Error(err)
		}
	})
	node := func(name string, roles ...cluster.Role) config.Config {
		cfg := dev(t, t.TempDir())
		cfg.Dev, cfg.Hostname, cfg.Roles, cfg.ControlURL, cfg.TailnetAPI = false, name, roles, control.URL(), control.URL()
		cfg.Vote, cfg.Profile, cfg.ClientSecret = consensus.VoteAuto, consensus.Site, config.Secret(control.ClientSecret())
		return cfg
	}
	serverConfig, gpuConfig := node("server", cluster.Queue, cluster.Gateway), node("gpu", cluster.GPU)
	gpuConfig.ComfyUIURLs = []string{"sketch"}
	server, gpu := start(t, serverConfig), start(t, gpuConfig)
	server.picture(user1, server.queue(user1, square(0xff0000)))
	gpu.stop()
	server.stop()

	control.SetUnavailable(true)
	server = start(t, serverConfig)
	waiting := func() bool {
		return slices.ContainsFunc(server.view().Attention, func(p status.Problem) bool {
			return strings.Contains(p.What, "waiting for the tailnet's control server")
		})
	}
	until(t, "the dashboard to say what the server waits for", waiting)
	id := server.queue(user1, square(0x0080ff))

	control.SetUnavailable(false)
	until(t, "the problem to clear", func() bool { return !waiting() })
	start(t, gpuConfig)
	if _, err := png.Decode(bytes.NewReader(server.picture(user1, id))); err != nil {
		t.Errorf("the job that was queued offline has no image: %v", err)
	}
}

// view is what the node's dashboard shows.
func (r *running) view() (v status.View) {
	r.t.Helper()
	r.get(r.site+"/api/status", "token", &v)
	return v
}
