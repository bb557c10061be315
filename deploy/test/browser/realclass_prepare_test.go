//go:build real

package browser_test

import (
	"fmt"
	"os"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// The steps of TestRealClass that the instructor takes before the class.

func (c *realClass) acceptTimeZone(_ *testing.T, board *browser.Page) {
	board.WaitText("Use Sydney time")
	c.screenshot(board, "time-zone")
	board.Click("^Use Sydney time$")
	board.WaitText("time zone is now " + classZone)
}

type classModel struct {
	ID, State string
	Templates []string
	NeedsLink bool `json:"needs_link"`
}

// requiredModels lists the models that a template needs in order to run.
func (c *realClass) requiredModels(t *testing.T) []classModel {
	t.Helper()
	var catalogue struct{ Models []classModel }
	c.admin(t, "/api/models", &catalogue)
	return slices.DeleteFunc(catalogue.Models, func(m classModel) bool { return len(m.Templates) == 0 })
}

func (c *realClass) downloadModels(t *testing.T, board *browser.Page) {
	showPage(board, "templates")
	board.Screen(1440, 3000, false)
	defer board.Screen(1440, 900, false)
	openFold(board, "Models")
	board.WaitText("Optional for")
	c.screenshot(board, "models-missing")
	for _, model := range c.requiredModels(t) {
		if name := path.Base(model.ID); model.NeedsLink {
			press(board, "Add link for "+name)
			wait(board, "dialog[open] input[type=url]")
			board.Type(c.modelLink(name))
			c.screenshot(board, "models-add-link")
			board.Type(kb.Enter)
			waitFor(t, board, "the link is accepted", `!document.querySelector("dialog[open]")`)
		}
	}
	for _, template := range c.list {
		button := fmt.Sprintf(`document.querySelector('button[aria-label^=Download][aria-label$=" for %s"]')`, template.name)
		waitFor(t, board, "the models of "+template.name+" can be downloaded", button+"?.click() ?? "+button)
	}
	e2e.Until(t, classTimeout, "every required model is verified", func() bool {
		return !slices.ContainsFunc(c.requiredModels(t), func(m classModel) bool { return m.State != "verified" })
	})
	e2e.Until(t, classTimeout, "every template can run", func() bool {
		var view struct{ Templates []struct{ Runs []string } }
		c.admin(t, "/api/status", &view)
		return len(view.Templates) > 0 && !slices.ContainsFunc(view.Templates, func(t struct{ Runs []string }) bool { return len(t.Runs) == 0 })
	})
	waitFor(t, board, "the page shows it", `!/Can't run|Not ready yet/.test(document.body.innerText)`)
	c.screenshot(board, "models-downloaded")
}

// checkPhases checks the rehearsal's breakdown of GPU time, which needs real loaders and samplers.
func (c *realClass) checkPhases(t *testing.T, board *browser.Page) {
	everyPhase := false
	for _, run := range c.finishedRehearsal(t) {
		p := run.Phases
		t.Logf("%s took %d ms: %+v", run.Template, run.Millis, p)
		if run.Result == "passed" && p.Total() != run.Millis {
			t.Errorf("the phases of %s add up to %d ms, want %d", run.Template, p.Total(), run.Millis)
		}
		// A later run may find its loaders and prompts in ComfyUI's cache.
		everyPhase = everyPhase || strings.Contains(run.Template, "ltx2") && min(p.Loading, p.TextEncoding, p.Sampling, p.Decoding, p.Saving) > 0
	}
	if !everyPhase {
		t.Error("no LTX-2 run has time in loading, text encoding, sampling, decoding and saving")
	}
	c.checkSecondTakes(t)
	compareDraft(t, board)
	wait(board, `.gpu-time .split-figures [data-phase="sampling"]`)
	board.Screen(1440, 2000, false)
	c.screenshot(board, "gpu-time")
	board.Screen(1440, 900, false)
}

// checkSecondTakes checks that ComfyUI encoded new prompts and sampled again in the second takes.
func (c *realClass) checkSecondTakes(t *testing.T) {
	var plan status.Plan
	c.admin(t, "/api/plan", &plan)
	encoding, sampling := plan.GPUTime.Rehearsal.TextEncoding, plan.GPUTime.Rehearsal.Sampling
	for _, first := range plan.Rehearsal.Lines {
		encoding, sampling = encoding-first.Phases.TextEncoding, sampling-first.Phases.Sampling
	}
	t.Logf("second takes: %d ms of text encoding and %d ms of sampling; %+v", encoding, sampling, plan.Rehearsal.PerTake)
	if min(encoding, sampling) <= 0 {
		t.Error("the second takes came from ComfyUI's cache")
	}
	for _, take := range plan.Rehearsal.PerTake[0].Takes {
		if !take.WarmMeasured {
			t.Errorf("no second take was timed: %+v", take)
		}
	}
}

// findSlowTemplates checks that the rehearsal report marks a base model's template, and leads to its faster version.
func (c *realClass) findSlowTemplates(t *testing.T, board *browser.Page) {
	waitFor(t, board, "the report marks a slow template", `/Klein[^]*Slow version/.test(document.querySelector(".take-times")?.innerText)`)
	board.Screen(1440, 2000, false)
	c.screenshot(board, "take-times")
	board.ClickOn(`.take-times a[href="#templates"]`, 1)
	wait(board, ".template .faster button")
	c.screenshot(board, "slow-templates")
	board.Screen(1440, 900, false)
	showPage(board, "plan")
}

// runFasterVersions adds the distilled copies that the Klein templates offer, and rehearses them.
func (c *realClass) runFasterVersions(t *testing.T, board *browser.Page) {
	showPage(board, "templates")
	names := []string{"flux2_klein_4b_text_to_image"}
	if os.Getenv("COMFYUME_TEMPLATES") != "" { // The official 9B template has no distilled branch.
		names = append(names, "flux2_klein_9b_text_to_image")
	}
	for _, name := range names {
		press(board, "Add the faster version: "+templates.DefaultTitle(name))
		confirmTemplate(t, board)
		faster := func() status.Template {
			var view struct{ Templates []status.Template }
			c.admin(t, "/api/status", &view)
			for _, one := range view.Templates {
				if one.Name == name+"_distilled" {
					return one
				}
			}
			return status.Template{}
		}
		e2e.Until(t, classTimeout, "its model is downloaded", func() bool {
			for _, model := range c.requiredModels(t) {
				if file := path.Base(model.ID); model.NeedsLink {
					press(board, "Add link for "+file)
					wait(board, "dialog[open] input[type=url]")
					board.Type(c.modelLink(file) + kb.Enter)
					waitForNoDialog(t, board)
				}
			}
			return len(faster().Runs) > 0
		})
		pressMatching(board, "^Actions for "+name+"_distilled$")
		pressMatching(board, "^Rehearse$")
		e2e.Until(t, classTimeout, "its rehearsal has ended", func() bool { return faster().Rehearsal != "" })
		c.finishedRehearsal(t) // with its second take
		if got := faster(); got.Rehearsal != operations.Passed {
			t.Errorf("the faster version is %+v", got)
		}
	}
	c.screenshot(board, "faster-versions")
}
