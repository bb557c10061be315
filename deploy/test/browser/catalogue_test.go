//go:build browser

package browser_test

import (
	"fmt"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// chooseOfficial opens the preview of a template in one section of the open catalogue.
func chooseOfficial(p *browser.Page, section, name string) {
	card := fmt.Sprintf(`section[aria-label=%q] [data-official=%q]`, section, name)
	wait(p, card)
	p.Text(fmt.Sprintf(`String(document.querySelector(%q).click())`, card))
	wait(p, ".template-preview")
}

// The catalogue comes from the wheel in COMFYUME_WHEEL_DIR, and Hugging Face is a mock.
func TestOfficialCatalogue(t *testing.T) {
	t.Parallel()
	repository := func(gated bool, files ...string) hubtest.Repository {
		content := map[string][]byte{}
		for _, name := range files {
			content[name] = make([]byte, 2000)
		}
		return hubtest.Repository{Gated: gated, Revisions: map[string]map[string][]byte{"main": content}}
	}
	restricted := repository(false, "ltx-2-19b-distilled.safetensors", "ltx-2-spatial-upscaler-x2-1.0.safetensors")
	restricted.Licence = "research-only"
	hub := hubtest.New(t)
	hub.Repositories = map[string]hubtest.Repository{
		"Lightricks/LTX-2": restricted,
		"Comfy-Org/ltx-2":  repository(true, "split_files/text_encoders/gemma_3_12B_it_fp4_mixed.safetensors"),
	}
	board := instructor(t, start(t, usual, "--huggingface-url", hub.URL))
	board.Text(`location.hash = "templates"`)

	board.Text(`{ const real = fetch; window.fetch = (to, options) => String(to).endsWith("/official") ? (window.fetch = real, Promise.reject()) : real(to, options) } ""`)
	chooseFrom(board, "Add a template", "Browse official templates")
	board.WaitText("The server didn't respond.")
	press(board, "Retry")
	wait(board, ".catalogue input")
	board.Type("ltx-2 distilled")
	chooseOfficial(board, "Video", "video_ltx2_t2v_distilled")
	for _, text := range []string{"A text prompt", "4.0 kB, plus 1 model of unknown size", "A model is gated.", "apache-2.0", "May restrict commercial use", "Needs 0.25.0 or later.", "Some exclude regions"} {
		board.WaitText(text)
	}
	keepBoth(board, "catalogue-preview", ".template-preview")
	press(board, "Add template")
	board.WaitText("Added LTX-2")

	e2e.Until(t, 2*time.Minute, "the new template's models are listed", func() bool {
		return board.Read(`import("./js/feed.js").then((feed) => feed.get("api/models")).then(([, all]) => String(all.models?.filter((m) => m.templates && /ltx|gemma/.test(m.name) && !/camera/.test(m.name)).length))`) == "3"
	})
	chooseFrom(board, "Add a template", "Browse official templates")
	wait(board, `section[aria-label="Suggested"]`)
	if barriers := board.Barriers(); len(barriers) > 0 {
		t.Error(barriers)
	}
	keepBoth(board, "catalogue", ".catalogue input")
	chooseOfficial(board, "Suggested", "video_ltx2_i2v_distilled")
	board.WaitText("A text prompt and 1 image")
	board.WaitText("Nothing extra")
	board.Screen(390, 844, false)
	if overflow := board.Overflow(); overflow != "" {
		t.Error(overflow)
	}
	keep(board, "catalogue-suggested-phone")
}

func TestTemplateThatExcludesTheEUSaysSoAndIsAddedOnce(t *testing.T) {
	t.Parallel()
	const name = "video_minimax_h3_i2v"
	board := instructor(t, start(t, usual, "--huggingface-url", hubtest.New(t).URL))
	board.Text(`location.hash = "templates"`)
	chooseFrom(board, "Add a template", "Browse official templates")
	board.When(`document.querySelector("[data-official=` + name + `]")?.innerText.includes("Not licensed in the EU")`)
	keep(board, "catalogue-not-in-eu")
	board.DoubleClick(`[data-official=` + name + `]`)
	board.WaitText("isn't licensed in the EU, where Verda's GPUs are")
	board.WaitText("MiniMax H3 Community License")
	keep(board, "catalogue-preview-not-in-eu")

	// Sketch lacks the template's nodes, so the answer is changed to ask for Prepare.
	board.Text(`{
		const real = fetch;
		window.additions = window.tabs = 0;
		window.open = () => window.tabs++;
		window.fetch = async (to, options) => String(to).endsWith("/templates/add")
			? (window.additions++, Response.json({ ...await (await real(to, options)).json(), prepare: true }))
			: real(to, options);
	} ""`)
	board.DoubleClick(`dialog[open] [data-yes]`)
	wait(board, "[data-key="+name+"]")
	board.WaitText("Preparing templates for the Film page")
	if got := board.Text(`[additions, tabs, document.querySelectorAll("dialog[open]").length].join()`); got != "1,1,0" {
		t.Errorf("additions, new tabs and open dialogs: %s", got)
	}
	keep(board, "catalogue-added")
}

func TestMacIsOfferedAStarterAndWarnedAboutFP8(t *testing.T) {
	t.Parallel()
	const warning = "FP8 models reportedly fail on a Mac"
	mac := sketchWithStats(t, `{"system":{"os":"darwin","comfyui_version":"0.33.0"},"devices":[{"name":"mps","type":"mps"}]}`)
	board := instructor(t, start(t, usual, "--comfyui-url", mac, "--huggingface-url", hubtest.New(t).URL))
	awaitTick(t, board, "gpu")
	press(board, "Try a small template")
	board.WaitText("The catalogue lists 6.9 GB")
	if strings.Contains(board.Text("document.body.innerText"), warning) {
		t.Error("the starter has the FP8 warning")
	}
	closeDialog(t, board)

	board.Text(`location.hash = "templates"`)
	chooseFrom(board, "Add a template", "Browse official templates")
	wait(board, ".catalogue input")
	board.Type("flux_schnell")
	chooseOfficial(board, "Image", "flux_schnell")
	board.WaitText(warning)
	keep(board, "catalogue-fp8-on-mac")
}

// Like the official image-to-video templates, this one names a sample image that the workshop doesn't have.
func TestTemplateWithAMissingSampleImage(t *testing.T) {
	t.Parallel()
	const graph = `{"version":0.4,"last_node_id":2,"last_link_id":1,"links":[[1,1,0,2,0,"IMAGE"]],"nodes":[
		{"id":1,"type":"LoadImage","pos":[100,200],"size":[300,320],"flags":{},"order":0,"mode":0,"properties":{},
			"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]},{"name":"MASK","type":"MASK"}],"widgets_values":["sample.png","image"]},
		{"id":2,"type":"SaveImage","pos":[500,200],"size":[300,320],"flags":{},"order":1,"mode":0,"properties":{},
			"inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["shot"]}]}`
	dir := t.TempDir()
	lay(t, filepath.Join(dir, "from_image.json"), []byte(graph))
	a := start(t, usual, "--templates", dir)

	// Its exit code also depends on the readiness check.
	report, _ := exec.CommandContext(t.Context(), e2e.Binary(t), "rehearse", "--state-dir", a.StateDir).CombinedOutput()
	if t.Logf("%s", report); !strings.Contains(strings.ToLower(string(report)), "passed") {
		t.Errorf("the rehearsal didn't pass:\n%s", report)
	}

	p := visit(t, a, "user001", "prefix", usual, nil)
	p.When(`window.app.graph.getNodeById(1)?.type === "LoadImage"`)
	p.QueueByButton()
	p.WaitText("Choose an image in the Load Image node, then run the workflow again.")
	keep(p, "sample-image")
	p.Text(`HTMLInputElement.prototype.click = function () { window.picked = this.accept }, ""`)
	p.Click("^Upload an image$")
	p.When(`window.picked?.includes("image")`)
}
