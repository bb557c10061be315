package upgrade

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/written"
)

const journalFormat = 1

// journal records the most recent upgrade.
type journal struct {
	Format      uint64 `json:"format"`
	From        string `json:"from"` // SHA-256 of the previous binary
	FromVersion string `json:"from_version"`
	To          string `json:"to"`        // SHA-256 of the new binary
	Level       uint32 `json:"level"`     // the data format before the upgrade
	Legacy      bool   `json:"legacy"`    // the previous binary only reads the legacy log format
	ComfyUI     bool   `json:"comfyui"`   // this machine's ComfyUI was responding before the upgrade
	Tailnet     bool   `json:"tailnet"`   // this machine was connected to its network before the upgrade
	Finished    bool   `json:"finished"`  // committed or rolled back: there is nothing to undo
	Committed   bool   `json:"committed"` // the new binary became healthy
}

// workDir is beside the state folder, where the service can't change it.
func (u *upgrader) workDir() string { return u.stateDir + "-upgrade" }

func (u *upgrader) journalPath() string { return filepath.Join(u.workDir(), "journal.json") }

// previous returns a path in the folder with the previous binary, unit and snapshot.
func (u *upgrader) previous(names ...string) string {
	return filepath.Join(append([]string{u.workDir(), "previous"}, names...)...)
}

// loadJournal returns the zero value if there has been no upgrade.
func (u *upgrader) loadJournal() (j journal, err error) {
	info, err := os.Lstat(u.workDir())
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err != nil {
		return j, err
	}
	// A rollback installs the binary in this folder, so nobody else may have written it.
	if owner, ok := info.Sys().(*syscall.Stat_t); !ok || !info.IsDir() || int(owner.Uid) != os.Geteuid() {
		return j, fmt.Errorf("%s is not a folder owned by this user: move it elsewhere", u.workDir())
	}
	raw, err := os.ReadFile(u.journalPath())
	if errors.Is(err, fs.ErrNotExist) {
		return j, nil
	}
	if err == nil {
		if err = json.Unmarshal(raw, &j); err != nil {
			err = errors.New(cluster.MessageOf(written.JSONError(raw, err)))
		}
	}
	if j.Format > journalFormat {
		return j, folder.NewerFormat(u.journalPath(), j.Format, journalFormat)
	}
	if err != nil {
		return j, fmt.Errorf("could not read %s: %w", u.journalPath(), err)
	}
	return j, nil
}

func (u *upgrader) saveJournal() error {
	u.journal.Format = journalFormat
	raw, err := json.MarshalIndent(u.journal, "", "  ")
	if err != nil {
		return err
	}
	return folder.Write(u.journalPath(), append(raw, '\n'))
}

// lockFolder keeps out other upgrades until the lock is closed or this process ends.
func lockFolder(dir string) (io.Closer, error) {
	f, err := os.Open(dir)
	if err != nil {
		return nil, err
	}
	if err := syscall.Flock(int(f.Fd()), syscall.LOCK_EX|syscall.LOCK_NB); err != nil {
		return nil, errors.Join(errors.New("another upgrade is running on this machine"), f.Close())
	}
	return f, nil
}

func syncFolder(dir string) error {
	f, err := os.Open(dir)
	if err != nil {
		return err
	}
	return errors.Join(f.Sync(), f.Close())
}
