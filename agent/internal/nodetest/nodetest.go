// Package nodetest runs real nodes on an in-memory network in virtual time, for the tests of
// packages that need a replicated workshop but no gateway or ComfyUI.
package nodetest

import (
	"context"
	"log/slog"
	"maps"
	"path/filepath"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/agent/site"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
)

const stopTimeout = 10 * time.Second

// Cluster is the running nodes of one test.
type Cluster struct {
	t       *testing.T
	root    string
	network *tailnettest.Fabric
	stacks  map[string]*life.Stack
}

// Run calls test in virtual time, and then stops the nodes that it started.
func Run(t *testing.T, test func(*testing.T, *Cluster)) {
	t.Helper()
	root := t.TempDir()
	synctest.Test(t, func(t *testing.T) {
		c := &Cluster{t: t, root: root, network: tailnettest.New(), stacks: map[string]*life.Stack{}}
		defer func() {
			for _, name := range slices.Sorted(maps.Keys(c.stacks)) {
				c.stop(name)
			}
			time.Sleep(2 * time.Minute) // Gossip's last probes outlive the nodes.
		}()
		test(t, c)
	})
}

// Start starts a node. The prepare functions run before it accepts requests.
func (c *Cluster) Start(name, roles string, prepare ...func(*node.Node)) *node.Node {
	c.t.Helper()
	parsed, err := cluster.ParseRoles(roles)
	c.check(err)
	cfg := &config.Config{
		Roles: parsed, StateDir: filepath.Join(c.root, name), Hostname: name, Vote: consensus.VoteAuto, Profile: consensus.WAN,
		Logger: slog.New(slog.DiscardHandler), Version: "test", Grace: stopTimeout,
	}
	c.check(folder.Open(cfg.StateDir))
	cfg.Joined = c.network.Join("id-"+name, name, cfg.Tag())
	stack := life.NewStack(cfg.Logger)
	stack.Push("network", func(context.Context) error { return cfg.Joined.Close() })
	c.stacks[name] = stack
	n, err := node.New(cfg, cfg.Joined, cluster.Member{ID: cfg.Joined.Self().ID, Name: name, Roles: parsed, Version: cfg.Version, Level: state.Level})
	c.check(err)
	for _, f := range prepare {
		f(n)
	}
	c.check(n.Start(stack, site.NotFound()))
	return n
}

// StartServer starts a node with the queue role and waits until it has the workshop's data. The
// first one creates the workshop and leads it.
func (c *Cluster) StartServer(name string) *node.Node {
	c.t.Helper()
	n := c.Start(name, "queue")
	c.Until(name+" has joined", func() bool {
		member := slices.ContainsFunc(n.Core.Raft.Status().Servers, func(s consensus.Server) bool { return s.Node == n.Self.ID })
		return member && n.Core.Raft.Leader() != "" && n.Core.Machine.Level() == state.Level
	})
	return n
}

// Kill stops a node without letting it tell the others.
func (c *Cluster) Kill(name string) {
	c.network.Kill("id-" + name)
	c.stop(name)
}

// Commit commits commands through a node, one at a time.
func (c *Cluster) Commit(n *node.Node, commands ...cluster.Command) {
	c.t.Helper()
	for _, command := range commands {
		c.check(cluster.Commit(c.t.Context(), n.Core.Propose, command))
	}
}

// Until fails the test unless a condition holds within two minutes of virtual time.
func (c *Cluster) Until(what string, holds func() bool) {
	c.t.Helper()
	for deadline := time.Now().Add(2 * time.Minute); !holds(); time.Sleep(20 * time.Millisecond) {
		if time.Now().After(deadline) {
			c.t.Fatalf("timed out waiting until %s", what)
		}
	}
}

func (c *Cluster) stop(name string) {
	if err := c.stacks[name].Stop(stopTimeout); err != nil {
		c.t.Logf("stopping %s: %v", name, err)
	}
	delete(c.stacks, name)
}

func (c *Cluster) check(err error) {
	c.t.Helper()
	if err != nil {
		c.t.Fatal(err)
	}
}
