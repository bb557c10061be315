//go:build e2e

package e2e_test

import (
	"regexp"
	"testing"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gpu/comfyui"
)

func TestMachinePreloadsTheDefaultTemplateBeforeComfyUIIsInstalled(t *testing.T) {
	t.Parallel()
	if total, available := comfyui.MachineMemory(); available < total/2+1<<30 {
		t.Skip("optional: preloading needs Linux and spare memory")
	}
	model := weightstest.Upscaler(0x10)
	s := shopWith(t, map[string]string{"upscale.json": upscaling(newOrigin(t, model).link)})
	share := write(t, t.TempDir(), map[string]string{
		".comfyume-share": "", "models/upscale_models/tint.safetensors": string(model), "models/upscale_models/other.safetensors": string(model),
	})
	gpu := s.starter(t, "verda", "--comfyui-version=1.0.0", "--comfyui-source=file://"+t.TempDir(), "--share", share) // The source has no release.
	logged := regexp.MustCompile(`preloaded models.* files=1 `)
	e2e.Until(t, installLimit(), "the template's model is preloaded", func() bool { return logged.MatchString(gpu.Output()) })
}
