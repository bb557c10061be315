package sandbox

import (
	"errors"
	"fmt"

	landlock "github.com/landlock-lsm/go-landlock/landlock/syscall"
	"golang.org/x/sys/unix"
)

// Device ioctls, sockets and the network are deliberately left unrestricted: GPU drivers need them.
const (
	readRights   = landlock.AccessFSExecute | landlock.AccessFSReadFile | landlock.AccessFSReadDir
	modifyRights = landlock.AccessFSWriteFile | landlock.AccessFSTruncate
	// folderRights can only be granted on folders.
	folderRights = landlock.AccessFSReadDir | landlock.AccessFSRemoveDir | landlock.AccessFSRemoveFile | landlock.AccessFSMakeDir |
		landlock.AccessFSMakeReg | landlock.AccessFSMakeSock | landlock.AccessFSMakeFifo | landlock.AccessFSMakeSym | landlock.AccessFSRefer
	allRights = readRights | modifyRights | folderRights
)

// CheckLandlock returns why Access cannot be enforced on this machine, or nil if it can.
func CheckLandlock() error {
	version, err := landlock.LandlockGetABIVersion()
	switch {
	case errors.Is(err, unix.EOPNOTSUPP):
		return errors.New("this kernel has Landlock disabled (add landlock to the lsm= boot parameter)")
	case err != nil:
		return errors.New("this kernel or container does not support Landlock")
	case version < 2:
		// The first version forbids moving files between folders, which Triton's cache relies on.
		return errors.New("this kernel's Landlock version is too old (Linux 5.19 or later is required)")
	}
	return nil
}

// restrictThread applies the limits to the calling thread and the processes that it starts.
func (a *Access) restrictThread() (err error) {
	version, err := landlock.LandlockGetABIVersion()
	if err != nil {
		return fmt.Errorf("could not use Landlock: %w", err)
	}
	handled := uint64(allRights)
	if version < 3 {
		handled &^= landlock.AccessFSTruncate
	}
	ruleset, err := landlock.LandlockCreateRuleset(&landlock.RulesetAttr{HandledAccessFS: handled}, 0)
	if err != nil {
		return fmt.Errorf("could not create the Landlock rules: %w", err)
	}
	defer func() { err = errors.Join(err, unix.Close(ruleset)) }()
	for rights, paths := range map[uint64][]string{
		readRights: a.readable(),
		// GPU devices are opened for writing, and CUDA names its threads in /proc/self/task.
		modifyRights: {"/dev", "/proc"},
		allRights:    a.Write,
	} {
		for _, path := range paths {
			if err := addRule(ruleset, path, rights&handled); err != nil {
				return fmt.Errorf("could not add the Landlock rule for %s: %w", path, err)
			}
		}
	}
	if err := landlock.LandlockRestrictSelf(ruleset, 0); err != nil {
		return fmt.Errorf("could not apply the Landlock rules: %w", err)
	}
	return nil
}

// addRule grants rights on a file or tree. A path that cannot be reached stays closed.
func addRule(ruleset int, path string, rights uint64) error {
	fd, err := unix.Open(path, unix.O_PATH|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil
	}
	err = landlock.LandlockAddPathBeneathRule(ruleset, &landlock.PathBeneathAttr{AllowedAccess: rights, ParentFd: fd}, 0)
	if errors.Is(err, unix.EINVAL) { // It is not a folder. Asking first could block on a stalled network volume.
		err = landlock.LandlockAddPathBeneathRule(ruleset, &landlock.PathBeneathAttr{AllowedAccess: rights &^ folderRights, ParentFd: fd}, 0)
	}
	if errors.Is(err, unix.EBADFD) { // Landlock does not restrict the kernel's internal file systems.
		err = nil
	}
	return errors.Join(err, unix.Close(fd))
}
