//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

const canvasTabs = `app.extensionManager.workflow.openWorkflows`

// graphWithText returns a workflow whose Save node has this prefix.
func graphWithText(text string) string {
	return strings.NewReplacer(`"tour"`, `"`+text+`"`, `{"last_node_id"`, `{"id":"5f0c2a9e-3d41-4b7a-9c66-0e8f1b2d7a53","last_node_id"`).Replace(coreGraph(1))
}

// inEachFrontend runs a test in a workshop with the templates "first", which is the default, and "rain".
func inEachFrontend(t *testing.T, test func(t *testing.T, a *e2e.Agent, version string)) {
	t.Parallel()
	for _, version := range versions() {
		t.Run(version, func(t *testing.T) {
			dir := t.TempDir()
			requireOK(t, os.WriteFile(filepath.Join(dir, "first.json"), []byte(coreGraph(1)), 0o600))
			requireOK(t, os.WriteFile(filepath.Join(dir, "rain.json"), []byte(graphWithText("RAIN")), 0o600))
			test(t, start(t, version, "--templates", dir, "--default-template", "first"), version)
		})
	}
}

// openInNewBrowser opens user001's ComfyUI in a browser that has stored nothing.
func openInNewBrowser(t *testing.T, a *e2e.Agent, version string) *browser.Page {
	t.Helper()
	p := visit(t, a, "user001", "prefix", version, browser.NewBrowser(t))
	p.CloseDialogs()
	return p
}

// saveByProgram overwrites a workflow as a script would.
func saveByProgram(t *testing.T, a *e2e.Agent, name, text string) {
	t.Helper()
	a.Client("user001").JSON(t, "POST", "/userdata/workflows%2F"+url.PathEscape(name)+".json", json.RawMessage(graphWithText(text)), nil)
}

// editCanvas changes the open workflow's text, and waits until the frontend has stored the edit in the browser.
func editCanvas(t *testing.T, p *browser.Page, text string) {
	t.Helper()
	p.Text(fmt.Sprintf(`%s = %q, app.extensionManager.workflow.activeWorkflow.changeTracker.checkState(), ""`, canvasPrefix, text))
	e2e.Until(t, time.Minute, "the browser keeps "+text, func() bool { return strings.Contains(p.Read(kept)+p.Read(inDatabases), text) })
}

// pressSave presses Ctrl+S, and accepts the suggested name if the tab is unsaved work.
func pressSave(p *browser.Page) {
	asks := p.ActiveWorkflow().Temporary
	p.BringToFront()
	p.Type("s", chromedp.ModifierCtrl)
	if asks {
		p.ClickOn("[role=dialog] input", 1)
		p.Type("\r")
	}
	p.When(`(({ isTemporary, isModified }) => !isTemporary && !isModified)(app.extensionManager.workflow.activeWorkflow)`)
	p.WaitQuiet()
}

func chooseInTemplatesDialog(p *browser.Page, name string) {
	p.ShowTemplates()
	p.WaitQuiet()
	p.ClickOn(fmt.Sprintf(`[data-testid="template-workflow-%s"]`, name), 1)
	p.When(`!document.querySelector("[role=dialog]")`)
}

func reloadCanvas(p *browser.Page) {
	p.Reload()
	p.WaitAppReady()
}

// wantTab waits for the active tab's name, text and kind.
func wantTab(t *testing.T, p *browser.Page, name, text string, unsaved bool) {
	t.Helper()
	becomes(t, p, fmt.Sprintf(`[%s, app.graph.nodes.length && %s, app.extensionManager.workflow.activeWorkflow.isTemporary]`, canvasTabName, canvasPrefix),
		fmt.Sprintf("%s,%s,%t", name, text, unsaved))
}

// wantSaved checks the text of every listed workflow. The two templates must be unchanged, unless want names them.
func wantSaved(t *testing.T, a *e2e.Agent, want map[string]string) {
	t.Helper()
	var names []string
	a.Client("user001").JSON(t, "GET", "/userdata?dir=workflows", nil, &names)
	got, all := map[string]string{}, map[string]string{"first": "tour", "rain": "RAIN"}
	maps.Copy(all, want)
	for _, name := range names {
		var file struct {
			Nodes []struct {
				Values []any `json:"widgets_values"`
			}
		}
		a.Client("user001").JSON(t, "GET", "/userdata/workflows%2F"+url.PathEscape(name), nil, &file)
		got[strings.TrimSuffix(name, ".json")] = fmt.Sprint(file.Nodes[2].Values[0])
	}
	if !maps.Equal(got, all) {
		t.Fatalf("the saved workflows are %q, want %q", got, all)
	}
}

