package e2e_test

import (
	"bytes"
	"fmt"
	"io/fs"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func awaitIdleGPU(t *testing.T, a *e2e.Agent) {
	t.Helper()
	e2e.Until(t, 5*time.Minute, "a GPU is idle", func() bool { return strings.Contains(site(t, a, "/api/status"), `"state":"idle"`) })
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
	awaitIdleGPU(t, a)
	c := a.Client("user001")
	size := uploadLargeClip(t, c)
	if _, saved := savedVideo(t, c, loadAndSave("large.mp4")); len(saved) != size {
		t.Errorf("the job saved %d bytes, want %d", len(saved), size)
	}
	a.Stop(t)
	if left := largeFiles(t, filepath.Join(a.StateDir, "sketch", "input")); len(left) > 0 {
		t.Errorf("left in ComfyUI's input folder: %v", left)
	}
}

func TestFootageOfAnInterruptedJobLeavesTheGPUMachine(t *testing.T) {
	t.Parallel()
	hall := e2e.Hall(t)
	gateway := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "gateway"})
	gpu := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: []string{"--comfyui-url=sketch"}})
	awaitIdleGPU(t, gateway)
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
			m, err := socket.Next(time.Minute)
			if err != nil {
				t.Fatal(err)
			}
			if m.Type == "execution_start" {
				return
			}
		}
	}
	awaitStart()
	if staged := largeFiles(t, gpu.StateDir); len(staged) != 2 {
		t.Fatalf("want the download and ComfyUI's copy, got %v", staged)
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
	awaitIdleGPU(t, a)
	c := a.Client("user001")
	uploadLargeClip(t, c)
	id, _ := runToEnd(t, c, loadAndSave("large.mp4"), nil)
	if _, _, history, err := c.Do("GET", "/history/"+id, nil); err != nil || !bytes.Contains(history, []byte("over this GPU's upload limit")) {
		t.Errorf("the participant sees %s, %v", history, err)
	}
	if status := site(t, a, "/api/status"); !strings.Contains(status, "ComfyUI with --max-upload-size 10240") {
		t.Errorf("the instructor is not told the flag: %s", status)
	}
}

// The footage is uploaded to a gateway, downloaded by a GPU machine and decoded by a real ComfyUI.
func TestRealFootageOf2GBIsStreamed(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	if _, err := exec.LookPath("ffmpeg"); err != nil || runtime.GOOS != "linux" {
		t.Skip("this test needs ffmpeg and Linux")
	}
	// 20.5 seconds of uncompressed HD: red, and blue from 19 seconds on.
	source := filepath.Join(t.TempDir(), "footage.mov")
	ffmpeg(t, "-f", "lavfi", "-i", "color=red:1920x1080:r=24:d=20.5,drawbox=c=blue:t=fill:enable='gte(t,19)'", "-c:v", "rawvideo", "-pix_fmt", "uyvy422", source)
	footage, err := os.Open(source)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = footage.Close() }() // It is only read.
	info, err := footage.Stat()
	if err != nil || info.Size() < 2e9 {
		t.Fatalf("the footage is %v, %v", info, err)
	}
	me, err := user.Current() // other users cannot read a test's folders
	if err != nil {
		t.Fatal(err)
	}
	_, port, err := net.SplitHostPort(e2e.FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	hall, gpuDir := e2e.Hall(t), t.TempDir()
	gateway := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "gateway"})
	gpu := e2e.Start(t, e2e.Options{
		Roles: "gpu", Hall: hall, Name: "gpu", StateDir: filepath.Join(gpuDir, "state"),
		Args: []string{"--comfyui-dir", dir, "--comfyui-args=--cpu", "--comfyui-user=" + me.Username, "--comfyui-port", port},
	})
	awaitIdleGPU(t, gateway)
	c := gateway.Client("user001")
	savedVideo(t, c, e2e.Video(0, 64, 12, 24, "warm-up"))

	gatewayGrowth, gpuGrowth := watchMemory(t, gateway.PID()), watchMemory(t, gpu.PID())
	if code, body := uploadStream(t, c, "footage.mov", footage); code != 200 {
		t.Fatalf("upload: %d %s", code, body)
	}
	graph := loadAndSave("footage.mov")
	graph["5"] = e2e.Node{Class: "Video Slice", Inputs: map[string]any{"video": e2e.Link("4", 0), "start_time": 20, "duration": 0.25, "strict_duration": true}}
	graph["9"].Inputs["video"] = e2e.Link("5", 0)
	began := time.Now()
	_, saved := savedVideo(t, c, graph)
	took, gatewayMB, gpuMB := time.Since(began), gatewayGrowth(), gpuGrowth()
	fmt.Printf("footage bytes=%d gateway_growth_mb=%.0f gpu_agent_growth_mb=%.0f job_s=%.0f\n", info.Size(), gatewayMB, gpuMB, took.Seconds())
	if max(gatewayMB, gpuMB) > 64 {
		t.Error("an agent's memory grew by more than 64 MB")
	}

	result := filepath.Join(t.TempDir(), "result.mp4")
	if err := os.WriteFile(result, saved, 0o600); err != nil {
		t.Fatal(err)
	}
	if rgb := ffmpeg(t, "-i", result, "-frames:v", "1", "-s", "2x2", "-f", "rawvideo", "-pix_fmt", "rgb24", "-"); rgb[0] > 20 || rgb[2] < 235 {
		t.Errorf("the job saved a frame of colour %v, not the blue end of the footage", rgb[:3])
	}
	gpu.Stop(t)
	if left := largeFiles(t, gpuDir); len(left) > 0 {
		t.Errorf("left on the GPU machine: %v", left)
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
