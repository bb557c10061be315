//go:build linux && real

package systemd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/systemd"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// The startup script that Verda receives for a rental check runs unchanged on a blank machine, which
// then passes its GPU check on the CPU, runs a test job and renders the default template.
func TestRealSystemdRentedMachineRunsItsStartupScript(t *testing.T) {
	systemd.Run(t, systemd.Options{RealComfyUI: true}, func(n *systemd.Network) {
		n.Verda.AddSharedVolume("models", "FIN-02", 200)
		server := n.NewServer(t)
		server.Run(t, fmt.Sprintf("printf 'COMFYUME_VERDA_CLIENT_%%s\\n' ID=%s SECRET=%s >>%s", verdamock.ClientID, verdamock.ClientSecret, systemd.SecretsFile))
		server.WriteFile(t, "/srv/templates/first.json", videoTemplate(n.Publish(t, "tint.safetensors", weightstest.Upscaler(0x10))), 0o644)
		server.Run(t, "systemctl start comfyume")
		systemd.Until(t, patience, "the server is ready", systemd.Ready)
		t.Log(server.Run(t, "comfyume-agent rent on --budget='20 EUR' --max=1 --types=1H100.80S.30V --volume=models "+onCPU))
		server.Run(t, "systemd-run --unit=rent-check comfyume-agent rent check --render")

		var instance verdamock.Instance
		systemd.Until(t, patience, "Verda starts an instance", func() error {
			live := n.Verda.Live()
			if len(live) == 0 {
				return errors.New(server.Try("journalctl --output=cat --unit=rent-check").Output)
			}
			instance = live[0]
			return nil
		})
		// Like cloud-init, systemd gives the script no terminal, login shell or home folder.
		gpu := n.NewGPU(t, instance.Hostname, systemd.MachineOptions{Blank: true})
		gpu.WriteFile(t, "/root/startup-script", instance.Script, 0o700)
		gpu.Run(t, "systemd-run --wait --pipe --service-type=oneshot /root/startup-script")
		server.Run(t, "systemctl kill --signal=KILL rent-check") // the check continues without its command

		var report status.RentCheck
		systemd.Until(t, 45*time.Minute, "the check has ended", func() error {
			if len(n.Verda.Live()) == 0 {
				gpu.PowerCut(t)
			}
			result := server.Try("sleep 3; comfyume-agent rent check --last --json") // each call costs CPU time
			if err := json.Unmarshal([]byte(result.Stdout), &report); err != nil || report.Result == status.CheckRunning {
				return errors.New(result.Output)
			}
			return nil
		})
		t.Log(server.Run(t, "comfyume-agent rent check --last"))
		var times []string
		for _, step := range report.Steps {
			times = append(times, fmt.Sprintf("%s_seconds=%d", step.Step, step.Millis/1000))
			if step.Result != operations.Passed {
				t.Errorf("the step %q ended as %q, want passed", step.Title, step.Result)
			}
		}
		if report.Result != status.CheckPassed || report.Template != "first" {
			t.Errorf("the check ended as %q and rendered %q", report.Result, report.Template)
		}
		if left, violations := n.Verda.Leftovers(), n.Verda.Violations(); len(left)+len(violations) > 0 || len(n.Verda.Instances()) != 1 {
			t.Errorf("%d instances were rented; left at Verda: %q; violations: %q", len(n.Verda.Instances()), left, violations)
		}
		systemd.Report("rented_machine script_bytes=%d %s", len(instance.Script), strings.Join(times, " "))
	})
}
