//go:build !linux

package sandbox

import (
	"bytes"
	"fmt"
	"io/fs"
	"os/exec"
	"syscall"
)

// checkRead uses a child process, because threads have no IDs of their own on this system.
func (u *User) checkRead(path string) error {
	cmd := exec.Command("/usr/bin/head", "-c", "1", "--", path)
	cmd.Dir, cmd.Env = "/", []string{"LC_ALL=C"}
	cmd.SysProcAttr = attributes(&syscall.Credential{Uid: u.uid, Gid: u.gid, Groups: u.groups})
	out, err := cmd.CombinedOutput()
	switch {
	case err == nil:
		return nil
	case bytes.Contains(out, []byte("Permission denied")):
		return &fs.PathError{Op: "open", Path: path, Err: fs.ErrPermission}
	}
	return fmt.Errorf("could not read %s: %w", path, err)
}
