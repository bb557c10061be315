//go:build linux && real

package systemd_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

func TestSystemdStatusAndShutdownDuringAStall(t *testing.T) {
	systemd.Run(t, systemd.Options{}, func(n *systemd.Network) {
		server := n.StartServer(t)
		// Without Landlock, the machine's report depends on the models folder's permissions.
		gpu := n.AddGPU(t, server, "gpu1", "--set comfyui-landlock=false")
		client := server.Participant(t, "user001")

		gpu.Run(t, "systemctl kill --signal=STOP test-share")
		t.Cleanup(func() { gpu.Run(t, "systemctl kill --signal=CONT test-share") })
		var job struct {
			ID string `json:"prompt_id"`
		}
		client.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(1, 32, "stall")}, &job)
		for _, m := range []*systemd.Machine{gpu, server} {
			systemd.Until(t, 2*time.Minute, "status on "+m.Name+" names the stall", func() error {
				out := m.Try("comfyume-agent status").Output
				if !strings.Contains(out, "shared volume is not responding") || strings.Contains(out, "Start ComfyUI") {
					return fmt.Errorf("it says %s", out)
				}
				return nil
			})
		}

		began := time.Now()
		gpu.Run(t, "systemctl stop comfyume")
		systemd.Report("stop_during_stall seconds=%.0f", time.Since(began).Seconds())
		if result := gpu.Run(t, "systemctl show --value --property=Result comfyume"); result != "success" {
			t.Errorf("the service stopped with the result %q", result)
		}

		gpu.Run(t, "systemctl start --no-block comfyume; systemctl kill --signal=CONT test-share")
		var history map[string]e2e.Entry
		systemd.Until(t, 5*time.Minute, "the job has run", func() error {
			if client.JSON(t, "GET", "/history/"+job.ID, nil, &history); !history[job.ID].Status.Completed {
				return fmt.Errorf("its history is %v", history)
			}
			return nil
		})
	})
}
