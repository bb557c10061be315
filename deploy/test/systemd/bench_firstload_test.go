//go:build linux && real

package systemd_test

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/released"
	"github.com/ahelme/comfyume/deploy/test/internal/throttled"
	"github.com/ahelme/comfyume/deploy/test/systemd"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// slowGit makes installing the stub take about as long as unpacking and starting a real ComfyUI.
const slowGit = `#!/bin/sh
case " $* " in *" fetch "*) sleep 100 ;; esac
exec /usr/bin/git "$@"
`

// TestBenchFirstLoad measures the time from a new machine's setup script to the end of a job that was
// waiting for it, on a volume where reading the job's model takes as long as the installation.
func TestBenchFirstLoad(t *testing.T) {
	const modelSize = 192 << 20
	if os.Getenv("COMFYUME_BENCH") != "1" {
		t.Skip("optional: a measurement that needs root and COMFYUME_BENCH=1")
	}
	old := releasedBinary(t, released.Fourth)
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		server := n.StartServer(t)
		client := server.Participant(t, "user001")
		volume := filepath.Join(t.TempDir(), "volume")
		throttle := throttled.Mount(t, volume)
		model := filepath.Join(volume, systemd.StubModel)
		files := []string{model}
		throttled.WriteModel(t, model, modelSize)
		for i := range 3 { // of other templates
			files = append(files, filepath.Join(filepath.Dir(model), fmt.Sprint("image", i, ".safetensors")))
			throttled.WriteModel(t, files[i+1], modelSize/3)
		}

		boot := func(name, agent, prefix string) (seconds float64) {
			t.Run(name, func(t *testing.T) {
				gpu := n.NewGPU(t, name, systemd.MachineOptions{Export: volume})
				gpu.WriteFile(t, "/usr/local/bin/git", slowGit, 0o755)
				gpu.Run(t, "rm -rf /usr/bin/bindfs /srv/export/software") // FUSE would drop the cache, and an archive skips git
				// The script keeps an agent that has the checksum which it expects.
				gpu.CopyIn(t, agent, "/usr/local/bin/comfyume-agent")
				script := strings.ReplaceAll(server.Invite(t, "--nfs", systemd.NFSAddress, onCPU, "--set comfyui-version="+install.Tested), agentSum(t, server), agentSum(t, gpu))
				throttled.Evict(t, files...)
				began := time.Now()
				gpu.RunSetupScript(t, script)
				if entry := awaitJob(t, client, submit(t, client, e2e.Inverted(1, imageSize, prefix))); entry.Status.Str != "success" {
					t.Fatalf("the job ended as %+v", entry.Status)
				}
				seconds = time.Since(began).Seconds()
				t.Log(seconds)
				server.Run(t, "comfyume-agent node drain "+gpu.NodeName())
			})
			if seconds == 0 {
				t.FailNow()
			}
			return seconds
		}
		installing := boot("no-model", e2e.Binary(t), "plain")
		throttle(int(modelSize / installing))
		after, before := boot("after", e2e.Binary(t), filepath.Base(model)), boot("before", old, filepath.Base(model))

		throttled.Evict(t, model)
		began := time.Now()
		if _, err := os.ReadFile(model); err != nil {
			t.Fatal(err)
		}
		reading := time.Since(began).Seconds()
		longer := max(installing, reading)
		systemd.Report("first_load install_s=%.0f read_s=%.0f before_s=%.0f after_s=%.0f before_ratio=%.2f after_ratio=%.2f goal_ratio=1.2",
			installing, reading, before, after, before/longer, after/longer)
		if reading < 0.8*installing {
			t.Error("the volume was not throttled")
		}
	})
}

func agentSum(t *testing.T, m *systemd.Machine) string {
	t.Helper()
	return strings.Fields(m.Run(t, "sha256sum /usr/local/bin/comfyume-agent"))[0]
}
