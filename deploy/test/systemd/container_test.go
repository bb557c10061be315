//go:build linux && real

package systemd_test

import (
	"errors"
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/invite"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/systemd"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

// With only a browser, the instructor chooses containers and gets a video from a real ComfyUI. The
// next replica has a shared volume and long settings. The third is back on the deployment's own disk,
// with no source for ComfyUI, the model or system packages. The last has no root.
func TestRealSystemdContainersFromTheBrowser(t *testing.T) {
	systemd.Run(t, systemd.Options{RealComfyUI: true}, func(n *systemd.Network) {
		server := n.StartServer(t)
		video := firstVideo(filepath.Join(t.TempDir(), "first.json"))
		if err := os.WriteFile(video.Workflow, []byte(videoTemplate(n.Publish(t, "tint.safetensors", weightstest.Upscaler(0x10)))), 0o600); err != nil {
			t.Fatal(err)
		}
		board := openDashboard(t)
		board.Screen(1440, 1500, false)
		video.Containers, video.Seen = true, func(screen string) {
			t.Log("reached", screen, board.Text(`import(new URL("store.js", document.querySelector("script[src$='app.js']").src)).then(({ view }) => (view.attention ?? []).map((p) => p.what).join("; "))`))
			saveScreenshot(board, "containers-"+screen)
		}
		share, setting := "/data", "--roles=gpu"
		render := func(name string, o systemd.ContainerOptions) (log string) {
			replica, began := awaitReplica(t, n), time.Now()
			container := n.StartContainer(t, replica, o)
			checkKeyIsHidden(t, container, replica, share)
			if got := container.Run(t, "cat /proc/1/cmdline"); !slices.Contains(strings.Split(got, "\x00"), setting) {
				t.Errorf("the agent's arguments %q lack %q", got, setting)
			}
			video.Seen(name + "-starting")
			container.Run(t, "until grep -q '^== ' /var/lib/comfyume/prepare-media.log; do sleep 1; done; ffmpeg -version")
			awaitScaleToZero(t, n, container)
			board.WaitRehearsalVideo(patience)
			video.Seen(name + "-video")
			board.ClickOn(`dialog[open] [aria-label="Close"]`, 1)
			systemd.Report("containers start=%s arguments=%d seconds=%.0f", name, len(replica.Command), time.Since(began).Seconds())
			if log = container.Log(t); strings.Contains(log, replicaKey(t, replica)) {
				t.Error("the key is in the container's log")
			}
			return log
		}
		board.OrderFirstVideo(video)
		if log := render("first", systemd.ContainerOptions{}); !strings.Contains(log, "libraries") {
			t.Errorf("the first replica did not install ComfyUI")
		}
		showPlan(board)
		board.When(`[...document.querySelectorAll("summary")].some((s) => s.innerText.startsWith("Rehearsal report") && !s.click())`)
		board.WaitText("Model storage:")
		video.Seen("report")

		n.Verda.AddSharedVolume("models", "FIN-02", 200)
		share, setting = "/mnt/share", "--"+longSetting()
		server.Run(t, "comfyume-agent rent on --volume=models --set='"+longSetting()+"'")
		rehearseAgain(board)
		render("volume", systemd.ContainerOptions{})

		share, setting = "/data", "--roles=gpu"
		server.Run(t, "comfyume-agent rent on --volume= --set=")
		n.Publish(t, "tint.safetensors", nil)
		if err := os.RemoveAll(n.ComfyUIRepository()); err != nil {
			t.Fatal(err)
		}
		rehearseAgain(board)
		if log := render("reuse", systemd.ContainerOptions{NoApt: true}); !strings.Contains(log, "unpack") || strings.Contains(log, "libraries") {
			t.Errorf("the third replica did not reuse ComfyUI")
		}

		rehearseAgain(board)
		container := n.StartContainer(t, awaitReplica(t, n), systemd.ContainerOptions{User: "nobody"})
		awaitScaleToZero(t, n, container)
		board.WaitText("View report")
		video.Seen("refused")
		board.Click("^View report$")
		board.WaitText("requires root")
		video.Seen("without-root")
		if strings.Contains(container.Log(t), "software setup progress") {
			t.Error("a replica without root began to set up ComfyUI")
		}
		if violations := n.Verda.Violations(); len(violations)+len(n.Verda.Instances()) > 0 || len(n.Verda.Deployments()) != 1 {
			t.Errorf("Verda has %d instances and the deployments %q; violations: %q", len(n.Verda.Instances()), n.Verda.Deployments(), violations)
		}
	})
}

// longSetting nearly fills the 4,000 characters allowed, compresses badly, and has text that Kubernetes would expand.
func longSetting() string {
	setting := `idle-hook=true # "$(WORKSHOP_OWNER)" $$`
	for len(setting) < 3900 {
		setting += " " + weightstest.Sum([]byte(setting))
	}
	return setting
}

// showPlan first waits until a closed player has left the history.
func showPlan(board *browser.Page) {
	board.When(`!history.state?.dialog && (location.hash = "plan") && document.body.innerText.includes("Rehearsal report")`)
}

func rehearseAgain(board *browser.Page) {
	showPlan(board)
	board.When(`[...document.querySelectorAll("main button")].some((b) => b.innerText === "Rehearse" && !b.click())`)
	board.WaitText("Expected cost: about")
	board.ClickOn("dialog[open] [data-yes]:enabled", 1)
	board.When(`!document.querySelector("dialog.dialog")`)
	board.Text(`location.hash = "checklist"`)
}

func runningReplicas(n *systemd.Network) (all []verdamock.Replica) {
	for _, name := range n.Verda.Deployments() {
		all = append(all, n.Verda.Replicas(name)...)
	}
	return slices.DeleteFunc(all, func(r verdamock.Replica) bool { return r.State != "running" })
}

func awaitReplica(t *testing.T, n *systemd.Network) verdamock.Replica {
	t.Helper()
	var all []verdamock.Replica
	systemd.Until(t, patience, "Verda starts one replica", func() error {
		if all = runningReplicas(n); len(all) != 1 {
			return fmt.Errorf("there are %d", len(all))
		}
		return nil
	})
	return all[0]
}

// awaitScaleToZero stops the container when Verda would.
func awaitScaleToZero(t *testing.T, n *systemd.Network, c *systemd.Container) {
	t.Helper()
	systemd.Until(t, 30*time.Minute, "the deployment is scaled to zero", func() error {
		if len(runningReplicas(n)) > 0 {
			return errors.New("a replica is running")
		}
		return nil
	})
	c.Stop(t)
}

func replicaKey(t *testing.T, r verdamock.Replica) string {
	t.Helper()
	for _, variable := range r.Env {
		if key, ok := strings.CutPrefix(variable, invite.ReplicaKeyVariable+"="); ok {
			return key
		}
	}
	t.Fatal("the replica has no key")
	return ""
}

// checkKeyIsHidden waits until ComfyUI runs, and then looks for the key as its user, without Landlock's
// help. A decoy shows that the search works.
func checkKeyIsHidden(t *testing.T, c *systemd.Container, r verdamock.Replica, share string) {
	t.Helper()
	var uid string
	systemd.Until(t, 30*time.Minute, "ComfyUI runs", func() error {
		if strings.Contains(c.Log(t), "ComfyUI started") {
			uid = c.Run(t, `ps -ewwo uid:9,args | awk '/main\.py .*--port/ { print $1; exit }'`)
		}
		if uid == "" {
			return errors.New("there is no such process")
		}
		return nil
	})
	key := replicaKey(t, r)
	c.Run(t, "echo "+key+" >/tmp/decoy")
	// The brackets keep the search from finding its own command line.
	got := c.Run(t, fmt.Sprintf(`comfyui() { setpriv --reuid=%[1]s --regid=%[1]s --clear-groups "$@" || true; }
		cat /proc/1/comm
		comfyui grep -ls '%[2]s' /proc/[0-9]*/{environ,cmdline} /tmp/decoy
		grep -rls '%[2]s' /proc/1/{environ,cmdline} /etc /root /run /tmp /var/lib/comfyume* /var/log %[3]s || true
		comfyui find %[3]s /var/lib/comfyume-comfyui/software /usr/local/bin -mindepth 1 ! -type l ! -name .lock -writable 2>/dev/null
		ls %[3]s`, uid, "["+key[:1]+"]"+key[1:], share))
	if want := "comfyume-agent\n/tmp/decoy\n/tmp/decoy\nmodels\npack-downloads\nsoftware"; got != want {
		t.Errorf("as user %s, got:\n%s\nwant:\n%s", uid, got, want)
	}
}
