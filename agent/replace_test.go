package agent

import (
	"context"
	"os"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/admin"
	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/membership"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/backup"
)

// serverLoss is a workshop whose server, "old", is replaced. Its standby is "mac".
type serverLoss struct {
	*shop
	target backup.Target
	key    backup.Key
	server *testNode // the replacement
}

func (l *serverLoss) check(err error) {
	l.t.Helper()
	if err != nil {
		l.t.Fatal(err)
	}
}

func (l *serverLoss) backUp(n *testNode) {
	cfg := n.cfg
	cfg.BackupTo = []backup.Target{l.target}
	b, err := backups.New(&cfg, n.name, n.Self.ID, *workshopOf(n.Core))
	l.check(err)
	prepared, err := backups.Prepare(l.t.Context(), b, backups.Asked{})
	l.check(err)
	if text := regexp.MustCompile(`AGE-SECRET-KEY-\w+`).FindString(prepared.(backups.BackupInit).Kit); text != "" {
		l.key, err = backup.ParseKey(text)
		l.check(err)
	}
	_, err = backups.Make(l.t.Context(), b, backups.Asked{})
	l.check(err)
}

// play performs one step on a machine. A verb that it doesn't know names a job and a file to add there.
func (l *serverLoss) play(name, verb string) {
	n, ctx := l.nodes[name], l.t.Context()
	switch verb {
	case "starts":
		l.start(name, "gateway,queue", func(c *config.Config) {
			if name == "mac" {
				c.Vote, c.GatewayListen, c.Given = consensus.VoteNever, "127.0.0.1:8480", "COMFYUME_VOTER=never\n"
			}
		})
	case "stops":
		n.kill()
	case "backs-up":
		l.backUp(n)
	case "takes-over":
		l.check(n.Core.Raft.Recover())
	case "is-cut-off":
		l.fabric.Isolate(string(n.Self.ID))
	case "reconnects":
		l.fabric.HealAll()
	case "restores":
		dir := filepath.Join(l.root, name)
		l.check(os.RemoveAll(dir))
		prepared, err := backups.PrepareRestore(ctx, &config.Config{StateDir: dir, BackupTo: []backup.Target{l.target}}, l.key, "")
		if l.check(err); prepared.Node != "old" {
			l.t.Fatalf("it restored the settings of %s", prepared.Node)
		}
		l.server = l.start(name, "gateway,queue")
	case "waits":
		time.Sleep(time.Minute)
		if why := n.Core.Waits(); n.Lineage().Cluster != "" || !strings.HasPrefix(why, "mac may have newer data") {
			l.t.Fatalf("it is in workshop %s, and says %q", n.Lineage(), why)
		}
	case "removes-mac":
		n.Core.Forming.Ignore("id-mac")
		l.until("the standby to be removed", time.Minute, func() bool { row, _ := n.Core.Machine.Node("id-mac"); return row.Left > 0 })
	case "goes-on":
		l.check(os.WriteFile(filepath.Join(n.cfg.StateDir, membership.SkipOfflineFile), nil, 0o600))
	default:
		l.until(name+" to have a leader", time.Minute, func() bool { return n.Core.Raft.Leader() != "" })
		l.check(n.submit(verb))
		ref, size, err := n.Store().Put(ctx, strings.NewReader(verb), int64(len(verb)))
		l.check(err)
		l.check(cluster.Commit(ctx, n.Core.Propose, &files.PutDoc{User: "ann", Path: verb, Ref: ref, Size: size}))
	}
	time.Sleep(4 * time.Second)
}

