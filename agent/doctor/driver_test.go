package doctor

import (
	"context"
	"runtime"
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
