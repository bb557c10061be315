//go:build real

package browser_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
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
