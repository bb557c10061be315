package software

import (
	"context"
	"errors"
	"log/slog"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"testing"
	"testing/synctest"
	"time"

	"golang.org/x/sys/unix"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// squashedShare returns the flags of a machine whose share this goroutine cannot write to.
func squashedShare(t *testing.T) map[string]string {
	dir := t.TempDir()
	share := filepath.Join(dir, "share")
	if os.Geteuid() == 0 { // This thread becomes nobody, as root does on such a share.
		must(t, errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o777)))
		runtime.LockOSThread()
		must(t, unix.Setfsuid(65534))
		t.Cleanup(func() { must(t, unix.Setfsuid(0)) })
	}
	must(t, errors.Join(os.Mkdir(share, 0o755), os.WriteFile(filepath.Join(share, install.Marker), []byte("mark"), 0o644), os.Chmod(share, 0o555)))
	t.Cleanup(func() { must(t, os.Chmod(share, 0o755)) })
	return map[string]string{"roles": "gpu", "share": share, "state-dir": filepath.Join(dir, "state"), "comfyui-dir": dir}
}

func configFrom(t *testing.T, flags map[string]string) *config.Config {
	values, err := config.Load(flags, nil)
	must(t, err)
	cfg, err := values.Config()
	must(t, err)
	cfg.Logger = slog.New(slog.DiscardHandler)
	return &cfg
}

func TestSetupUsesTheLocalDiskUntilTheShareCanHoldModels(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		flags := squashedShare(t)
		cfg := configFrom(t, flags)
		shared, local := cfg.UsualModels(), cfg.LocalModels
		boot := func(when string, want ...string) {
			cfg := configFrom(t, flags)
			ctx, cancel := context.WithTimeout(t.Context(), time.Minute)
			defer cancel()
			_, err := New(cfg, nil).SetUp(ctx)
			if err != nil || !slices.Equal(cfg.ModelDirs, want) || cfg.UsesLocalModels() != slices.Contains(want, local) {
				t.Fatalf("%s: ComfyUI gets %q, want %q (%v)", when, cfg.ModelDirs, want, err)
			}
		}
		boot("at the first boot", local)
		model := filepath.Join(local, "loras", "grain.safetensors")
		must(t, errors.Join(os.Mkdir(filepath.Dir(model), 0o755), os.WriteFile(model, []byte("weights"), 0o644)))
		boot("after a restart", local)
		must(t, os.Chmod(flags["share"], 0o755))
		boot("with a writable share", shared, local)
		must(t, os.Rename(model, filepath.Join(shared, "grain.safetensors")))
		boot("after the model was moved", shared)
	})
}

func TestNamedModelsFolderIsNeverReplaced(t *testing.T) {
	flags := squashedShare(t)
	flags["models-dir"] = filepath.Join(flags["share"], "models")
	if err := New(configFrom(t, flags), nil).chooseModelDirs(); !errors.Is(err, errUnwritableShare) {
		t.Errorf("got %v, want the share to be reported", err)
	}
}