func TestSavingAChangedFileKeepsBoth(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		saveByProgram(t, a, "harbour", "ONE")
		laptop, desktop := openInNewBrowser(t, a, version), openInNewBrowser(t, a, version)
		laptop.OpenWorkflow("harbour.json")
		wantTab(t, desktop, "harbour", "ONE", false)
		for _, text := range []string{"DRAFT", "DESKTOP"} {
			editCanvas(t, desktop, text)
			pressSave(desktop)
		}
		editCanvas(t, laptop, "LAPTOP")
		pressSave(laptop)
		wantSaved(t, a, map[string]string{"harbour": "DESKTOP", "harbour (2)": "LAPTOP"})
		inboxShows(t, laptop, "“harbour”", "“harbour (2)”")
		keep(laptop, "saves-both-kept-"+version)
		editCanvas(t, laptop, "AGAIN")
		pressSave(laptop)
		laptop.OpenWorkflow("harbour.json")
		wantTab(t, laptop, "harbour", "DESKTOP", false)

		// The desktop doesn't know that the next name is taken too.
		saveByProgram(t, a, "harbour", "PROGRAM")
		desktop.Text(`app.extensionManager.setting.set("Comfy.Workflow.AutoSave", "after delay").then(() => "")`)
		desktop.Text(canvasPrefix + ` = "AUTOSAVE", app.extensionManager.workflow.activeWorkflow.changeTracker.checkState(), ""`)
		wantTab(t, desktop, "harbour (3)", "AUTOSAVE", false)
		inboxShows(t, desktop, "“harbour”", "“harbour (3)”")
		wantSaved(t, a, map[string]string{"harbour": "PROGRAM", "harbour (2)": "AGAIN", "harbour (3)": "AUTOSAVE"})
	})
}

func TestReloadedEditsReplaceOnlyTheirOwnVersion(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		saveByProgram(t, a, "harbour", "ONE")
		p := openInNewBrowser(t, a, version)
		p.OpenWorkflow("harbour.json")
		editCanvas(t, p, "TWO")
		reloadCanvas(p)
		wantTab(t, p, "harbour", "TWO", false)
		pressSave(p)
		wantSaved(t, a, map[string]string{"harbour": "TWO"})

		saveByProgram(t, a, "harbour", "BEFORE")
		editCanvas(t, p, "LATER")
		reloadCanvas(p)
		pressSave(p)
		wantSaved(t, a, map[string]string{"harbour": "BEFORE", "harbour (2)": "LATER"})
		inboxShows(t, p, "“harbour”", "“harbour (2)”")

		p.OpenWorkflow("harbour.json")
		editCanvas(t, p, "EARLIER")
		saveByProgram(t, a, "harbour", "AFTER")
		reloadCanvas(p)
		wantTab(t, p, "harbour (3)", "EARLIER", true)

		p.OpenWorkflow("harbour.json")
		wantTab(t, p, "harbour", "AFTER", false)
		editCanvas(t, p, "ORPHAN")
		a.Client("user001").JSON(t, "POST", "/userdata/workflows%2Fharbour.json/move/workflows%2Fpier.json", nil, nil)
		reloadCanvas(p)
		wantTab(t, p, "harbour", "ORPHAN", true)
	})
}

func TestUsingATemplateTwiceKeepsBoth(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		p := openInNewBrowser(t, a, version)
		p.OpenWorkflow("rain.json")
		editCanvas(t, p, "MONDAY")
		pressSave(p)
		wantSaved(t, a, map[string]string{"rain (2)": "MONDAY"})

		// Choosing the template again reuses its tab until that is edited.
		p.OpenWorkflow("rain.json")
		p.ClickTab("rain (2)")
		p.OpenWorkflow("rain.json")
		wantTab(t, p, "rain (3)", "RAIN", true)
		editCanvas(t, p, "TUESDAY")
		chooseInTemplatesDialog(p, "rain")
		wantTab(t, p, "rain (4)", "RAIN", true)
		p.ClickTab("rain (3)")
		wantTab(t, p, "rain (3)", "TUESDAY", true)

		// Another browser has used the suggested name meanwhile.
		saveByProgram(t, a, "rain (3)", "ELSEWHERE")
		pressSave(p)
		wantSaved(t, a, map[string]string{"rain (2)": "MONDAY", "rain (3)": "ELSEWHERE", "rain (3) (2)": "TUESDAY"})

		// Earlier releases saved a participant's version under the template's name.
		saveByProgram(t, a, "rain", "MINE")
		reloadCanvas(p)
		chooseInTemplatesDialog(p, "rain")
		becomes(t, p, canvasPrefix, "RAIN")
		p.OpenWorkflow("rain.json")
		wantTab(t, p, "rain", "MINE", false)
	})
}

func TestEarlierRunOpensAsUnsavedWork(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		saveByProgram(t, a, "harbour", "ONE")
		ann, p := a.Client("user001"), openInNewBrowser(t, a, version)
		p.OpenWorkflow("harbour.json")
		saveByProgram(t, a, "harbour", "TWO")
		p.QueueByButton()
		waitForTakes(t, ann, 1)
		p.Goto("about:blank")

		p = openInNewBrowser(t, a, version)
		wantTab(t, p, "harbour (2)", "ONE", true)
		pressSave(p)
		wantSaved(t, a, map[string]string{"harbour": "TWO", "harbour (2)": "ONE"})
	})
}

