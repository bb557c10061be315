package gpus

import (
	"bytes"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"syscall"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

var errKeyExposed = errors.New("ComfyUI could read the Tailscale key")

// protectKey returns errKeyExposed, with the reason, unless the auth key is out of ComfyUI's reach.
func (f *Fleet) protectKey(users sandbox.Users) error {
	if users.Ours() {
		return fmt.Errorf("%w: it has no user of its own, which requires root", errKeyExposed)
	}
	processes, _ := filepath.Glob("/proc/[0-9]*") // The pattern is valid.
	for _, process := range processes {
		for _, file := range []string{process + "/environ", process + "/cmdline"} {
			text, _ := os.ReadFile(file) // The process may have exited.
			if f.cfg.AuthKey != "" && bytes.Contains(text, []byte(f.cfg.AuthKey)) && users.CheckRead(file) == nil {
				return fmt.Errorf("%w in %s", errKeyExposed, file)
			}
		}
	}
	if f.cfg.Share == "" {
		return nil
	}
	if err := protectShare(f.cfg.Share, users, f.usesLandlock()); err != nil {
		return fmt.Errorf("%w: %w", errKeyExposed, err)
	}
	return nil
}

// protectShare keeps ComfyUI from replacing the folders whose files the next agent runs or copies as
// root. Container platforms often make a volume writable by everyone.
func protectShare(share string, users sandbox.Users, landlock bool) error {
	if info, err := os.Stat(share); err == nil && !landlock && users.MayWrite(share) && info.Mode()&fs.ModeSticky == 0 {
		if os.Chmod(share, info.Mode()|fs.ModeSticky) != nil {
			return fmt.Errorf("any user can replace the folders in %s", share)
		}
	}
	for _, name := range []string{"software", "pack-downloads"} {
		dir := filepath.Join(share, name)
		_ = os.Mkdir(dir, 0o755) // It exists already, or the volume is read-only.
		var stat syscall.Stat_t
		if syscall.Lstat(dir, &stat) != nil {
			continue
		}
		// Under Landlock ComfyUI can't write here, but one on an earlier machine may have left a link.
		if stat.Mode&syscall.S_IFMT != syscall.S_IFDIR || !landlock && (int(stat.Uid) != os.Geteuid() || users.MayWrite(dir)) {
			return fmt.Errorf("%s must be a folder that only root can change", dir)
		}
	}
	return nil
}
