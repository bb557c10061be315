//go:build real

package e2e_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"os/user"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The class ends with a real ComfyUI loading a video whose only copy is in the bucket.
func TestRealClassStoresFiveTimesItsDisk(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	me, err := user.Current() // Other users cannot read a test's folders.
	if err != nil {
		t.Fatal(err)
	}
	source := filepath.Join(t.TempDir(), "footage.mov")
	ffmpeg(t, "-f", "lavfi", "-i", "color=blue:320x240:r=24:d=1,noise=c0s=10:c0f=t", "-crf", "1", "-pix_fmt", "yuv420p", source) // The noise makes it large enough to move.
	footage, err := os.ReadFile(source)
	if err != nil {
		t.Fatal(err)
	}
	c := startBucketClass(t, "--comfyui-dir", dir, "--comfyui-args=--cpu", "--comfyui-user="+me.Username, "--comfyui-port", e2e.FreePort(t))
	c.upload("user001", "footage.mov", footage)
	c.fill(5, func() {})
	e2e.Until(t, 3*time.Minute, "the footage has left the disk", func() bool { return !c.onDisk(sha256.Sum256(footage)) })

	result := filepath.Join(t.TempDir(), "result.mp4")
	if err := os.WriteFile(result, c.collect("user001", c.queue("user001", loadAndSave("footage.mov"))), 0o600); err != nil {
		t.Fatal(err)
	}
	pixels := ffmpeg(t, "-i", result, "-s", "2x2", "-f", "rawvideo", "-pix_fmt", "rgb24", "-")
	if len(pixels) != 24*12 || pixels[0] > 20 || pixels[2] < 235 {
		t.Errorf("the job saved %v, not 24 blue frames", pixels)
	}
	fmt.Printf("bucket_real stored_mb=%d files=%d jobs=%d delayed_uploads=%d\n", c.stored>>20, c.verify(), len(c.jobs), c.delayedUploads)
}
