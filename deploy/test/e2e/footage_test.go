//go:build e2e

package e2e_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func awaitIdleGPUs(t *testing.T, a *e2e.Agent, want int) {
	t.Helper()
	e2e.Until(t, 5*time.Minute, fmt.Sprintf("at least %d GPUs are idle", want), func() bool {
		var view struct{ Workers []struct{ State string } }
		if err := json.Unmarshal([]byte(site(t, a, "/api/status")), &view); err != nil {
			t.Fatal(err)
		}
		idle := 0
		for _, w := range view.Workers {
			if w.State == "idle" {
				idle++
			}
		}
		return idle >= want
	})
}

// uploadLargeClip uploads a valid video just over ComfyUI's default limit as large.mp4, and returns its size.
func uploadLargeClip(t *testing.T, c *e2e.Client) int {
	t.Helper()
	const padding = 100 << 20
	_, clip := savedVideo(t, c, e2e.Video(0x2060c0, 64, 12, 24, "clip"))
	if code, body := uploadStream(t, c, "large.mp4", paddedMP4(clip, padding)); code != 200 {
		t.Fatalf("upload: %d %s", code, body)
	}
	return len(clip) + padding
}

// largeFiles lists the files of 100 MiB or more below a folder.
func largeFiles(t *testing.T, dir string) (found []string) {
	t.Helper()
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err != nil {
			return err
		}
		info, err := entry.Info()
		if err == nil && info.Size() >= 100<<20 {
			found = append(found, path)
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return found
}

func TestFootageOver100MiBReachesTheJob(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{})
	awaitIdleGPUs(t, a, 1)
	c := a.Client("user001")
	size := uploadLargeClip(t, c)
	if _, saved := savedVideo(t, c, loadAndSave("large.mp4")); len(saved) != size {
		t.Errorf("the job saved %d bytes, want %d", len(saved), size)
	}
	a.Stop(t)
	if left := largeFiles(t, filepath.Join(a.StateDir, "sketch")); len(left) > 0 {
		t.Errorf("left in sketch's folder: %v", left)
	}
}

func TestFootageOfAnInterruptedJobLeavesTheGPUMachine(t *testing.T) {
	t.Parallel()
	hall := e2e.Hall(t)
	gateway := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "gateway"})
	gpu := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: []string{"--comfyui-url=sketch"}})
	awaitIdleGPUs(t, gateway, 1)
	c := gateway.Client("user001")
	uploadLargeClip(t, c)
	graph := e2e.Slow(0, 64, 600, 600)
	graph["4"] = loadAndSave("large.mp4")["4"]
	socket := c.Socket(t, "tab")
	if _, err := socket.Next(time.Minute); err != nil { // the first message confirms the subscription
		t.Fatal(err)
	}
	var accepted struct{}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "client_id": "tab"}, &accepted)
	awaitStart := func() {
		t.Helper()
		for {
			m, err := socket.Next(3 * time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			if m.Type == "execution_start" {
				return
			}
		}
	}
	awaitStart()
	if staged := largeFiles(t, gpu.StateDir); len(staged) != 3 {
		t.Fatalf("want the download, the cached copy and the workspace's link to it, got %v", staged)
	}
	gpu.Kill()
	gpu.Launch(t)
	awaitStart() // the job runs again, with the download from before the crash
	gpu.Stop(t)
	if left := largeFiles(t, gpu.StateDir); len(left) > 0 {
		t.Errorf("left on the GPU machine: %v", left)
	}
}

func TestAttachedComfyUIsUploadLimitIsNamed(t *testing.T) {
	t.Parallel()
	a := e2e.Start(t, e2e.Options{Args: []string{"--comfyui-url", startPlainSketch(t).Base}})
	awaitIdleGPUs(t, a, 1)
	c := a.Client("user001")
	uploadLargeClip(t, c)
	id, _ := runToEnd(t, c, loadAndSave("large.mp4"), nil)
	if _, _, history, err := c.Do("GET", "/history/"+id, nil); err != nil || !bytes.Contains(history, []byte("over this GPU's upload limit")) {
		t.Errorf("the participant sees %s, %v", history, err)
	}
	if status := site(t, a, "/api/status"); !strings.Contains(status, "ComfyUI on the GPU machine with --max-upload-size 10240") {
		t.Errorf("the instructor is not told the flag: %s", status)
	}
}

func ffmpeg(t *testing.T, args ...string) []byte {
	t.Helper()
	var problems bytes.Buffer
	cmd := exec.CommandContext(t.Context(), "ffmpeg", append([]string{"-v", "error"}, args...)...)
	cmd.Stderr = &problems
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("ffmpeg: %v: %s", err, &problems)
	}
	return out
}

// watchMemory returns a function that reports by how many MB the peak resident memory of a process exceeds its current one.
func watchMemory(t *testing.T, pid int) func() float64 {
	t.Helper()
	const resetPeak = "5"
	if err := os.WriteFile(fmt.Sprintf("/proc/%d/clear_refs", pid), []byte(resetPeak), 0o600); err != nil {
		t.Fatal(err)
	}
	before := rss(t, pid)
	return func() float64 { return max(0, inStatus(t, pid, "VmHWM:")-before) * (1 << 20) / 1e6 }
}
