// Package install puts ComfyUI and environments of custom nodes onto this machine, with git and uv. It
// promises that a folder is whole or counts as not there, whenever the machine is killed; that what one
// machine made is unpacked from the share by the next; and that builds and install.py scripts run only
// after approval, confined and offline. It does not start ComfyUI.
package install

import (
	"cmp"
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/operations"
)

// Tested is the newest release of ComfyUI that this agent was tested with.
const Tested = "0.50.0"

// testedPython is the Python that ComfyUI's makers advise. deploy/check reads it, and Tested, from this file.
const testedPython = "3.13"

// ErrReloadsModels marks a release that works but, unlike Tested, doesn't keep its models between jobs.
var ErrReloadsModels = errors.New("models are reloaded")

// LegacyDefault is the ComfyUI that workshops installed before versions were pinned. They keep it.
const LegacyDefault = "0.29.0"

// Installer works in one folder. It is safe for concurrent use and does one thing at a time.
type Installer struct {
	Dir    string // everybody may read it. Required
	Source string // ComfyUI's repository. Required
	Python string // "" = one that uv fetches, else the system's
	Index  string // of Python packages; "" = PyPI
	Share  string // "" = none
	// Torch names the GPU and its driver; with it uv chooses PyTorch's build by them. "" = the index's own.
	Torch string
	// User is the OS user that was named for ComfyUI; see sandbox.FindUsers. Builds and install.py
	// run as that user unless it is root.
	User string
	// Hidden are folders with users' data, which Landlock hides from builds and install.py.
	Hidden []string
	// Logger receives warnings about archives that cannot be used and builds that fail. Nil discards them.
	Logger *slog.Logger

	mu sync.Mutex
}

// Tell hears of each phase as it begins.
type Tell func(operations.Phase)

// whole is the file that a finished folder has. It lists the libraries in it.
const whole = "comfyume-installed.txt"

// Whole reports whether a folder is finished.
func Whole(dir string) bool { return exists(filepath.Join(dir, whole)) }

// PythonOf is the interpreter of a finished folder.
func PythonOf(dir string) string { return filepath.Join(dir, ".venv", "bin", "python") }

// Folder is where a version is, or will be.
func (in *Installer) Folder(version string) string { return filepath.Join(in.Dir, "comfyui-"+version) }

// ComfyUI installs a release unless it is there, and returns its folder. An error may be a *Failure.
func (in *Installer) ComfyUI(ctx context.Context, version string, tell Tell) (string, error) {
	installed, err := in.Release(ctx, operations.Pinned{Version: version}, tell)
	return installed.Dir, err
}

// venv prefers testedPython, which comes from GitHub.
func (in *Installer) venv(ctx context.Context, dir string) error {
	_, err := in.uv(ctx, dir, "venv", "--no-project", "--python", cmp.Or(in.Python, testedPython), ".venv")
	if err != nil && in.Python == "" {
		_, err = in.uv(ctx, dir, "venv", "--no-project", "--clear", "--no-python-downloads", "--python", ">=3.10", ".venv")
	}
	if failure, ok := errors.AsType[*Failure](err); ok && ctx.Err() == nil {
		missing := "Python " + testedPython + " couldn't be downloaded, and this machine has no Python 3.10 or later. " + cure.InstallTool.Say("python3")
		if in.Python != "" {
			missing = "The Python in --comfyui-python (" + in.Python + ") is missing or can't be used."
		}
		failure.Lines = Last(failure.Error() + "\n" + missing)
	}
	return err
}

// make finishes a folder: from the share, else by build. A venv cannot be moved, so it is made in its place
// and marked last. Downloads are in uv's cache, which makes beginning again cheap.
func (in *Installer) make(ctx context.Context, dir string, tell Tell, build func() (libraries []string, err error)) error {
	if Whole(dir) {
		return nil
	}
	in.mu.Lock()
	defer in.mu.Unlock()
	if Whole(dir) {
		return nil
	}
	list, err := in.unpack(ctx, dir, tell)
	if err != nil {
		if in.Logger != nil && ctx.Err() == nil && !errors.Is(err, errNoArchive) {
			in.Logger.Warn("could not use the archive on the shared volume; installing from scratch", "err", err)
		}
		if err = cmp.Or(ctx.Err(), empty(dir)); err == nil {
			list, err = build()
		}
	}
	if err != nil {
		return err
	}
	flush(dir)
	return os.WriteFile(filepath.Join(dir, whole), []byte(strings.Join(list, "\n")+"\n"), 0o644)
}

func empty(dir string) error {
	return errors.Join(os.RemoveAll(dir), os.MkdirAll(dir, 0o755), os.Chmod(dir, 0o755), os.Chmod(filepath.Dir(dir), 0o755))
}

// keptFor is how long a folder stays after it was last in use: rolling back to it takes no time.
const keptFor = 14 * 24 * time.Hour

// Tidy notes that some folders are in use, and removes those that have not been for two weeks.
func (in *Installer) Tidy(used ...string) {
	if !in.mu.TryLock() {
		return
	}
	defer in.mu.Unlock()
	entries, _ := os.ReadDir(in.Dir) // none yet
	for _, e := range entries {
		dir := filepath.Join(in.Dir, e.Name())
		switch info, err := e.Info(); {
		case slices.Contains(used, dir):
			_ = os.Chtimes(dir, time.Time{}, time.Now())
		case err == nil && time.Since(info.ModTime()) > keptFor:
			_ = os.Remove(filepath.Join(dir, whole)) // first: this may be cut short
			_ = os.RemoveAll(dir)
		}
	}
}
