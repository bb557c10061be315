//go:build linux && real

package systemd_test

import (
	"crypto/tls"
	"errors"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/systemd"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// plainVideoTemplate needs no model, so the stub ComfyUI can run it.
const plainVideoTemplate = `{"nodes": [
	{"id": 1, "type": "EmptyImage", "widgets_values": [64, 64, 8, 2113632]},
	{"id": 2, "type": "CreateVideo", "inputs": [{"name": "images", "link": 1}], "widgets_values": [8]},
	{"id": 3, "type": "SaveVideo", "inputs": [{"name": "video", "link": 2}], "widgets_values": ["first", "auto", "auto"]}
], "links": [[1, 1, 0, 2, 0, "IMAGE"], [2, 2, 0, 3, 0, "VIDEO"]]}`

// playFirstVideo continues on a newly installed server with only a browser, until a video from a rented machine plays.
func playFirstVideo(t *testing.T, n *systemd.Network, template string) {
	t.Helper()
	n.Verda.AddSharedVolume("models", "FIN-02", 200)
	workflow := filepath.Join(t.TempDir(), "first.json")
	if err := os.WriteFile(workflow, []byte(template), 0o600); err != nil {
		t.Fatal(err)
	}
	board := openDashboard(t)
	effort := board.OrderFirstVideo(firstVideo(workflow))
	gpu := bootRentedMachine(t, n, systemd.MachineOptions{})
	board.WaitRehearsalVideo(45 * time.Minute)
	gpu.PowerCut(t)
	if left, violations := n.Verda.Leftovers(), n.Verda.Violations(); len(left)+len(violations) > 0 || len(n.Verda.Instances()) != 1 {
		t.Errorf("%d instances were rented; left at Verda: %q; violations: %q", len(n.Verda.Instances()), left, violations)
	}
	systemd.Report("first_video clicks=%d values=%d files=%d", effort.Clicks, effort.Values, effort.Files)
}

func firstVideo(workflow string) browser.FirstVideo {
	return browser.FirstVideo{Workflow: workflow, VerdaID: verdamock.ClientID, VerdaSecret: verdamock.ClientSecret, Budget: "50", GPUType: "1H100.80S.30V"}
}

func openDashboard(t *testing.T) *browser.Page {
	t.Helper()
	conn, err := tls.Dial("tcp", systemd.Domain+":443", nil)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = conn.Close() }()
	return browser.Open(t, browser.Options{
		URL: systemd.URL + "/admin/", User: "admin", Password: systemd.AdminPassword,
		Browser: browser.NewBrowserFor(t, conn.ConnectionState().PeerCertificates[0], conn.RemoteAddr().String()),
	})
}

// bootRentedMachine does Verda's part. The machine has no GPU, so its ComfyUI uses the CPU.
func bootRentedMachine(t *testing.T, n *systemd.Network, o systemd.MachineOptions) *systemd.Machine {
	t.Helper()
	systemd.Until(t, patience, "Verda starts an instance", func() error {
		if len(n.Verda.Live()) == 0 {
			return errors.New("there is none")
		}
		return nil
	})
	live := n.Verda.Live()
	instance := live[len(live)-1]
	gpu := n.NewGPU(t, instance.Hostname, o)
	gpu.WriteFile(t, "/etc/systemd/system/comfyume.service.d/cpu.conf", "[Service]\nEnvironment=COMFYUME_COMFYUI_ARGS=--cpu\n", 0o644)
	gpu.RunSetupScript(t, instance.Script)
	return gpu
}

func saveScreenshot(board *browser.Page, name string) {
	if dir := os.Getenv("COMFYUME_SCREENSHOTS"); dir != "" {
		board.Screenshot(filepath.Join(dir, name+".png"))
	}
}
