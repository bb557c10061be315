//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// dropTemplateFiles drops files, given as pairs of name and content, on the Templates page.
func dropTemplateFiles(t *testing.T, p *browser.Page, files ...[2]string) {
	t.Helper()
	list, err := json.Marshal(files)
	if err != nil {
		t.Fatal(err)
	}
	wait(p, ".drop-zone")
	p.Text(fmt.Sprintf(`(() => {
		const dataTransfer = new DataTransfer();
		for (const [name, content] of %s) dataTransfer.items.add(new File([content], name));
		return String(document.querySelector(".drop-zone").dispatchEvent(new DragEvent("drop", { dataTransfer, bubbles: true, cancelable: true })));
	})()`, list))
}

// confirmTemplate waits for the preview, which enables the dialog's button.
func confirmTemplate(t *testing.T, p *browser.Page) {
	t.Helper()
	wait(p, "dialog[open] .template-preview")
	confirm(t, p)
}

func TestInstructorManagesTemplatesOnThePage(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	board := instructor(t, a)
	board.WaitText("The queue is empty.")
	board.Text(`location.hash = "templates"`)
	board.WaitText("built-in examples disappear")
	until := func(what, condition string) {
		t.Helper()
		e2e.Until(t, 2*time.Minute, what, func() bool { return board.Read("String("+condition+")") == "true" })
	}
	listed := func(want string) {
		t.Helper()
		until("the list is "+want, fmt.Sprintf(`[...document.querySelectorAll(".template b")].map((b) => b.textContent).join() === %q`, want))
	}

	still := string(exampleWorkflow(t, "sketch_text_to_image"))
	dropTemplateFiles(t, board, [2]string{"page.json", "<!DOCTYPE html>"}, [2]string{"Colour field (1).json", still})
	board.WaitText("Download raw file")
	board.ClickOn("dialog[open] footer button", 1)
	wait(board, "dialog[open] .template-preview")
	keepBoth(board, "templates-preview", "dialog")
	confirmTemplate(t, board)
	listed("Colour field")

	token, err := exec.CommandContext(t.Context(), e2e.Binary(t), "user", "token", "instructor", "--state-dir", a.StateDir).Output()
	if err != nil {
		t.Fatal(err)
	}
	words := strings.Fields(string(token))
	teacher := e2e.Client{Base: a.URL + "/instructor", Token: words[len(words)-1]}
	teacher.JSON(t, "POST", "/userdata/workflows%2FNight.json", strings.Replace(still, "dawn", "night", 1), nil)
	chooseFrom(board, "Add a template", "From My ComfyUI")
	pressMatching(board, "^Continue$")
	confirmTemplate(t, board)
	listed("Colour field,Night")

	// A template that passed its rehearsal becomes the default, until it is replaced.
	pressMatching(board, "^Actions for Night$")
	pressMatching(board, "^Rehearse$")
	until("Night passed and is the default", `/Default.*Passed its rehearsal/.test(document.querySelector("[data-key=Night]").textContent)`)
	openFold(board, "Colour field")
	openFold(board, "Night")
	board.WaitText("You haven't rehearsed “Colour field”")
	wait(board, "[data-key=Night] .thumbnail img")
	keepBoth(board, "templates-page", ".drop-zone")
	teacher.JSON(t, "POST", "/userdata/workflows%2FNight.json", strings.Replace(still, "dawn", "dusk", 1), nil)
	pressMatching(board, "^Actions for Night$")
	pressMatching(board, "^Replace from My ComfyUI$")
	pressMatching(board, "^Continue$")
	confirmTemplate(t, board)
	until("Night has lost its pass and thumbnail", `!/Default|Passed/.test(document.querySelector("[data-key=Night]").textContent) && !document.querySelector("[data-key=Night] img")`)
	board.WaitText("You changed “Night” after the last rehearsal.")

	board.Text(`String(document.querySelector('[aria-label="Actions for Colour_field"]').focus())`)
	chooseFrom(board, "Actions for Colour_field", "Move down")
	listed("Night,Colour field")
	until("the moved row keeps the focus", `document.activeElement.ariaLabel === "Actions for Colour_field"`)
	pressMatching(board, "^Actions for Colour_field$")
	pressMatching(board, "^Hide from participants$")
	wait(board, "[data-key=Colour_field][data-hidden]")
	var packs map[string][]string
	a.Client("user001").JSON(t, "GET", "/api/workflow_templates", nil, &packs)
	if got := strings.Join(packs["workshop"], ","); got != "Night" {
		t.Errorf("participants see %q", got)
	}

	pressMatching(board, "^Actions for Colour_field$")
	pressMatching(board, "^Remove$")
	confirm(t, board)
	listed("Night")
	if barriers := board.Barriers(); len(barriers) > 0 {
		t.Errorf("accessibility: %q", barriers)
	}
	board.AsPhone()
	if overflow := board.Overflow(); overflow != "" {
		t.Errorf("on a phone: %s", overflow)
	}
}

