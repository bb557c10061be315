package agent_test

import (
	"encoding/json"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	raftboltdb "github.com/hashicorp/raft-boltdb/v2"

	"github.com/ahelme/comfyume/agent/backups"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/tailnet/tailnettest"
)

func (l *ledger) manifests() []string {
	paths, err := filepath.Glob(filepath.Join(l.folder, "manifests", "*.json"))
	l.must(err)
	return paths
}

// removeFields rewrites a JSON file without some fields, and keeps its modification time.
func (l *ledger) removeFields(path string, names ...string) {
	info, err := os.Stat(path)
	l.must(err)
	raw, err := os.ReadFile(path)
	l.must(err)
	var fields map[string]json.RawMessage
	l.decode(raw, &fields)
	for _, name := range names {
		delete(fields, name)
	}
	l.must(os.WriteFile(path, []byte(l.encode(fields)), 0o600))
	l.must(os.Chtimes(path, time.Time{}, info.ModTime()))
}

// stopAsOldRelease stops the server, and removes what 0.7 doesn't record from its disk and the visible backups.
func (l *ledger) stopAsOldRelease() {
	l.kill(l.server)
	l.removeFields(filepath.Join(l.stateDir(l.server), "raft", "identity.json"), "runs")
	for _, path := range l.manifests() {
		l.removeFields(path, "term", "terms", "follows")
	}
}

// raiseTerm gives the next run a higher term than any that 0.7, which only adds one, could reach.
func (l *ledger) raiseTerm() {
	store, err := raftboltdb.NewBoltStore(filepath.Join(l.stateDir(l.server), "raft", "log", "store.db"))
	l.must(err)
	term, err := store.GetUint64([]byte("CurrentTerm"))
	l.must(err)
	l.must(store.SetUint64([]byte("CurrentTerm"), term+1<<24))
	l.must(store.Close())
}

// workAndBackUp adds one to three rounds of writes, so that either history can have the longer log.
func (l *ledger) workAndBackUp(h writeLog) writeLog {
	for range 1 + l.random.IntN(3) {
		h = l.work(h)
	}
	time.Sleep(time.Second)
	l.backUpNow()
	return h
}

func (l *ledger) startServer() {
	l.boot(l.server)
	l.use(l.server)
}

func (l *ledger) saveStateFolder(s *pairedServer) (image string) {
	image = filepath.Join(l.t.TempDir(), "image")
	l.must(os.CopyFS(image, os.DirFS(l.stateDir(s))))
	return image
}

// replaceWithoutStandby restores the default backup, which must name the other history.
func (l *ledger) replaceWithoutStandby() {
	l.fabric.Remove(l.server.id)
	l.server.id += "-new"
	if warning := l.restoreAs(l.server); !strings.Contains(warning, "Recover missing work") {
		l.t.Errorf("the restore says %q", warning)
	}
	l.use(l.server)
}

func (l *ledger) wakeStandby() {
	time.Sleep(15 * time.Second)
	l.boot(l.mac)
	l.awaitSync()
	l.use(l.server)
}

// useOldRelease upgrades from 0.7, goes back as upgrade.md describes, and then goes forward in one of three ways.
func (l *ledger) useOldRelease() {
	l.current = l.workAndBackUp(l.current)
	l.awaitSync()
	l.kill(l.mac)
	l.stopAsOldRelease()
	previous, before := l.saveStateFolder(l.server), l.manifests()

	l.raiseTerm()
	l.jumpClock()
	l.startServer()
	upgraded := l.workAndBackUp(l.current)
	l.kill(l.server)
	upgradedDisk := l.saveStateFolder(l.server)

	hidden := slices.DeleteFunc(l.manifests(), func(path string) bool { return slices.Contains(before, path) })
	for _, path := range hidden { // 0.7 doesn't compare the backups with its log.
		l.must(os.Rename(path, path+".hidden"))
	}
	l.restoreStateFolder(l.server, previous)
	l.jumpClock()
	l.startServer()
	l.current = l.workAndBackUp(l.current)
	l.stopAsOldRelease()
	for _, path := range hidden {
		l.must(os.Rename(path+".hidden", path))
	}

	switch l.random.IntN(3) {
	case 0:
		l.t.Log("the server is upgraded again")
		l.startServer()
	case 1:
		l.t.Log("the server is replaced")
		l.replaceWithoutStandby()
	default:
		l.t.Log("the upgraded data is put back")
		l.restoreStateFolder(l.server, upgradedDisk)
		l.current, upgraded = upgraded, l.current
		l.startServer()
	}
	l.abandoned, l.mayBeUncertain = append(l.abandoned, upgraded), true
	l.wakeStandby()
}

// runStaleCopy starts a snapshot of the server on another network for half a minute, with the same backups.
func (l *ledger) runStaleCopy() {
	l.current = l.workAndBackUp(l.current)
	l.awaitSync()
	l.kill(l.mac)
	image, earlier := l.copyStateFolder(), l.current
	l.current = l.workAndBackUp(l.current)

	original, network := l.server, l.fabric
	l.server, l.fabric, l.base.StateDir = &pairedServer{name: original.name, id: original.id}, tailnettest.New(), l.base.StateDir+"-copy"
	l.jumpClock()
	l.restoreStateFolder(l.server, image)
	l.startServer()
	time.Sleep(30 * time.Second)
	l.use(l.server)
	l.abandoned = append(l.abandoned, l.workAndBackUp(earlier))
	l.kill(l.server)
	l.must(os.RemoveAll(l.base.StateDir))
	l.server, l.fabric, l.base.StateDir = original, network, strings.TrimSuffix(l.base.StateDir, "-copy")
	l.use(l.server)

	var list backups.BackupList
	var verified backups.BackupCheck
	l.get(l.site+"/api/backup", "token", &list)
	if l.decode(l.admin("backup/verify", object{}), &verified); verified.Backup.Name == list.Backups[0].Name {
		l.t.Errorf("the server verified the copy's backup, %s", verified.Backup.Name)
	}
	l.await(condition.OtherCopy, true)
	if l.chance("the server is idle") {
		time.Sleep(l.base.BackupEvery + time.Minute)
	} else {
		l.current = l.workAndBackUp(l.current)
	}
	if l.chance("the server is lost") {
		l.kill(l.server)
		l.replaceWithoutStandby()
	} else {
		time.Sleep(time.Second) // Raft names snapshots by the millisecond.
		l.admin("takeover/continue", object{})
		l.use(l.server)
	}
	l.wakeStandby()
}

// loseStandbyAfterBackup stops the standby as soon as it has taken over and made a backup.
func (l *ledger) loseStandbyAfterBackup() {
	l.current = l.work(l.current)
	l.awaitSync()
	l.kill(l.server)
	l.beginTakeover()
	l.current = l.work(l.current)
	l.backUpNow()
	l.kill(l.mac)
	l.startServer()
	l.await(condition.Superseded, true)
	l.boot(l.mac)
	l.awaitSync()
	l.handBack()
}