func TestReplacingAServer(t *testing.T) {
	const (
		alone   = "old early, old backs-up, old late, old stops, "
		standby = "mac starts, " + alone
		asleep  = standby + "mac stops, new restores, new waits, "
	)
	for _, c := range []struct{ name, story, leader, outcome, kept, salvaged string }{
		{"no standby", alone + "new restores", "new", "from the backup", "early", ""},
		{"standby online", standby + "new restores", "new", "copy on mac", "early late", ""},
		{"standby online, identity reused", standby + "old restores", "old", "copy on mac", "early late", ""},
		{"standby asleep", asleep + "new stops, new starts, mac starts", "new", "copy on mac", "early late", ""},
		{"standby lost", asleep + "new goes-on", "new", "from the backup", "early", ""},
		{"standby wakes too late", asleep + "new goes-on, mac starts", "new", "from the backup", "early", "late"},
		{"standby older than the backup", "mac starts, mac stops, " + alone + "mac starts, new restores", "new", "from the backup", "early", ""},
		{"standby took over", standby + "mac takes-over, mac spare, mac backs-up, new restores", "mac", "mac is running", "early late spare", ""},
		{"takeover, then a restore", standby + "mac takes-over, mac spare, mac stops, new restores, new waits, new goes-on, new fresh, mac starts", "new", "from the backup", "early fresh", "late spare"},
		{"restore, then a takeover", asleep + "new goes-on, new fresh, mac is-cut-off, mac starts, mac takes-over, mac spare, mac reconnects", "mac", "from the backup", "early late spare", "fresh"},
		{"two takeovers, then a restore", standby + "mac takes-over, mac takes-over, mac spare, mac stops, new restores, new goes-on, new fresh, mac starts", "new", "from the backup", "early fresh", "late spare"},
		{"takeover by a standby that the backup doesn't know", "old early, old backs-up, mac starts, old late, old stops, mac stops, new restores, new goes-on, new fresh, new stops, mac starts, mac takes-over, new starts", "mac", "from the backup", "early late", "fresh"},
		{"standby removed during the wait", asleep + "new removes-mac", "new", "from the backup", "early", ""},
		{"old server returns", alone + "new restores, new fresh, old starts", "new", "from the backup", "early fresh", "late"},
		{"old server works apart", standby + "new restores, new fresh, old is-cut-off, old starts, old apart, old reconnects", "new", "copy on mac", "early late fresh", "apart"},
		{"old server was never lost", alone + "old starts, new restores", "old", "old is running", "early late", ""},
		{"replaced twice", alone + "new restores, new fresh, new stops, next restores, next goes-on, new starts", "next", "from the backup", "early", "fresh"},
	} {
		t.Run(c.name, func(t *testing.T) {
			inVirtualTime(t, func(s *shop) {
				l := &serverLoss{shop: s}
				var err error
				l.target, err = backup.ParseTarget("dir:"+s.t.TempDir(), nil)
				l.check(err)
				l.play("old", "starts")
				gpu, workshop := s.start("gpu", "gpu"), s.leader().Lineage().Cluster
				for step := range strings.SplitSeq(c.story, ", ") {
					name, verb, _ := strings.Cut(step, " ")
					l.play(name, verb)
				}

				// Only a leader accepts work and rents.
				leader := s.nodes[c.leader]
				s.until("every machine to follow "+c.leader, 2*time.Minute, func() bool {
					for _, n := range s.nodes {
						if n.stack != nil && (n.Lineage() != leader.Lineage() || n != gpu && n.Core.Raft.Leader() != leader.Self.ID) {
							return false
						}
					}
					return !backups.RestorePending(l.server.cfg.StateDir)
				})
				if got := leader.Lineage().Cluster; got != workshop {
					s.t.Errorf("the workshop's ID changed from %s to %s", workshop, got)
				}
				if said, err := os.ReadFile(filepath.Join(l.server.cfg.StateDir, membership.RestoreStatusFile)); !strings.Contains(string(said), c.outcome) {
					s.t.Errorf("the outcome is %s (%v), want %q", said, err, c.outcome)
				}
				if old, _ := leader.Core.Machine.Node("id-old"); c.leader != "mac" && (old.Left > 0) != (s.nodes["old"].stack == nil) {
					s.t.Errorf("the old server's row is %+v", old)
				}
				l.expectJobs(leader, c.kept)
				if c.outcome != "from the backup" {
					s.until("the files to be copied", time.Minute, func() bool {
						var doc files.Doc
						leader.Core.Machine.Files(func(t *files.Table) { doc, _ = t.Doc("ann", "late") })
						_, stored := s.nodes[l.server.name].Blobs.Has(s.t.Context(), doc.Ref)
						return stored
					})
				}
				l.expectWorkToSalvage(c.salvaged != "")
				l.salvageAll()
				l.expectWorkToSalvage(false)
				l.expectJobs(leader, c.kept+" "+c.salvaged)
			})
		})
	}
}

func (l *serverLoss) expectJobs(n *testNode, want string) {
	l.t.Helper()
	for _, name := range []string{"early", "late", "spare", "fresh", "apart"} {
		if has := n.job(name).State != ""; has != slices.Contains(strings.Fields(want), name) {
			l.t.Errorf("job %s exists: %t; want only %s", name, has, want)
		}
	}
}

// expectWorkToSalvage also checks that nothing else stops a server from removing deleted files.
func (l *serverLoss) expectWorkToSalvage(want bool) {
	found := false
	for _, n := range l.nodes {
		if n.stack == nil || n.Core == nil {
			continue
		}
		api := admin.New(&n.cfg, n.Node, nil)
		ctx, cancel := context.WithTimeout(l.t.Context(), 6*time.Second)
		l.check(api.ReviewArchives(ctx))
		cancel()
		if why, err := n.Core.AgainstSweeping(l.t.TempDir()); err != nil || (why != "") != api.HasWorkToSalvage() {
			l.t.Errorf("%s keeps deleted files because %q (%v)", n.name, why, err)
		}
		found = found || api.HasWorkToSalvage()
	}
	if found != want {
		l.t.Errorf("work to salvage is reported: %t, want %t", found, want)
	}
}

func (l *serverLoss) salvageAll() {
	for _, n := range l.nodes {
		if n.stack == nil || n.Core == nil {
			continue
		}
		l.check(n.Core.CaughtUp(l.t.Context()))
		asides, err := n.Core.Raft.Asides()
		l.check(err)
		for _, aside := range asides {
			salvage, err := admin.NewSalvage(l.t.Context(), n.Core, aside)
			l.check(err)
			salvage.Propose, salvage.Blobs = n.Core.Propose, n.Store()
			l.check(salvage.Restore(l.t.Context()))
		}
	}
}

func TestServerWithoutAKnownKeyIsNotFollowed(t *testing.T) {
	inVirtualTime(t, func(s *shop) {
		l := &serverLoss{shop: s}
		var err error
		l.target, err = backup.ParseTarget("dir:"+s.t.TempDir(), nil)
		l.check(err)
		for _, verb := range []string{"starts", "backs-up", "stops"} {
			l.play("old", verb)
		}
		l.play("new", "restores")
		l.play("new", "stops")
		l.check(os.Remove(filepath.Join(l.server.cfg.StateDir, "signing-key")))
		l.play("new", "starts")
		l.play("old", "starts")
		time.Sleep(time.Minute)
		if old, other := s.nodes["old"].Lineage(), s.nodes["new"].Lineage(); old.Generation.Number != 1 || other.Generation.Number == 1 {
			s.t.Errorf("the old server is at %s, and the other at %s", old, other)
		}
	})
}
