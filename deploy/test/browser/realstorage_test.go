//go:build real

package browser_test

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/backup/s3test"
)

// The instructor restarts a stopped class by turning on the bucket. A participant then plays a
// real ComfyUI's video from there, and seeks in it.
func TestRealTakePlaysFromTheBucket(t *testing.T) {
	comfyUI, bucket := e2e.StartComfyUI(t, t.TempDir()), s3test.Start(t)
	c := startFullClass(t, e2e.Options{Env: bucket.Env(), Args: []string{"--comfyui-url", comfyUI.Base, "--backup-to=" + bucket.Spec, "--backup-every=1h"}})
	runTool(t, e2e.Binary(t), "backup", "init", "--kit="+filepath.Join(t.TempDir(), "kit.env"), "--state-dir", c.StateDir)
	runTool(t, e2e.Binary(t), "backup", "run", "--state-dir", c.StateDir)
	author := c.Client("user001")
	waitForNode(t, author, "SaveVideo")

	plate := filepath.Join(t.TempDir(), "plate.mp4")
	runTool(t, "ffmpeg", "-v", "error", "-f", "lavfi", "-i", "testsrc2=size=384x216:rate=24:duration=10,noise=alls=40:allf=t", "-f", "lavfi", "-i", "sine=duration=10", "-pix_fmt", "yuv420p", plate)
	content, err := os.ReadFile(plate)
	check(t, err)
	upload(t, author, nil, "plate.mp4", content)
	author.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Graph{
		"1": {Class: "LoadVideo", Inputs: map[string]any{"file": "plate.mp4"}},
		"2": {Class: "GetVideoComponents", Inputs: map[string]any{"video": e2e.Link("1", 0)}},
		"3": {Class: "CreateVideo", Inputs: map[string]any{"images": e2e.Link("2", 0), "audio": e2e.Link("2", 1), "fps": 24}},
		"4": {Class: "SaveVideo", Inputs: map[string]any{"video": e2e.Link("3", 0), "filename_prefix": "ferry", "format": "auto", "codec": "auto"}},
	}}, nil)
	var list struct{ Takes []classTake }
	e2e.Until(t, classTimeout, "the take has a poster", func() bool {
		author.JSON(t, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) == 1 && list.Takes[0].Poster
	})
	_, _, video, err := author.Do("GET", list.Takes[0].File.Path(), nil)
	check(t, err)
	c.upload("user001", "input", "keep.mov", footageBytes)
	c.fillTo(86)

	board := c.openStorage()
	press(board, "Turn on")
	confirm(t, board)
	c.runsAgain(board)
	name := fmt.Sprintf("%x", sha256.Sum256(video))
	e2e.Until(t, classTimeout, "the take has left the disk", func() bool {
		_, err := os.Stat(filepath.Join(c.StateDir, "blobs", "blobs", name[:2], name))
		return errors.Is(err, fs.ErrNotExist)
	})
	look(t, board, "storage-offloaded")

	p := openAs(t, author, "/workshop/film")
	clickInView(p, ".tile button.picture")
	waitFor(t, p, "the take plays", playsWithAudio)
	p.WaitText("of 240")
	p.Type(kb.Home)
	p.Type(strings.Repeat(kb.ArrowRight, 192))
	p.WaitText("frame 193 of 240")
	waitFor(t, p, "that frame is shown", `((v) => !v.seeking && v.readyState >= 2 && Math.round(v.currentTime) === 8)(document.querySelector(".medium:not([hidden]) video"))`)
	look(t, p, "storage-take-from-bucket")
}
