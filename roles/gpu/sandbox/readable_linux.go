package sandbox

import (
	"errors"
	"fmt"
	"os"
	"runtime"

	"golang.org/x/sys/unix"
)

// checkRead gives one thread the user's file system IDs. That suspends root's file capabilities for
// the thread, and does not let the user signal or trace the agent.
func (u *User) checkRead(path string) error {
	ownGroups, err := unix.Getgroups()
	if err != nil {
		return err
	}
	groups := make([]int, len(u.groups))
	for i, id := range u.groups {
		groups[i] = int(id)
	}
	dumpable, err := unix.PrctlRetInt(unix.PR_GET_DUMPABLE, 0, 0, 0, 0)
	if err != nil {
		return err
	}
	result := make(chan error, 1)
	go func() {
		runtime.LockOSThread()
		err := setFileIDs(int(u.uid), int(u.gid), groups)
		if err == nil {
			err = readFirstByte(path)
		}
		// A thread that cannot be restored stays locked, and ends with this goroutine.
		if setFileIDs(os.Geteuid(), os.Getegid(), ownGroups) == nil {
			runtime.UnlockOSThread()
		}
		if dumpable == 0 { // Changing IDs resets the flag to fs.suid_dumpable, which would undo Conceal.
			err = errors.Join(err, unix.Prctl(unix.PR_SET_DUMPABLE, 0, 0, 0, 0))
		}
		result <- err
	}()
	return <-result
}

// setFileIDs changes the calling thread only. Its error never matches fs.ErrPermission, which would
// blame the file.
func setFileIDs(uid, gid int, groups []int) error {
	if err := errors.Join(unix.Setgroups(groups), unix.Setfsgid(gid), unix.Setfsuid(uid)); err != nil {
		return fmt.Errorf("could not switch to user %d: %s", uid, err.Error())
	}
	return nil
}
