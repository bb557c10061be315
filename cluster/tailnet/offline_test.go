package tailnet_test

import (
	"context"
	"encoding/json"
	"errors"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/netip"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/tailnet"
	"github.com/ahelme/comfyume/cluster/tailnet/controltest"
	"github.com/ahelme/comfyume/cluster/tailnet/networktest"
)

// enrol joins once and returns the settings for an offline start, with the assigned identity.
func enrol(t *testing.T, c *controltest.Control) (tailnet.Config, tailnet.Peer) {
	t.Helper()
	cfg := tailnet.Config{Dir: t.TempDir(), Hostname: "mello", Tags: []string{cluster.TagCore}, ClientSecret: c.ClientSecret(), ControlURL: c.URL(), APIURL: c.URL()}
	n := joined(t, cfg)
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	cfg.OfflineAfter = 10 * time.Millisecond
	return cfg, n.Self()
}

func cacheIdentity(t *testing.T, cfg tailnet.Config, self tailnet.Peer) {
	t.Helper()
	raw, err := json.Marshal(self)
	if err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(cfg.Dir, "self.json"), raw, 0o600); err != nil {
		t.Fatal(err)
	}
}

func awaitConnection(t *testing.T, n tailnet.Network) error {
	t.Helper()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	return n.(tailnet.Reconnector).AwaitConnection(ctx)
}

func TestMemberStartsOfflineAndConnectsLater(t *testing.T) {
	c := control(t, controltest.Config{})
	cfg, self := enrol(t, c)
	c.SetUnavailable(true)
	n := joined(t, cfg)
	if got := n.Self(); got.ID != self.ID || got.Addr != self.Addr || got.Name != self.Name {
		t.Fatalf("offline identity = %+v, want %+v", got, self)
	}
	if problem := n.(tailnet.Reconnector).ConnectionProblem(); problem == nil || !strings.Contains(problem.Error(), c.URL()) {
		t.Errorf("ConnectionProblem = %v, want it to name the control server", problem)
	}
	if peers, err := n.Peers(t.Context()); cluster.CodeOf(err) != cluster.Unavailable {
		t.Errorf("Peers while offline = %v, %v, want Unavailable", peers, err)
	}
	ln, err := n.Listen(7100)
	if err != nil {
		t.Fatal(err)
	}

	c.SetUnavailable(false)
	if err := awaitConnection(t, n); err != nil {
		t.Fatal(err)
	}
	if problem := n.(tailnet.Reconnector).ConnectionProblem(); problem != nil {
		t.Errorf("ConnectionProblem after connecting = %v", problem)
	}
	if _, err := n.ListenPacket(7946); err != nil {
		t.Errorf("ListenPacket after connecting: %v", err)
	}
	if got := ln.Addr().String(); got != netip.AddrPortFrom(self.Addr, 7100).String() {
		t.Errorf("the listener opened while offline has the address %s", got)
	}
}

func TestOfflineStartEndsIfTheAddressChanged(t *testing.T) {
	c := control(t, controltest.Config{})
	cfg, self := enrol(t, c)
	outdated := self
	outdated.Addr = netip.MustParseAddr("100.64.9.9")
	cacheIdentity(t, cfg, outdated)
	c.SetUnavailable(true)
	n := joined(t, cfg)
	c.SetUnavailable(false)
	if err := awaitConnection(t, n); cluster.CodeOf(err) != cluster.Conflict {
		t.Fatalf("AwaitConnection = %v, want Conflict", err)
	}
	if err := n.Close(); err != nil {
		t.Fatal(err)
	}
	c.SetUnavailable(true)
	if got := joined(t, cfg).Self().Addr; got != self.Addr {
		t.Errorf("the next start uses the address %s, want %s", got, self.Addr)
	}
}

func TestOfflineStartIgnoresAnotherMachinesIdentity(t *testing.T) {
	c := control(t, controltest.Config{})
	cfg, self := enrol(t, c)
	self.ID = "another"
	cacheIdentity(t, cfg, self)
	c.SetUnavailable(true)
	ctx, cancel := context.WithTimeout(t.Context(), 300*time.Millisecond)
	defer cancel()
	if n, err := tailnet.Tailnet(ctx, cfg); err == nil {
		t.Fatal(errors.Join(errors.New("the node started under another machine's identity"), n.Close()))
	}
}

func TestExpiredMemberRetriesUntilTheAPIIsBack(t *testing.T) {
	t.Parallel()
	c := control(t, controltest.Config{})
	target, err := url.Parse(c.URL())
	if err != nil {
		t.Fatal(err)
	}
	var failNext atomic.Bool
	proxy := httputil.NewSingleHostReverseProxy(target)
	api := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if failNext.Swap(false) {
			http.Error(w, "", http.StatusServiceUnavailable)
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(api.Close)
	var askedPerson atomic.Bool
	n := joined(t, tailnet.Config{
		Dir: t.TempDir(), Hostname: "mello", Tags: []string{cluster.TagCore}, ClientSecret: c.ClientSecret(), ControlURL: c.URL(), APIURL: api.URL,
		Approve: func(string) { askedPerson.Store(true) },
	})
	failNext.Store(true)
	if !c.Expire(n.Self().ID) {
		t.Fatal("control does not know the node")
	}
	networktest.Await(t, "the node offers a sign-in link", askedPerson.Load)
	networktest.Await(t, "the node signs in with a new key", func() bool { return n.(tailnet.Reconnector).ConnectionProblem() == nil })
}

func TestOAuthClientTags(t *testing.T) {
	var policy struct{ TagOwners map[string][]string }
	raw, err := os.ReadFile("../../deploy/tailnet-policy.json")
	if err != nil {
		t.Fatal(err)
	}
	if err := json.Unmarshal(raw, &policy); err != nil {
		t.Fatal(err)
	}
	core, gpu, both := []string{cluster.TagCore}, []string{cluster.TagGPU}, []string{cluster.TagCore, cluster.TagGPU}
	releasedPolicy := map[string][]string{cluster.TagCore: {"autogroup:admin"}, cluster.TagGPU: {"autogroup:admin", cluster.TagCore}}
	for name, tc := range map[string]struct {
		owners            map[string][]string
		client, canAssign []string
	}{
		"as instructed":                      {policy.TagOwners, core, both},
		"both tags":                          {policy.TagOwners, both, both},
		"GPU tag only":                       {policy.TagOwners, gpu, gpu},
		"as instructed, with the old policy": {releasedPolicy, core, both},
		"both tags, with the old policy":     {releasedPolicy, both, gpu},
	} {
		t.Run(name, func(t *testing.T) {
			c := control(t, controltest.Config{ClientTags: tc.client, TagOwners: tc.owners})
			for _, tag := range both {
				_, _, err := tailnet.MintKey(t.Context(), tailnet.MintConfig{ClientSecret: c.ClientSecret(), BaseURL: c.URL(), Tags: []string{tag}})
				if allowed := slices.Contains(tc.canAssign, tag); allowed != (err == nil) {
					t.Errorf("key for %s: error %v, want allowed = %t", tag, err, allowed)
				}
				if err != nil && !strings.Contains(err.Error(), "with tag:comfyume as its only tag.") {
					t.Errorf("the refusal does not give the instruction: %v", err)
				}
			}
		})
	}
}
