package consensus

import (
	"errors"
	"os"
	"path/filepath"
	"slices"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// The log keeps working on a full disk, because freeing space takes an election and log entries.
// It has two reserves for that. Blocks allocated beyond the end of the store's file can't be taken
// by another program. The ballast also works where the file system can't allocate ahead. Saves are
// refused before they could touch either.
const (
	ballastStep = 1 << 20 // bytes of ballast released at a time
	// Pauses between attempts to hand over. They grow, because every voter's disk may be full.
	firstHandOverPause = 2 * time.Second
	lastHandOverPause  = 5 * time.Minute
)

// saveClassifier is implemented by a Machine that has commands which can wait for free space.
type saveClassifier interface {
	IsSave(cmd []byte) bool
}

// lowSpace tracks a period with less free space than Config.Reserve. Log.mu guards it.
type lowSpace struct {
	pause        time.Duration // 0 while there is enough space
	nextHandOver time.Time
}

var errSavesPaused = cluster.Errorf(cluster.NoSpace, "The workshop's disk is full, so this change wasn't saved. Your earlier work is safe, and you can still download and delete files. Tell your instructor.")

// admit refuses saves while the leader's disk is full.
func (l *Log) admit(cmds [][]byte) error {
	machine, ok := l.cfg.Machine.(saveClassifier)
	if !ok || !l.Leads() {
		return nil
	}
	free, err := l.cfg.Free(l.cfg.Dir)
	if err == nil && free < l.cfg.Reserve && slices.ContainsFunc(cmds, machine.IsSave) {
		return errSavesPaused
	}
	return nil
}

// manageReserve refills the reserves when there is room, and hands over leadership when the disk
// is full. The lock is held.
func (l *Log) manageReserve(free int64) {
	if free >= l.cfg.Reserve {
		if l.low.pause > 0 {
			l.log.Info("disk space is available again; accepting saves", "free_bytes", free)
		}
		l.low = lowSpace{}
	} else if l.low.pause == 0 {
		l.log.Error("the disk is full: refusing saves while this server leads; files can still be downloaded and deleted", "free_bytes", free)
		l.low.pause = firstHandOverPause
	}
	if now := l.cfg.Now(); l.low.pause > 0 && l.Leads() && !now.Before(l.low.nextHandOver) {
		l.low = lowSpace{pause: min(2*l.low.pause, lastHandOverPause), nextHandOver: now.Add(l.low.pause)}
		l.handOver(2 * time.Second)
	}
	if free < l.cfg.Reserve+2*l.cfg.Ballast {
		return
	}
	if err := errors.Join(fillBallast(l.cfg.Dir, l.cfg.Ballast), l.allocateStore()); err != nil {
		l.log.Warn("could not create the emergency disk space reserve; will retry", "err", err)
	}
}

// allocateStore allocates the store's file, which is sparse, and a quarter of the ballast's size
// beyond its end.
func (l *Log) allocateStore() error {
	e := l.engine.Load()
	info, err := os.Stat(e.store.path)
	if err != nil || info.Size() == e.allocatedAt {
		return err
	}
	f, err := os.OpenFile(e.store.path, os.O_WRONLY, 0)
	if err != nil {
		return err
	}
	e.allocatedAt = info.Size()
	if err = allocateAhead(f, info.Size()+l.cfg.Ballast/4); errors.Is(err, errors.ErrUnsupported) {
		err = nil
	}
	return errors.Join(err, f.Close())
}

// releaseBallast frees a step of the ballast, unless at most keep bytes of it are left. It reports
// whether it freed anything.
func releaseBallast(path string, keep int64) bool {
	info, err := os.Stat(path)
	return err == nil && info.Size() > keep && os.Truncate(path, max(keep, info.Size()-ballastStep)) == nil
}

// ReleaseForStartup frees some of the ballast in a log's folder if the disk has no room for the
// small files that an agent writes when it starts. Repeated starts can't use up the ballast.
func ReleaseForStartup(dir string) {
	const keep = 8 * ballastStep
	if free, err := freeSpace(dir); err == nil && free < ballastStep/4 {
		releaseBallast(filepath.Join(dir, ballastFile), keep)
	}
}
