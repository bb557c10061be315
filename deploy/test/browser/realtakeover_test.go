//go:build real

package browser_test

import (
	"bytes"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
)

// TestRealClassOnTheStandby makes videos on a real ComfyUI before, during and after a takeover.
func TestRealClassOnTheStandby(t *testing.T) {
	s := &pageSetup{classFixture: newClassFixture(t)}
	account := rented.NewAccount(t, "--comfyui-dir", s.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t), "--models-dir", s.folder(t, "downloads"))
	class := newLostServerClass(t, account, "COMFYUME_HUGGINGFACE_URL="+s.startHub(t), "COMFYUME_CIVITAI_URL="+hubtest.New(t).URL)
	s.courseSetup = class.courseSetup
	s.play(t, s.board, []storyStep{{"course and people", s.enterCourse}, {"templates", s.addTemplates}, {"token", s.addToken}}...)

	canvases := map[string]*browser.Page{}
	class.queue = func(step *testing.T, n int) {
		address := class.server.URL + "/" + s.api.User + "/"
		if class.agent == class.standby {
			// followNotice left the canvas there before it had loaded a workflow.
			address = class.spare + "/" + s.api.User + "/?template=ltx2_text_to_video_distilled&source=workshop"
		}
		canvas := canvases[address]
		if canvas == nil {
			canvas = browser.Open(t, browser.Options{URL: address, User: s.api.User, Password: s.api.Pass, FrontendLabel: "participant", Browser: s.browser})
			canvas.Screen(1440, 900, false)
			canvas.WaitAppReady()
			canvas.CloseDialogs()
			canvas.WaitQuiet()
			canvases[address] = canvas
		}
		canvas.In(step).Text(fmt.Sprintf(editScript, fmt.Sprintf("Ferry %d crosses the harbour", n), fmt.Sprint(n)))
		canvas.In(step).QueueByButton()
	}
	s.play(t, s.board, class.steps()...)

	clickTile(class.film, "Take 5")
	waitFor(t, class.film, "the standby's video has loaded", `document.querySelector(".player video")?.readyState >= 2`)
	s.show(t, class.film, "take-after-hand-back")
}

// TestRealCutIsRecovered makes videos with the same file names on the server and on its stale standby.
func TestRealCutIsRecovered(t *testing.T) {
	recoverRealCut(t, func(c *lostServerClass) func() { return func() { c.takeOverAfterBackup(t) } })
}

// TestRealCutIsRecoveredAfterARollback restores the server's state folder, as a provider's snapshot would.
func TestRealCutIsRecoveredAfterARollback(t *testing.T) {
	recoverRealCut(t, func(c *lostServerClass) func() {
		image := filepath.Join(t.TempDir(), "image")
		replace := func(from, to string) {
			c.server.Kill()
			if err := errors.Join(os.RemoveAll(to), exec.CommandContext(t.Context(), "cp", "-a", from, to).Run()); err != nil {
				t.Fatal(err)
			}
			c.switchTo(t, c.server)
			c.server.Ready(t, classTimeout)
		}
		replace(c.server.StateDir, image)
		return func() {
			c.command(t, "backup", "run")
			replace(image, c.server.StateDir)
			c.await(t, "the rollback is noticed", func(v status.View) bool { return slices.ContainsFunc(v.Attention, condition.WorkToSalvage.Is) })
		}
	})
}

// recoverRealCut calls prepare before it makes a cut, and then loses the cut with the returned function.
func recoverRealCut(t *testing.T, prepare func(*lostServerClass) func()) {
	comfyUI, hall := e2e.ComfyUIURL(t), e2e.Hall(t)
	c := newStaleStandbyClass(t, hall)
	e2e.Start(t, e2e.Options{Roles: "gpu", Name: "gpu", Hall: hall, Args: []string{"--comfyui-url=" + comfyUI}})
	videos := map[string][]byte{} // by take ID
	shoot := func(colours ...int) (ids []string) {
		c.api = c.agent.Client("user001")
		c.await(t, "the GPU is idle", func(v status.View) bool { return len(v.Workers) == 1 && v.Workers[0].State == "idle" })
		for _, rgb := range colours {
			c.api.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Video(rgb, 128, 24, 24, "take")}, nil)
		}
		c.await(t, "the jobs have finished", func(v status.View) bool { return v.Counts.Done == len(colours) })
		for _, take := range c.takes(t) {
			ids, videos[take.ID] = append(ids, take.ID), download(t, c.api, take.File)
		}
		return ids
	}
	c.sleepStandby(t)
	lose := prepare(c)
	ids := shoot(0xcc3311, 0x11aa44)
	c.api.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": ids}, nil)
	want := [][]byte{videos[ids[0]], videos[ids[1]]}
	lose()
	shoot(0x2244cc)
	c.reviewBackup(t)
	press(c.board, "Recover")
	c.board.WaitText("Ask everyone to reload")
	c.show(t, c.board, "videos-recovered")

	takes := c.takes(t)
	for _, take := range takes {
		videos[take.ID] = download(t, c.api, take.File)
	}
	var cut struct{ Clips []struct{ ID string } }
	if c.api.JSON(t, "GET", "/workshop/cut", nil, &cut); len(takes) != 3 || len(cut.Clips) != 2 {
		t.Fatalf("got %d takes and %d clips, want 3 and 2", len(takes), len(cut.Clips))
	}
	for i, clip := range cut.Clips {
		if !bytes.Equal(videos[clip.ID], want[i]) {
			t.Errorf("clip %d is another video", i+1)
		}
	}
	p := browser.Open(t, browser.Options{URL: c.api.Base + "/workshop/cut", User: c.api.User, Password: c.api.Pass, FrontendLabel: "participant", Browser: c.browser})
	wait(p, "[data-front] video")
	p.Type(" ")
	p.When(`document.querySelector(".stage").dataset.frame === "47"`)
	c.show(t, p, "recovered-cut")
}
