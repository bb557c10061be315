package agent_test

import (
	"bytes"
	"os"
	"path/filepath"
	"strings"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent"
	"github.com/ahelme/comfyume/cluster/condition"
)

// jumpClock sometimes sets the main server's clock 11 hours ahead or behind, or corrects it.
func (l *ledger) jumpClock() {
	if l.random.IntN(4) == 0 {
		offset := time.Duration(l.random.IntN(3)-1) * 11 * time.Hour
		l.t.Logf("the clock is off by %v", offset)
		l.server.clockOffset.Store(int64(offset))
	}
}

// restart must leave the generation alone.
func (l *ledger) restart() {
	before := l.server.core().Raft.Lineage()
	l.kill(l.server)
	l.boot(l.server)
	l.use(l.server)
	l.backUpNow()
	if l.mac.running != nil {
		l.awaitSync()
	}
	if after := l.server.core().Raft.Lineage(); after != before {
		l.t.Errorf("an ordinary restart changed the history from %s to %s", before, after)
	}
}

// copyStateFolder does what a provider's snapshot does, while the server is running or off.
func (l *ledger) copyStateFolder() (image string) {
	image = filepath.Join(l.t.TempDir(), "image")
	off := l.chance("the server is off during the snapshot")
	if off {
		l.kill(l.server)
	}
	synctest.Wait()
	l.must(os.CopyFS(image, os.DirFS(l.stateDir(l.server))))
	if off {
		l.boot(l.server)
		l.use(l.server)
	}
	return image
}

func (l *ledger) restoreStateFolder(s *pairedServer, image string) {
	dir := l.stateDir(s)
	l.must(os.RemoveAll(dir))
	l.must(os.CopyFS(dir, os.DirFS(image)))
	l.must(filepath.WalkDir(dir, func(path string, _ os.DirEntry, err error) error {
		l.must(err)
		return os.Chmod(path, 0o700)
	}))
}

// loseLog removes or damages the log, whose later writes the standby has.
func (l *ledger) loseLog() {
	time.Sleep(time.Second)
	l.backUpNow() // Its snapshot remains.
	l.jumpClock()
	later := l.work(l.current)
	l.awaitSync()
	l.kill(l.server)
	dir := filepath.Join(l.stateDir(l.server), "raft")
	store := filepath.Join(dir, "log", "store.db")
	if l.chance("the log is missing") {
		l.must(os.Remove(store))
		l.abandoned = append(l.abandoned, later)
		l.startFromOldDisk(true)
		return
	}
	l.must(os.WriteFile(store, bytes.Repeat([]byte("damaged "), 4096), 0o600))
	if _, err := agent.New(l.t.Context(), l.configOf(l.server)); err == nil || !strings.Contains(err.Error(), "choose Take over") {
		l.t.Fatalf("a start with a damaged log says %v", err)
	}
	l.takeOver()
	l.must(os.Rename(dir, filepath.Join(l.t.TempDir(), "raft")))
	l.current = l.work(later)
	l.boot(l.server)
	l.awaitSync()
	l.handBack()
}

// goBack takes the main server's disk back to an earlier state. It starts and ends like outage.
func (l *ledger) goBack() {
	l.current = l.work(l.current)
	l.awaitSync()
	if l.chance("a restart beforehand") {
		l.restart()
	}
	if l.random.IntN(3) == 0 {
		l.loseLog()
		return
	}
	image, earlier := l.copyStateFolder(), l.current
	l.abandoned = append(l.abandoned, l.workUntilRollback())
	l.restoreStateFolder(l.server, image)
	l.startFromOldDisk(false)
	if l.random.IntN(5) == 0 {
		l.t.Log("the same snapshot is restored again")
		l.kill(l.server)
		l.abandoned, l.current = append(l.abandoned, l.current), earlier
		l.restoreStateFolder(l.server, image)
		l.startFromOldDisk(false)
	}
}

// workUntilRollback returns the writes that the standby or a backup holds when the server stops.
func (l *ledger) workUntilRollback() writeLog {
	l.jumpClock()
	later := l.work(l.current)
	l.awaitSync()
	if l.random.IntN(5) == 0 {
		l.t.Log("a takeover and a hand-back")
		l.kill(l.server)
		l.takeOver()
		later = l.work(later)
		l.boot(l.server)
		l.awaitSync()
		l.handBack()
		l.awaitSync()
	}
	asleep := l.chance("the standby sleeps before the rollback")
	if asleep {
		l.kill(l.mac)
	}
	if l.chance("a restart before the rollback") {
		l.restart()
	}
	if later = l.work(later); asleep || l.chance("a backup before the rollback") {
		time.Sleep(time.Second)
		l.backUpNow()
	}
	if !asleep {
		l.awaitSync()
	}
	l.kill(l.server)
	return later
}

// startFromOldDisk lets the server find out immediately, or only after more work and another restart.
func (l *ledger) startFromOldDisk(withoutLog bool) {
	l.jumpClock()
	if l.mac.running != nil && l.chance("the standby sleeps at the start") {
		l.kill(l.mac)
	}
	away := l.chance("the backups are unreachable at the start")
	if away {
		l.must(os.Rename(l.folder, l.folder+"-away"))
	}
	l.boot(l.server)
	l.use(l.server)
	if withoutLog {
		l.await(condition.LogWasMissing, true)
	}
	for restarts := l.random.IntN(2); ; restarts-- {
		time.Sleep(15 * time.Second)
		if l.use(l.server); l.shows(condition.Superseded) { // Its own successor is only known to the sleeping standby.
			break
		}
		if l.current = l.work(l.current); restarts == 0 {
			break
		}
		l.t.Log("a restart after the rollback")
		l.kill(l.server)
		l.boot(l.server)
	}
	steps := []func(){
		func() {
			if l.mac.running == nil {
				l.boot(l.mac)
			}
		},
		func() {
			if away {
				l.must(os.Rename(l.folder+"-away", l.folder))
			}
		},
	}
	for _, i := range l.random.Perm(len(steps)) {
		steps[i]()
		time.Sleep(70 * time.Second) // Backups are retried every minute.
	}
	l.awaitSync()
	l.use(l.server)
}