func TestEditsSurviveReplacingAndHidingTheirTemplate(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		admin := &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}
		p := openInNewBrowser(t, a, version)
		p.OpenWorkflow("rain.json")
		editCanvas(t, p, "EDITED")
		admin.JSON(t, "POST", "/api/templates/add", map[string]any{"name": "rain.json", "replace": "rain", "file": []byte(graphWithText("STORM"))}, nil)
		e2e.Until(t, time.Minute, "the new version", func() bool { return strings.Contains(userdata(t, a.Client("user001"), "rain"), "STORM") })
		reloadCanvas(p)
		becomes(t, p, canvasPrefix, "EDITED")
		p.OpenWorkflow("rain.json")
		wantTab(t, p, "rain (3)", "STORM", true)

		editCanvas(t, p, "CHANGED")
		hideTemplate(t, a, "rain", true)
		reloadCanvas(p)
		wantTab(t, p, "rain (3)", "CHANGED", true)

		// Closing the tab or signing out must still ask first.
		want := "rain (2),rain (3)"
		if version == frontends[0] {
			want = "rain (3)" // It restores only the active tab.
		}
		becomes(t, p, canvasTabs+`.filter((tab) => tab.isModified).map((tab) => tab.filename)`, want)
	})
}

// olderSubgraph has a subgraph node as frontend 1.37 saves it, with the colour 111.
const olderSubgraph = `{"nodes":[
{"id":1,"type":"7b0c2a9e-3d41-4b7a-9c66-0e8f1b2d7a54","pos":[50,100],"size":[270,130],"inputs":[],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],
 "properties":{"proxyWidgets":[["-1","color"]]},"widgets_values":[111]},
{"id":2,"type":"SaveImage","pos":[400,100],"size":[300,300],"inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["older"]}],
"links":[[1,1,0,2,0,"IMAGE"]],"version":0.4,
"definitions":{"subgraphs":[{"id":"7b0c2a9e-3d41-4b7a-9c66-0e8f1b2d7a54","name":"Colour","version":1,"state":{"lastNodeId":3,"lastLinkId":3},
 "inputNode":{"id":-10,"bounding":[0,0,120,60]},"outputNode":{"id":-20,"bounding":[600,0,120,60]},
 "inputs":[{"id":"8b0c2a9e-3d41-4b7a-9c66-0e8f1b2d7a55","name":"color","type":"INT","linkIds":[2]}],
 "outputs":[{"id":"9b0c2a9e-3d41-4b7a-9c66-0e8f1b2d7a56","name":"IMAGE","type":"IMAGE","linkIds":[3]}],
 "nodes":[{"id":3,"type":"EmptyImage","pos":[200,0],"size":[270,130],"inputs":[{"name":"color","type":"INT","widget":{"name":"color"},"link":2}],
  "outputs":[{"name":"IMAGE","type":"IMAGE","links":[3]}],"widgets_values":[64,64,1,0]}],
 "links":[{"id":2,"origin_id":-10,"origin_slot":0,"target_id":3,"target_slot":0,"type":"INT"},
  {"id":3,"origin_id":3,"origin_slot":0,"target_id":-20,"target_slot":0,"type":"IMAGE"}]}]}}`

func TestOlderSubgraphReopensWithItsSavedValue(t *testing.T) {
	inEachFrontend(t, func(t *testing.T, a *e2e.Agent, version string) {
		// Later frontends saved an edit beside a copy of the original value, which they prefer.
		edited := strings.NewReplacer(`"proxyWidgets":[["-1","color"]]`, `"proxyWidgetErrorQuarantine":[{"originalEntry":["-1","color"],`+
			`"reason":"missingSourceNode","hostValue":111,"attemptedAtVersion":1}]`, "[111]", "[222]").Replace(olderSubgraph)
		for name, flow := range map[string]string{"older": olderSubgraph, "edited": edited} {
			a.Client("user001").JSON(t, "POST", "/userdata/workflows%2F"+name+".json", json.RawMessage(flow), nil)
		}
		p := openInNewBrowser(t, a, version)
		wantColour := func(want string) {
			t.Helper()
			if got := p.Text(`app.graphToPrompt().then(({ output }) => String(output["1:3"].inputs.color))`); got != want {
				t.Errorf("%s runs with the colour %s, want %s", p.Read(canvasTabName), got, want)
			}
		}
		if version != frontends[0] { // It has no such copies.
			p.OpenWorkflow("edited.json")
			wantColour("222")
		}
		p.OpenWorkflow("older.json")
		wantColour("111")
		p.Text(`(app.rootGraph ?? app.graph).getNodeById(1).widgets[0].value = 333, ""`)
		editCanvas(t, p, "SAVED")
		pressSave(p)
		reloadCanvas(p)
		wantTab(t, p, "older", "SAVED", false)
		wantColour("333")
	})
}
