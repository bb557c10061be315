package workspace

import (
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"golang.org/x/sys/unix"
)

// withoutFileOwnerCapability runs f without CAP_FOWNER, as the systemd unit runs the agent.
func withoutFileOwnerCapability(f func() error) error {
	result := make(chan error)
	go func() {
		runtime.LockOSThread() // The thread is never unlocked, so it ends with the goroutine.
		header := unix.CapUserHeader{Version: unix.LINUX_CAPABILITY_VERSION_3}
		var sets [2]unix.CapUserData
		err := unix.Capget(&header, &sets[0])
		if err == nil {
			sets[0].Effective &^= 1 << unix.CAP_FOWNER
			err = unix.Capset(&header, &sets[0])
		}
		if err == nil {
			err = f()
		}
		result <- err
	}()
	return <-result
}

func TestRemoveTreeDeletesFoldersOfAnyMode(t *testing.T) {
	comfyUI := agentOwner()
	if comfyUI.uid == 0 {
		comfyUI = owner{60706, 60706}
	}
	for _, mode := range []fs.FileMode{fs.ModeSticky | 0o777, 0o500, 0} {
		dir := filepath.Join(t.TempDir(), "job")
		inner := filepath.Join(dir, "inner")
		file := filepath.Join(inner, "frame.png")
		if err := errors.Join(os.MkdirAll(inner, 0o700), os.WriteFile(file, nil, 0o600)); err != nil {
			t.Fatal(err)
		}
		for _, name := range []string{file, inner, dir} {
			if err := errors.Join(os.Chown(name, comfyUI.uid, comfyUI.gid), os.Chmod(name, mode)); err != nil {
				t.Fatal(err)
			}
		}
		if err := withoutFileOwnerCapability(func() error { return removeTree(dir) }); err != nil {
			t.Errorf("mode %v: %v", mode, err)
		}
		if _, err := os.Lstat(dir); !errors.Is(err, fs.ErrNotExist) {
			t.Errorf("mode %v: the folder is still there: %v", mode, err)
		}
	}
}
