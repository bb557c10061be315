//go:build browser

package browser_test

import (
	"fmt"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/internal/rented"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestChecklistLeadsToAFirstVideo(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	s := newCourseSetup(t, rented.NewAccount(t, "--comfyui-url=sketch"))
	board := s.board
	board.WaitText("Set up your course")
	waitForBanner(t, board, "Setting up")
	s.show(t, board, "new-server")
	const offered = `[".checklist-stage[open] > summary b", "[data-look=main]"].flatMap((s) => [...document.querySelectorAll(s)]).map((e) => e.textContent).join()`
	if got := board.Text(offered); got != "Prepare your class,Name the course" {
		t.Errorf("the open stages and primary buttons are %q", got)
	}
	awaitReason(t, board, "timetable", "Add a GPU first.")
	awaitReason(t, board, "drill", "Set up backups first.")
	awaitReason(t, board, "rehearsal", "Add a template first.")
	showPage(board, "plan")
	press(board, "Rehearse")
	board.WaitText("Connect your own")
	look(t, board, "add-gpu")
	closeDialog(t, board)
	showPage(board, "checklist")
	openFold(board, "Prepare your class")

	workflow := filepath.Join(t.TempDir(), "harbour_video.json")
	lay(t, workflow, []byte(sketchWorkflow(t, "harbour_video")))
	effort := board.MakeFirstVideo(browser.FirstVideo{
		Workflow: workflow, VerdaID: verdamock.ClientID, VerdaSecret: verdamock.ClientSecret, Timeout: classTimeout,
		Seen: func(name string) {
			if name == "price" && len(s.account.Instances()) > 0 {
				t.Error("a machine was rented before its price was accepted")
			}
			s.show(t, board, name)
		},
	})
	t.Log(effort)
	s.account.RequireClean(t)
	if all := s.account.Instances(); len(all) != 1 || all[0].Type != "1H100.80S.32V" {
		t.Errorf("got %+v, want one machine of the recommended type", all)
	}

	board.Reload()
	wait(board, "[data-stage=video][data-done]:not([open])")
	board.WaitText("Play the video")
	s.show(t, board, "stage-done")
	look(t, board, "checklist-stages")
	press(board, "Play the video")
	board.WaitRehearsalVideo(classTimeout)
}

// compareDraft checks that the rehearsal report plays a draft in step with its full render, which is twice as wide.
func compareDraft(t *testing.T, board *browser.Page) {
	t.Helper()
	when := func(condition string) {
		board.When(fmt.Sprintf(`((draft, full) => (%s))(...document.querySelectorAll(".draft-pair video"))`, condition))
	}
	openFold(board, "Rehearsal report")
	board.WaitText("Faces and voices may change.")
	when(`draft.scrollIntoView({ block: "center" }), draft.videoWidth > 0 && full.videoWidth === 2 * draft.videoWidth`)
	when(`full.play(), !draft.paused && draft.currentTime > 0 && Math.abs(draft.currentTime - full.currentTime) < 0.1`)
	when(`full.pause(), full.currentTime = full.duration / 2`)
	when(`draft.paused && !draft.seeking && !full.seeking && Math.abs(draft.currentTime - full.duration / 2) < 0.01`)
	selectOption(board, ".draft-pair select", "Draft")
	when(`!draft.muted && full.muted`)
	look(t, board, "draft-comparison")
}

func TestChecklistTriesAnOwnGPUAndOffersImageToVideo(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	lay(t, filepath.Join(dir, "harbour_video.json"), []byte(sketchWorkflow(t, "harbour_video")))
	board := instructor(t, start(t, usual, "--templates", dir, "--huggingface-url", hubtest.New(t).URL))
	awaitTick(t, board, "templates")
	awaitTick(t, board, "gpu")
	openFold(board, "Make your first video")
	board.Click("^Rehearse$") // Autoplay needs a real click.
	board.WaitRehearsalVideo(classTimeout)
	closeDialog(t, board)
	showPage(board, "plan")
	compareDraft(t, board)
	showPage(board, "checklist")
	board.When(`!document.querySelector("video")`)

	wait(board, "[data-stage=video][data-done]")
	openFold(board, "Make your first video")
	board.WaitText("Participants can't animate their images or continue a shot yet.")
	press(board, "Add an image-to-video template")
	board.WaitText("A text prompt and 1 image")
	confirm(t, board)
	awaitReason(t, board, "rehearsal", "")
	board.When(`!document.body.textContent.includes("Add an image-to-video template")`)
}
