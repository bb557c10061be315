package gpus

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestEnvFileReachesComfyUIHooksAndUV(t *testing.T) {
	lines := []string{
		"COMFYUME_TS_AUTHKEY=tskey-secret", "ADMIN_PASSWORD=secret-words", "HF_TOKEN=hf_x", "PROVIDER_TOKEN=a$b",
		"PYTORCH_CUDA_ALLOC_CONF=expandable_segments:True", "UV_TORCH_BACKEND=cu130", "OMP_NUM_THREADS=9",
	}
	for _, line := range lines {
		key, _, _ := strings.Cut(line, "=")
		t.Setenv(key, "") // restores it after the test
	}
	t.Setenv("OMP_NUM_THREADS", "2")
	dir := t.TempDir()
	file, seen := filepath.Join(dir, "environment"), filepath.Join(dir, "seen")
	if err := os.WriteFile(file, []byte(strings.Join(lines, "\n")), 0o600); err != nil {
		t.Fatal(err)
	}
	values, err := config.Load(map[string]string{"env-file": file}, nil)
	if err == nil {
		err = values.ExportEnvFile()
	}
	if err == nil {
		err = life.Hook(t.Context(), `env >"$SEEN"`, "SEEN="+seen)
	}
	if err != nil {
		t.Fatal(err)
	}
	hook, err := os.ReadFile(seen)
	if err != nil {
		t.Fatal(err)
	}
	for name, c := range map[string]struct{ env, has, lacks []string }{
		"ComfyUI": {sandbox.Environment(os.Environ(), []string{"HF_TOKEN"}), []string{lines[2], lines[4], "OMP_NUM_THREADS=2"}, []string{lines[0], lines[1], lines[3]}},
		"a hook":  {strings.Split(string(hook), "\n"), []string{lines[3]}, lines[:3]},
		"uv":      {os.Environ(), []string{lines[5]}, lines[:1]},
	} {
		for _, want := range c.has {
			if !slices.Contains(c.env, want) {
				t.Errorf("%s did not get %s", name, want)
			}
		}
		for _, secret := range c.lacks {
			if slices.Contains(c.env, secret) {
				t.Errorf("%s got %s", name, secret)
			}
		}
	}
}
