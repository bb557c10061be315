package invite

import (
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

func TestContainerCommandFitsVastsLimit(t *testing.T) {
	digests := map[string]string{"x86_64": weightstest.Sum([]byte("x")), "aarch64": weightstest.Sum([]byte("a"))}
	s := script{NFS: "nfs.fin-03.datacrunch.io:/models-1a2b3c4d", Key: "tskey-auth-" + weightstest.Sum(nil), offer: offer{"https://comfy.example.net", digests}}
	if err := s.set(map[string]string{"comfyui-version": "0.29.0", "gpu-price": "0.70 USD", "idle-hook": "runpodctl remove pod $RUNPOD_POD_ID # stop paying"}); err != nil {
		t.Fatal(err)
	}
	text, err := s.text()
	if err != nil {
		t.Fatal(err)
	}
	command, err := containerCommand(text)
	if t.Logf("%d characters", len(command)); err != nil || len(command) > 4048 {
		t.Fatalf("too long, or %v", err)
	}
	// Unpack it to a temporary file, and check its syntax instead of running it.
	file := filepath.Join(t.TempDir(), "script")
	command = strings.NewReplacer("exec bash /root/first-boot", "exec bash -n "+file, "/root/first-boot", file).Replace(command)
	if out, err := exec.Command("sh", "-c", command).CombinedOutput(); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	unpacked, err := os.ReadFile(file)
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(text) {
		if !strings.HasPrefix(strings.TrimSpace(line), "# ") && !strings.Contains(string(unpacked), line) {
			t.Errorf("missing line: %s", line)
		}
	}
}
