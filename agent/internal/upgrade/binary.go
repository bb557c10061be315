package upgrade

import (
	"context"
	"debug/buildinfo"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/systemd"
)

const binaryName = "comfyume-agent"

// CheckPlatform reports why a file is not an agent for this machine, without running it.
func CheckPlatform(path string) error { return checkPlatform(path, runtime.GOOS+"/"+runtime.GOARCH) }

func checkPlatform(path, want string) error {
	info, err := buildinfo.ReadFile(path)
	if errors.Is(err, fs.ErrNotExist) || errors.Is(err, fs.ErrPermission) {
		return err
	}
	if err != nil || !strings.HasSuffix(info.Path, "/agent/"+binaryName) {
		return fmt.Errorf("%s is not a ComfyuME binary, or it is incomplete", path)
	}
	built := map[string]string{}
	for _, s := range info.Settings {
		built[s.Key] = s.Value
	}
	if got := built["GOOS"] + "/" + built["GOARCH"]; got != want {
		return fmt.Errorf("%s was built for %s, but this machine needs %s", path, got, want)
	}
	return nil
}

// CheckSuccessor reports why another binary can't take over the upgrade and install itself.
func CheckSuccessor(ctx context.Context, path string) error {
	if err := CheckPlatform(path); err != nil {
		return err
	}
	err := exec.CommandContext(ctx, path, StepCommand, StepProbe).Run()
	if exit, ok := errors.AsType[*exec.ExitError](err); ok && exit.ExitCode() == 2 {
		return fmt.Errorf("%s is an older release, and downgrades are not supported", path)
	}
	if errors.Is(err, fs.ErrPermission) {
		return fmt.Errorf("%s is not executable: run chmod +x on it", path)
	}
	if err != nil {
		return fmt.Errorf("could not run %s (the file may be incomplete): %w", path, err)
	}
	return nil
}

// versionOf asks a binary for its version, which is only shown to people.
func (u *upgrader) versionOf(ctx context.Context, binary string) string {
	var answer struct{ Version string }
	out, err := exec.CommandContext(ctx, binary, "--json", "version").Output()
	if err != nil || json.Unmarshal(out, &answer) != nil || answer.Version == "" {
		return "the previous version"
	}
	return answer.Version
}

// installOtherPlatform updates the binaries that the gateway serves to other kinds of computer. A
// failure is only a note, because machines on different versions work together.
func (u *upgrader) installOtherPlatform() {
	arch := "amd64"
	if runtime.GOARCH == arch {
		arch = "arm64"
	}
	for _, p := range []struct{ os, arch, users string }{{"linux", arch, arch + " GPU machines"}, {"darwin", "arm64", "Mac standbys"}} {
		name := binaryName + "-" + p.os + "-" + p.arch
		from, to := filepath.Join(filepath.Dir(u.Binary), name), filepath.Join(filepath.Dir(u.unit.Binary), name)
		err := checkPlatform(from, p.os+"/"+p.arch)
		if err == nil {
			_, err = systemd.CopyFile(from, to, 0o755)
		}
		if _, missing := os.Stat(to); err != nil && missing == nil {
			u.notes = append(u.notes, fmt.Sprintf("%s was not updated, so new %s will get the older version (%v)", to, p.users, err))
		}
	}
}

// replaceInstaller updates the copy of the old build that the first installation was run from.
// Otherwise, repeating that command would run the old build. It must not be a hard link, or
// copying a later release to that name would write to the service's binary.
func (u *upgrader) replaceInstaller() {
	path := filepath.Join(filepath.Dir(u.unit.Binary), binaryName+"-linux-"+runtime.GOARCH)
	if info, err := os.Lstat(path); err != nil || !info.Mode().IsRegular() || path == u.unit.Binary {
		return
	}
	if _, err := systemd.CopyFile(u.unit.Binary, path, 0o755); err != nil {
		u.notes = append(u.notes, fmt.Sprintf("%s could not be updated to the new version (%v)", path, err))
	}
}

// linkInto atomically makes path another name of a file in the same folder.
func linkInto(file, path string) error {
	temp := file + ".link"
	if err := errors.Join(os.RemoveAll(temp), os.Link(file, temp)); err != nil {
		_, err := systemd.CopyFile(file, path, 0o755) // Some filesystems have no hard links.
		return err
	}
	if err := os.Rename(temp, path); err != nil {
		return err
	}
	// Renaming does nothing if both names are the same file already.
	return errors.Join(os.RemoveAll(temp), syncFolder(filepath.Dir(path)))
}
