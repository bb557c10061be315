package software

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/roles/gpu/sensors"
)

// NoGPU notes that the machine cannot begin.
func (k *Keeper) NoGPU(err error) {
	k.tell(operations.SetUp)(operations.Driver)
	k.failed(operations.SetUp, err)
}

// SetUp returns ComfyUI when it can be started. Its only error is that of ctx. It may change the
// configuration's ModelDirs, so whatever runs alongside it must read PossibleModelDirs instead.
func (k *Keeper) SetUp(ctx context.Context) (install.Base, error) {
	k.locked(func() { delete(k.report.Tasks, operations.SetUp) })
	Sweep(k.cfg.Rooms(), Passing)
	for !k.prepared() {
		if !Rest(ctx, time.Second) {
			return install.Base{}, ctx.Err()
		}
	}
	if !k.cfg.Installs() { // The owner's ComfyUI may have node packs.
		k.insist(ctx, operations.SetUp, func(tell install.Tell) error { return k.awaitPackDependencies(ctx, tell) })
	}
	base := install.Base{Dir: k.cfg.ComfyUIDir, Python: cmp.Or(k.cfg.ComfyUIPython, comfyui.FindPython(k.cfg.ComfyUIDir))}
	k.insist(ctx, operations.SetUp, func(tell install.Tell) (err error) {
		if err = k.chooseModelDirs(); err != nil || !k.cfg.Installs() {
			return err
		}
		if !k.cfg.OnCPU() {
			if k.in.Torch = sensors.Driver(ctx); k.in.Torch == "" && runtime.GOOS == "linux" {
				return errors.New("cannot choose a PyTorch build because the GPU driver is not responding")
			}
		}
		installed, err := k.installFirst(ctx, tell)
		if err == nil {
			base = baseOf(installed)
			k.locked(func() { k.report.Version, k.installed = installed.Version, installed })
		}
		return err
	})
	return base, ctx.Err()
}

// Journal is the file of the state folder in which an invitation's script says how far it is with what the
// agent may not do: system packages and the mount. Its own lines begin with "== ".
const Journal = "prepare.log"

// prepared reports whether that script, if there is one, is done, and the share is there.
func (k *Keeper) prepared() bool {
	tell := k.tell(operations.SetUp)
	if raw, err := os.ReadFile(filepath.Join(k.cfg.StateDir, Journal)); err == nil && !bytes.HasSuffix(raw, []byte("== done\n")) {
		text, failed := strings.CutSuffix(string(raw), "== failed\n")
		if _, rest, mounted := strings.Cut(text, "== packages\n"); mounted {
			k.locked(func() {
				if k.report.Tasks[operations.SetUp].Phase == operations.Share { // tell would keep its failure
					delete(k.report.Tasks, operations.SetUp)
				}
			})
			tell(operations.Packages)
			text = rest
		} else if _, rest, mounts := strings.Cut(text, "== share\n"); mounts {
			tell(operations.Share)
			text = rest
		} else {
			tell(operations.Packages)
		}
		if failed {
			k.failed(operations.SetUp, errors.New(text))
		}
		return false
	}
	if k.cfg.Share == "" {
		return true
	}
	tell(operations.Share)
	mark, err := install.Mark(k.cfg.Share)
	if err != nil {
		k.failed(operations.SetUp, err)
	}
	size, _ := folder.Space(k.cfg.Share)
	k.locked(func() { k.report.Share, k.report.VolumeSize, k.report.Saving = mark, size, k.cfg.Installs() })
	return err == nil
}
