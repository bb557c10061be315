//go:build real

package e2e_test

import (
	"fmt"
	"net"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"runtime"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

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
	awaitIdleGPUs(t, gateway, 1)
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
