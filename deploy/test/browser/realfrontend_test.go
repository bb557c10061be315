//go:build real

package browser_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Whichever frontend ComfyUI requires, a new workshop is ready for class and the participant's story passes.
func TestRealFrontendRequirement(t *testing.T) {
	fixture := newClassFixture(t)
	fixture.addFilmTemplates(t)
	for _, template := range fixture.classTemplates(t) { // The rehearsal only runs what the story uses.
		if !slices.Contains([]string{stillTemplate, referenceTemplate, officialTemplate, distilledTemplate}, template.name) {
			if err := os.Remove(filepath.Join(fixture.templates, template.name+".json")); err != nil {
				t.Fatal(err)
			}
		}
	}
	for _, required := range []string{usual, futureFrontend} {
		t.Run(required, func(t *testing.T) {
			c := startRequiringFrontend(t, fixture, required)
			c.signInInstructor(t)
			if required == futureFrontend {
				tryUnpublishedFrontend(c.board)
				press(c.board, "Cancel")
			}
			runTool(t, e2e.Binary(t), "rehearse", "--state-dir", c.agent.StateDir)
			c.finishedRehearsal(t)
			doctor := exec.CommandContext(t.Context(), e2e.Binary(t), "doctor", "--state-dir", c.agent.StateDir)
			report, err := doctor.Output()
			const onlyWarnings = 3 // This workshop has no backups.
			if warns := strings.Contains(string(report), "asks for frontend"); warns != (required == futureFrontend) || doctor.ProcessState.ExitCode() != onlyWarnings {
				t.Errorf("doctor reported (%v):\n%s", err, report)
			}
			checkReadiness(c.board)
			c.board.WaitText("Ready for class")
			c.board.Goto("about:blank")

			f := newFilmStory(t, c, realFilmTemplates)
			f.play(t, f.page, f.shootingSteps()...)
			f.play(t, f.page, f.editingSteps()...)
		})
	}
}

// startRequiringFrontend starts a new workshop on the fixture's copy of ComfyUI, with its requirement changed.
func startRequiringFrontend(t *testing.T, fixture *classFixture, required string) *story {
	path := filepath.Join(fixture.comfyUI, "requirements.txt")
	lay(t, path, []byte(regexp.MustCompile(`(comfyui-frontend-package==)\S+`).ReplaceAllString(fileText(t, path), "${1}"+required)))
	o, _ := frontendIndex(t)
	o.StateDir, o.SharedFrontend = fixture.folder(t, "state-"+required), true
	o.Args = append(o.Args, "--comfyui-dir", fixture.comfyUI, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t),
		"--models-dir", fixture.folder(t, "models"), "--templates", fixture.templates)
	c := &story{agent: e2e.Start(t, o)}
	waitForNode(t, c.agent.Client("user001"), "LTXVImgToVideoInplace")
	e2e.Until(t, classTimeout, "an idle GPU requires frontend "+required+" while the default is served", func() bool {
		var view status.View
		c.admin(t, "/api/status", &view)
		return view.Frontend.Current.Version == usual && slices.ContainsFunc(view.Workers, func(w status.Worker) bool { return w.Frontend == required && w.State == "idle" })
	})
	return c
}