// emptyLoader is Load Image and Save Image, as ComfyUI saves them in an account with no uploads.
const emptyLoader = `{"last_node_id":2,"last_link_id":1,"version":0.4,"links":[[1,1,0,2,0,"IMAGE"]],"nodes":[
{"id":1,"type":"LoadImage","mode":0,"inputs":[],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":[null,"image"]},
{"id":2,"type":"SaveImage","mode":0,"inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["ComfyUI"]}]}`

func TestTemplateWithAnEmptyLoaderAsksForAFile(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	board := instructor(t, a)
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{"Copy.json", emptyLoader})
	wait(board, "dialog[open] .template-preview")
	keep(board, "empty-loader-preview")
	confirm(t, board)

	p.Reload()
	chooseTemplate(p, "Copy")
	p.ClickOn(".prompt-bar .file", 1)
	p.WaitText("Upload an image.")
	p.Click("^Queue$")
	p.WaitText(": choose or upload an image.")
	keep(p, "empty-loader-required")
	p.Text(chooseFile)
	wait(p, ".prompt-bar .file img")
	queueFromBar(p)
	if take := waitForTakes(t, ann, 1)[0]; take.Kind != "picture" {
		t.Errorf("the take is %+v", take)
	}
}

// slowTemplate runs a base model, and has a bypassed branch with the distilled one.
const slowTemplate = "../../../agent/internal/templatespeed/testdata/two_branches.json"

func TestTemplatesPageSuggestsATemplateForReferences(t *testing.T) {
	t.Parallel()
	board := instructor(t, start(t, usual, "--huggingface-url", hubtest.New(t).URL))
	showPage(board, "templates")
	chooseFrom(board, "Add a template", "Suggested")
	wait(board, "dialog[open] .template-preview")
	board.WaitText("A text prompt and ")
	keep(board, "suggested-template")
	confirm(t, board)
	board.When(`document.querySelectorAll(".template").length === 1`)
	press(board, "Add a template")
	board.When(`document.querySelector(".option") && !document.body.innerText.includes("Suggested")`)
}

func TestSlowTemplateLeadsToItsFasterVersion(t *testing.T) {
	t.Parallel()
	board := instructor(t, start(t, usual))
	board.Text(`location.hash = "templates"`)
	dropTemplateFiles(t, board, [2]string{"dawn.json", fileText(t, slowTemplate)})
	confirmTemplate(t, board)
	board.WaitText("Slow version")
	openFold(board, "Dawn")
	waitFor(t, board, "the row offers a download", `document.querySelector("[data-key=dawn] .faster")?.innerText.includes("Extra download")`)
	press(board, "Add the faster version: Dawn")
	board.WaitText("Dawn: 20 sampling steps (40 passes)")
	confirmTemplate(t, board)
	board.WaitText("Your template “Dawn Distilled” does the same job in 4 passes instead of 40.")
	board.When(`/Default/.test(document.querySelector("[data-key=dawn_distilled]").textContent)`)
	chooseFrom(board, "Actions for dawn", "Make default")
	press(board, "Make the faster version the default: Dawn")
	press(board, "Hide the slow version: Dawn")
	board.WaitText("queued downloads for it continue")
	waitFor(t, board, "only the faster version is visible", `document.querySelector("[data-key=dawn][data-hidden]") && !document.querySelector(".faster")`)
}

func TestPreviewDoesNotDenyAPromptThatItCannotRecognise(t *testing.T) {
	t.Parallel()
	board := instructor(t, start(t, usual))
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{"clip.json", pricedTemplate})
	becomes(t, board, `[...document.querySelectorAll(".template-preview dt")].map((dt) => dt.textContent).filter((name) => ["Makes", "Input"].includes(name)).join()`, "Makes")
}
