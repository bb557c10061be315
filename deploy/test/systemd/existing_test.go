//go:build linux && real

package systemd_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"maps"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/systemd"
)

const v1Folder = "/home/dev/comfyume"

// ownersWorld has v1's folder on a server with nginx, her volume and her model bucket.
type ownersWorld struct {
	*systemd.Network
	server *systemd.Machine
	volume string
	board  *browser.Page
}

// newOwnersWorld gives v1 four templates, each named after the state of its model.
func newOwnersWorld(t *testing.T, n *systemd.Network) *ownersWorld {
	t.Helper()
	w := &ownersWorld{Network: n, server: newNginxHost(t, n), volume: t.TempDir()}
	write := func(dir, name string, content []byte) {
		if err := errors.Join(os.MkdirAll(dir, 0o755), os.WriteFile(filepath.Join(dir, name+".safetensors"), content, 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	shared, vault := w.volume+"/models/shared/upscale_models", filepath.Dir(n.R2.Bucket)+"/comfyume-model-vault-backups/upscale_models"
	for i, name := range []string{"on_volume", "only_in_bucket", "truncated", "wrong_in_bucket"} {
		model, link := weightstest.Upscaler(0x10*(i+1)), ""
		if name != "only_in_bucket" {
			link = n.Publish(t, name+".safetensors", model)
		}
		write(vault, name, model)
		switch name {
		case "on_volume":
			write(shared, name, model)
		case "truncated":
			write(shared, name, model[:len(model)*2/3])
		case "wrong_in_bucket":
			write(vault, name, weightstest.Upscaler(1))
		}
		declared := strings.NewReplacer("tint.", name+".", `"url"`, `"hash_type": "SHA256", "hash": "`+weightstest.Sum(model)+`", "url"`)
		w.server.WriteFile(t, v1Folder+"/data/workflows/"+name+".json", declared.Replace(videoTemplate(link)), 0o644)
	}
	write(w.volume+"/models/user/user001/upscale_models", "personal", weightstest.Upscaler(2))
	w.server.WriteFile(t, v1Folder+"/.env", fmt.Sprintf("QUEUE_MODE=round_robin\nWORKFLOWS_PATH=./data/workflows\nR2_ENDPOINT=https://%s\nR2_ACCESS_KEY_ID=%s\nR2_SECRET_ACCESS_KEY=%s\n",
		systemd.R2Host, n.R2.ID, n.R2.Secret), 0o600)
	w.server.Run(t, "cd "+v1Folder+`
		for user in $(seq -f user%03g 20); do
			echo "USER_CREDENTIALS_${user^^}=$user:old-password-of-$user" >>.env
			install -D -t data/user_data/$user/default/workflows data/workflows/*
		done
		ln -s /mnt/scratch/outputs data/`)
	return w
}

// originals describes her files and folders, with their change times.
func (w *ownersWorld) originals(t *testing.T) string {
	t.Helper()
	out, err := exec.Command("find", w.volume+"/models/shared", w.volume+"/models/user", "-printf", `%p %s %i %C@\n`).Output()
	if err != nil {
		t.Fatal(err)
	}
	return string(out)
}

func (w *ownersWorld) screenshot(name string) {
	if dir := os.Getenv("COMFYUME_SCREENSHOTS"); dir != "" {
		w.board.Screenshot(filepath.Join(dir, "existing-"+name+".png"))
	}
}

// runRental plays Verda's part in a rental that has been ordered, and checks where its downloads came from.
func (w *ownersWorld) runRental(t *testing.T, wantDownloads map[string]string) {
	t.Helper()
	gpu := bootRentedMachine(t, w.Network, systemd.MachineOptions{Export: w.volume})
	systemd.Until(t, 20*time.Minute, "the machine is deleted", func() error {
		if len(w.Verda.Live()) > 0 {
			return errors.New("it is still running")
		}
		return nil
	})
	downloads := map[string]string{}
	for _, match := range regexp.MustCompile(`model downloaded.*/(\w+)\.safetensors.*from\W+(\w+)`).FindAllStringSubmatch(gpu.Run(t, "journalctl -a -u comfyume"), -1) {
		downloads[match[1]] = match[2]
	}
	if !maps.Equal(downloads, wantDownloads) {
		t.Errorf("the machine downloaded %v, want %v", downloads, wantDownloads)
	}
	w.checkNoSecrets(t, gpu, "model downloaded")
	gpu.PowerCut(t)
}

// checkNoSecrets searches a machine's journal, state folder and /root/evidence, in which control must be found.
func (w *ownersWorld) checkNoSecrets(t *testing.T, m *systemd.Machine, control string) {
	t.Helper()
	m.Run(t, "mkdir -p evidence; journalctl -a >evidence/journal")
	search := func(text string) string {
		return m.Try("grep -rlE " + systemd.Quote(text) + " evidence /var/lib/comfyume/ /etc/comfyume /var/log").Stdout
	}
	if search(control) == "" {
		t.Errorf("the search on %s misses %q", m.Name, control)
	}
	for _, secret := range []string{w.R2.Secret, w.R2.ID, "X-Amz-Signature=[0-9a-f]{64}"} {
		if found := search(secret); found != "" {
			t.Errorf("%s has %s in %s", m.Name, secret, found)
		}
	}
}

func (w *ownersWorld) lastCheck(t *testing.T) (report status.RentCheck) {
	t.Helper()
	systemd.Until(t, patience, "the rental check has ended", func() error {
		got := w.server.Try("comfyume-agent rent check --last --json")
		if json.Unmarshal([]byte(got.Stdout), &report) != nil || report.Result == status.CheckRunning {
			return errors.New(got.Output)
		}
		return nil
	})
	return report
}

func TestRealSystemdExistingServerVolumeAndBucket(t *testing.T) {
	systemd.Run(t, systemd.Options{RealComfyUI: true, LetsEncrypt: true, R2: true}, func(n *systemd.Network) {
		n.PublishRelease(t)
		n.Verda.AddSharedVolume("models", "FIN-02", 200)
		w := newOwnersWorld(t, n)
		before := w.originals(t)
		printed := installBehindNginx(t, n, w.server, deploymentScript(t, fromRelease),
			systemd.Reply{After: "Enter to skip", Line: v1Folder}, systemd.Reply{After: "htpasswd file"}, systemd.Reply{After: "Apply these too?", Line: "y"})
		followPrintedSteps(t, w.server, printed)

		w.board = openDashboard(t)
		w.board.OrderFirstVideo(firstVideo(""))
		w.runRental(t, map[string]string{"only_in_bucket": "bucket", "wrong_in_bucket": "link"})
		if report := w.lastCheck(t); report.Result == status.CheckPassed {
			t.Errorf("the check passed with a truncated model: %+v", report)
		}
		w.board.WaitText("Your copy of the model truncated.safetensors can't be used")
		w.screenshot("checklist")
		if after := w.originals(t); after != before {
			t.Errorf("her files changed from\n%s\nto\n%s", before, after)
		}
		participant := &e2e.Client{Base: systemd.URL + "/user001", User: "user001", Pass: "old-password-of-user001"}
		listed := w.server.Run(t, "comfyume-agent model ls")
		t.Log(listed)
		for _, path := range []string{"/object_info/UpscaleModelLoader", "/models"} {
			got, err := request(participant, "GET", path, nil, nil)
			if listed += string(got); err != nil || strings.Contains(listed, "personal") || strings.Contains(listed, `"user"`) {
				t.Errorf("v1's personal models are listed, or %v:\n%s", err, listed)
			}
		}

		w.board.Click("^Templates$")
		w.board.ClickOn("details.card > summary", 1)
		w.board.WaitText("so downloads fall back to the model's link")
		w.board.WaitText("Stored on the shared volume")
		w.board.Text(`document.querySelector("div.model").scrollIntoView({ block: "center" }), ""`)
		w.screenshot("models")
		w.board.Click("^Replace file")
		w.board.WaitText("will take the place of your file")
		w.screenshot("replace")
		w.board.ClickOn("dialog[open] [data-yes]", 1)
		w.board.WaitText("Will be replaced")

		w.board.Text(`location.hash = "checklist"`)
		w.board.Click("^Rehearse$")
		w.board.WaitText("Expected cost: about")
		w.board.ClickOn("dialog[open] [data-yes]:enabled", 1)
		w.runRental(t, map[string]string{"truncated": "bucket"})
		w.board.WaitRehearsalVideo(patience)
		w.screenshot("video")
		if report := w.lastCheck(t); report.Result != status.CheckPassed || len(n.Verda.Leftovers()) > 0 {
			t.Errorf("the second check ended as %+v, leaving %v", report, n.Verda.Leftovers())
		}

		checkOtherSites(t, w.server)
		w.server.WriteFile(t, "/root/evidence/installer", printed, 0o600)
		w.server.Run(t, "comfyume-agent doctor --diagnostics evidence/diagnostics.json || test -s evidence/diagnostics.json")
		w.checkNoSecrets(t, w.server, "comfyume-model-vault-backups")
	})
}
