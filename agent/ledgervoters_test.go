package agent_test

import (
	"math/rand/v2"
	"os"
	"slices"
	"testing"
	"testing/synctest"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/cluster/condition"
)

// voterLedger is a ledger whose main server is one of three voters.
type voterLedger struct {
	*ledger
	voters []*pairedServer
}

// startVoters starts some voters, and waits until all three agree.
func (l *voterLedger) startVoters(servers ...*pairedServer) {
	l.t.Helper()
	for _, s := range servers {
		l.boot(s)
	}
	l.awaitVoters()
}

func (l *voterLedger) awaitVoters() {
	l.t.Helper()
	until(l.t, "three voters to agree", func() bool {
		return !slices.ContainsFunc(l.voters, func(s *pairedServer) bool {
			c := s.core()
			return c.Raft.Lineage() != l.server.core().Raft.Lineage() || c.Raft.Status().Voters() != 3 || c.CaughtUp(l.test.Context()) != nil
		})
	})
	l.use(l.server)
}

func (l *voterLedger) cutPower() {
	for _, s := range l.voters { // None may hand over its leadership.
		l.fabric.Kill(s.id)
	}
	for _, s := range l.voters {
		l.kill(s)
	}
}

func (l *voterLedger) lead(s *pairedServer) {
	until(l.t, s.name+" to lead", func() bool {
		if i := slices.IndexFunc(l.voters, (*pairedServer).leads); i >= 0 && l.voters[i] != s {
			_ = l.voters[i].core().Raft.Transfer(l.test.Context(), s.core().Membership.Node().ID) // It is tried again.
		}
		return s.leads()
	})
}

func TestThreeVotersNoticeARollback(t *testing.T) {
	if !inOwnProcess(t) {
		return
	}
	withVirtualPair(t, "1", func(p *serverPair) {
		p.useTokens()
		p.kill(p.mac)
		l := &voterLedger{
			ledger: &ledger{serverPair: p, random: rand.New(rand.NewPCG(1, 0)), rules: recoveryRules(), kinds: []string{"take", "take", "cut", "star"}, merged: map[subject]bool{}},
			voters: []*pairedServer{p.server, {name: "nas", id: "id-nas"}, {name: "other", id: "id-other"}},
		}
		l.startVoters(l.voters[1:]...)
		l.current = l.work(nil)
		synctest.Wait()
		images, before := map[*pairedServer]string{}, l.server.core().Raft.Lineage()
		for _, s := range l.voters {
			images[s] = l.saveStateFolder(s)
		}

		l.cutPower()
		l.startVoters(l.voters...)
		l.abandoned = append(l.abandoned, l.work(l.current))
		l.backUpNow()
		lost := l.server.core().Raft.Status()
		if lost.Lineage != before {
			l.t.Fatalf("a power cut changed the history from %s to %s", before, lost.Lineage)
		}

		l.cutPower()
		for s, image := range images {
			l.restoreStateFolder(s, image)
		}
		l.must(os.Rename(l.folder, l.folder+"-away"))
		l.startVoters(l.voters...)
		for l.server.core().Raft.Status().Last <= lost.Last { // Only terms can now tell the histories apart.
			l.current = l.work(l.current)
		}
		l.lead(l.voters[1]) // A follower makes the backups.
		l.must(os.Rename(l.folder+"-away", l.folder))
		l.backUpNow()
		l.awaitVoters()
		l.await(condition.WorkToSalvage, true)
		var list backups.BackupList
		l.get(l.site+"/api/backup", "token", &list)
		if slices.IndexFunc(list.Backups, func(b backups.Backup) bool { return b.OtherCopy }) < 1 {
			l.t.Errorf("the abandoned backup is unmarked, or is the newest: %+v", list.Backups)
		}
		l.audit()
	})
}
