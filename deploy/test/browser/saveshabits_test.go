//go:build browser

package browser_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const canvasStore = `app.extensionManager.workflow`

// dropWorkflow gives the canvas a file, as dropping it does.
func dropWorkflow(p *browser.Page, name, text string) {
	p.Text(fmt.Sprintf(`app.handleFile(new File([%q], %q, { type: "application/json" }), "file_drop").then(() => "")`, text, name))
}

func TestDroppedFileLeavesItsNamesakeAlone(t *testing.T) {
	const prompt = `{"1":{"class_type":"EmptyImage","inputs":{"width":64,"height":64,"batch_size":1,"color":1}},
		"2":{"class_type":"ImageInvert","inputs":{"image":["1",0]}},"3":{"class_type":"SaveImage","inputs":{"images":["2",0],"filename_prefix":"API"}}}`
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		p := openInNewBrowser(t, a, version)
		saveByProgram(t, a, "港 é", "ONE")
		reloadCanvas(p)
		dropWorkflow(p, "港 é.json", prompt)
		wantTab(t, p, "港 é (2)", "API", true)
		for _, text := range []string{"Ёлка", "夜の港"} {
			editCanvas(t, p, text)
			pressSave(p)
			wantSaved(t, a, map[string]string{"港 é": "ONE", "港 é (2)": text})
		}

		dropWorkflow(p, "港 é.json", graphWithText("DROPPED"))
		wantTab(t, p, "港 é (3)", "DROPPED", true)
	})
}

func TestSavesFromOneTabNeverConflict(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		saveByProgram(t, a, "harbour", "ONE")
		p := openInNewBrowser(t, a, version)
		p.OpenWorkflow("harbour.json")

		// The connection is lost after the gateway has saved, and then before it has.
		for text, send := range map[string]string{"ARRIVED": "await send(url, options)", "LOST": ""} {
			editCanvas(t, p, text)
			p.Text(`(async (send) => {
				window.fetch = async (url, options) => {
					if (options?.method !== "POST" || !String(url).includes("harbour")) return send(url, options);
					` + send + `;
					throw new TypeError("Failed to fetch");
				};
				await app.extensionManager.command.execute("Comfy.SaveWorkflow").catch(() => {});
				window.fetch = send;
				return "";
			})(fetch)`)
			if !p.ActiveWorkflow().Modified {
				t.Errorf("the tab with %s looks saved", text)
			}
		}
		editCanvas(t, p, "RECONNECTED")
		pressSave(p)
		wantSaved(t, a, map[string]string{"harbour": "RECONNECTED"})

		// A workflow is renamed while its edits are in a background tab.
		editCanvas(t, p, "RENAMED")
		p.OpenWorkflow("rain.json")
		p.Text(canvasStore + `.renameWorkflow(` + canvasStore + `.getWorkflowByPath("workflows/harbour.json"), "workflows/pier.json").then(() => "")`)
		if version != frontends[0] { // It restores only the active tab's edits.
			reloadCanvas(p)
		}
		p.ClickTab("pier")
		wantTab(t, p, "pier", "RENAMED", false)
		pressSave(p)
		wantSaved(t, a, map[string]string{"pier": "RENAMED"})
	})
}
