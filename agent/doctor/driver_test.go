package doctor

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"runtime"
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/gpu/sensors"
)

func TestSlowNvidiaSMI(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("optional: macOS has no driver check")
	}
	wait := func(ctx context.Context, d time.Duration) error {
		ctx2, cancel := context.WithTimeout(ctx, d)
		defer cancel()
		<-ctx2.Done()
		return ctx.Err()
	}
	for _, c := range []struct {
		cards, banner time.Duration
		slow          bool
	}{
		{6 * time.Second, 6 * time.Second, false},
		{time.Minute, time.Second, true},
		{time.Second, time.Minute, true},
	} {
		synctest.Test(t, func(t *testing.T) {
			p := &patient{Config: &config.Config{ComfyUIDir: t.TempDir(), Dev: true}, agent: Running, gpuTools: &gpuTools{
				cards: func(ctx context.Context) ([]sensors.GPU, sensors.Tool, error) {
					return []sensors.GPU{{Name: "RTX"}}, sensors.NVIDIA, wait(ctx, c.cards)
				},
				banner: func(ctx context.Context) []byte {
					if wait(ctx, c.banner) != nil {
						return nil
					}
					return []byte("| CUDA Version: 13.0 |")
				},
			}}
			var got status.Finding
			for _, f := range examine(t.Context(), p).findings("gpu", true) {
				if f.Check == "driver" {
					got = f
				}
			}
			passed := got.Level == status.OK && got.What == "CUDA 13.0, 1 GPU"
			slow := got.Level == status.Warn && got.Unchecked && strings.Contains(got.Cure, "nvidia-smi -pm 1")
			if passed == c.slow || slow != c.slow {
				t.Errorf("with delays of %s and %s: %+v", c.cards, c.banner, got)
			}
		})
	}
}

func TestADriverOrPyTorchWithoutFastKernelsIsAWarning(t *testing.T) {
	if runtime.GOOS == "darwin" {
		t.Skip("optional: macOS has no driver check")
	}
	for _, c := range []struct{ driver, torch, code, what string }{
		{"12.8", "12.8", "fast-kernels-off", "the driver supports up to CUDA 12.8"},
		{"12.8", "", "fast-kernels-off", "the driver supports up to CUDA 12.8"},
		{"13.0", "12.8", "fast-kernels-off", "the installed PyTorch is for CUDA 12"},
		{"12.8", "13.0", "driver-unusable", "needs CUDA 13"},
		{"13.0", "13.2", "", "CUDA 13.0, 1 GPU"},
		{"13.0", "", "", "CUDA 13.0, 1 GPU"},
	} {
		dir := t.TempDir()
		torch := filepath.Join(dir, ".venv/lib/python3.13/site-packages/torch")
		version := []byte("cuda: Optional[str] = '" + c.torch + "'\n")
		if err := errors.Join(os.MkdirAll(torch, 0o700), os.WriteFile(filepath.Join(torch, "version.py"), version, 0o600)); err != nil {
			t.Fatal(err)
		}
		p := &patient{Config: &config.Config{ComfyUIDir: dir, Dev: true}, agent: Running, gpuTools: &gpuTools{
			cards: func(context.Context) ([]sensors.GPU, sensors.Tool, error) {
				return []sensors.GPU{{Name: "RTX"}}, sensors.NVIDIA, nil
			},
			banner: func(context.Context) []byte { return []byte("| CUDA Version: " + c.driver + " |") },
		}}
		all := examine(t.Context(), p).findings("gpu", true)
		got := all[slices.IndexFunc(all, func(f status.Finding) bool { return f.Check == "driver" })]
		warns := got.Level == status.Warn && strings.Contains(got.Cure, "driver 580")
		if got.Code != c.code || !strings.Contains(got.What, c.what) || warns != (c.code == "fast-kernels-off") {
			t.Errorf("driver %s with PyTorch for %q: %+v", c.driver, c.torch, got)
		}
	}
}
