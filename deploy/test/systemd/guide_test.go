//go:build linux && real

package systemd_test

import (
	"crypto/tls"
	"errors"
	"net/http"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

// guideCommand is a command of a manual page.
type guideCommand struct{ section, text string }

// readGuide returns the lines of a page's indented and fenced code blocks, with continuations joined.
func readGuide(t *testing.T, page string) (commands []guideCommand) {
	t.Helper()
	raw, err := os.ReadFile("../../guide/" + page)
	if err != nil {
		t.Fatal(err)
	}
	section, fenced := "", false
	for line := range strings.Lines(strings.ReplaceAll(string(raw), "\\\n", "")) {
		switch {
		case strings.HasPrefix(line, "```"):
			fenced = !fenced
		case fenced || strings.HasPrefix(line, "    "):
			commands = append(commands, guideCommand{section, strings.TrimSpace(line)})
		case strings.HasPrefix(line, "## "):
			section = strings.TrimSpace(line[3:])
		}
	}
	return commands
}

// videoTemplate enlarges eight frames with a model from the link, and saves them as a video.
func videoTemplate(link string) string {
	return `{"nodes": [
		{"id": 1, "type": "EmptyImage", "widgets_values": [64, 64, 8, 2113632]},
		{"id": 2, "type": "UpscaleModelLoader", "widgets_values": ["tint.safetensors"],
			"properties": {"models": [{"name": "tint.safetensors", "directory": "upscale_models", "url": "` + link + `"}]}},
		{"id": 3, "type": "ImageUpscaleWithModel", "inputs": [{"name": "upscale_model", "link": 2}, {"name": "image", "link": 1}]},
		{"id": 4, "type": "CreateVideo", "inputs": [{"name": "images", "link": 3}], "widgets_values": [8]},
		{"id": 5, "type": "SaveVideo", "inputs": [{"name": "video", "link": 4}], "widgets_values": ["first", "auto", "auto"]}
	], "links": [[1, 1, 0, 3, 1, "IMAGE"], [2, 2, 0, 3, 0, "UPSCALE_MODEL"], [3, 3, 0, 4, 0, "IMAGE"], [4, 4, 0, 5, 0, "VIDEO"]]}`
}

// A release is installed on a blank machine, and a real ComfyUI renders on a rented machine and on
// one that was set up by hand. The invitation adds ComfyUI's --cpu to the page's command.
func TestRealSystemdFirstDeployment(t *testing.T) {
	systemd.Run(t, systemd.Options{RealComfyUI: true, LetsEncrypt: true}, func(n *systemd.Network) {
		n.PublishRelease(t)
		server := n.NewMachine(t, "server", systemd.MachineOptions{Blank: true, Public: true})
		install := deploymentScript(t, fromRelease)
		expectUpgradeOutput(t, server.Converse(t, install, newServerReplies(n)...), 0, dashboardLine)
		checkNewServer(t, server)
		playFirstVideo(t, n, videoTemplate(n.Publish(t, "tint.safetensors", weightstest.Upscaler(0x10))))

		server.Run(t, "comfyume-agent rent off")
		gpu := n.NewGPU(t, gpuName, systemd.MachineOptions{Blank: true})
		gpu.RunSetupScript(t, server.Run(t, deploymentScript(t, "Rent a machine by hand")+" "+onCPU))
		server.AwaitSetup(t, gpu)
		server.Run(t, "comfyume-agent rehearse")
		participant := server.Participant(t, "user001")
		renderVideo(t, participant, gpu)
		if c := runDoctor(t, server); c.Level == failure || c.find(warning, "one flat colour") == "" { // It enlarges an empty image.
			t.Errorf("after the guide, doctor said:\n%s", c)
		}

		// Running install again is harmless, and both machines come back by themselves.
		server.Run(t, install)
		server.PowerCut(t)
		gpu.PowerCut(t)
		since := time.Now()
		server.Boot(t)
		gpu.Boot(t)
		renderVideo(t, participant, gpu)
		systemd.Report("first_deployment video_after_power_cut_seconds=%.0f", time.Since(since).Seconds())
	})
}

// checkNewServer checks that a server only lacks what the checklist sets up.
func checkNewServer(t *testing.T, server *systemd.Machine) {
	t.Helper()
	if err := systemd.Ready(); err != nil {
		t.Fatal(err)
	}
	admin := &e2e.Client{Base: systemd.URL, User: "admin", Pass: systemd.AdminPassword}
	if _, err := request(admin, http.MethodGet, "/admin/", nil, nil); err != nil {
		t.Error(err)
	}
	expected := []string{"GPUs", "backups", "rehearsal", "templates"}
	for _, f := range runDoctor(t, server).Findings {
		if (f.Level == failure || f.Level == warning) && !slices.Contains(expected, f.Check) && f.Check != "disk" { // the disk is the host's
			t.Errorf("doctor should report only %v, but it said %s", expected, describe(f))
		}
	}
}

// renderVideo runs a video job, and has ffprobe count the frames of the download.
func renderVideo(t *testing.T, c *e2e.Client, prober *systemd.Machine) {
	t.Helper()
	entry := awaitJob(t, c, submit(t, c, e2e.Video(0x204060, 128, 12, 24, "video")))
	prober.WriteFile(t, "/root/video.mp4", string(c.Fetch(t, entry, "9")), 0o600)
	got := prober.Run(t, "ffprobe -v error -select_streams v -count_frames -show_entries stream=codec_name,width,nb_read_frames -of csv=p=0 /root/video.mp4")
	if want := "h264,128,12"; got != want {
		t.Errorf("the video's codec, width and frames are %s, want %s", got, want)
	}
}

// checkRenewal renews the certificate while the service runs, and waits until the new one is served.
func checkRenewal(t *testing.T, server *systemd.Machine) {
	t.Helper()
	serial := func() (string, error) {
		conn, err := tls.Dial("tcp", systemd.Domain+":443", nil)
		if err != nil {
			return "", err
		}
		return conn.ConnectionState().PeerCertificates[0].SerialNumber.String(), conn.Close()
	}
	var old string
	systemd.Until(t, patience, "a certificate is served", func() (err error) {
		old, err = serial()
		return err
	})
	server.Run(t, "certbot renew --force-renewal --no-random-sleep-on-renew")
	systemd.Until(t, patience, "the renewed certificate is served", func() error {
		now, err := serial()
		if now == old {
			return errors.New("it is still the old one")
		}
		return err
	})
}
