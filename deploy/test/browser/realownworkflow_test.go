//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"path/filepath"
	"reflect"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/saved"
)

const (
	cameraLoRA                  = "ltx-2-19b-lora-camera-control-dolly-left.safetensors"
	firstSampler, secondSampler = "dpmpp_2m", "res_multistep"

	// These scripts edit the subgraph of the image-to-video template, whose camera LoRA is bypassed.
	enableCameraLoRA = `graph.getNodeById(110).mode = 0`
	addPackLoRA      = `const loader = LiteGraph.createNode("Power Lora Loader (rgthree)");
		graph.add(loader);
		loader.addNewLoraWidget("` + cameraLoRA + `");
		graph.getNodeById(1).connect(0, loader, 0);
		loader.connect(0, graph.getNodeById(110), 0)`
)

// ownWorkflowStory makes films with a workflow that the participant edited in ComfyUI.
type ownWorkflowStory struct {
	*filmStory
	class   *realClass
	canvas  *browser.Page
	sampler string // that the next takes must use
	checked int    // takes that were checked for both changes
}

// TestRealOwnWorkflow makes one film with a saved workflow, and a second with a handout.
func TestRealOwnWorkflow(t *testing.T) {
	s := startOwnWorkflowStory(t)
	t.Run("saved", func(t *testing.T) {
		s.editDraft(t, enableCameraLoRA)
		s.returnToFilm(t)
		s.shootFilm(t, "Dolly")
	})
	t.Run("handout", s.shootSecondFilm)
	t.Run("plain ComfyUI", s.reproduceVideos)
}

// TestRealOwnWorkflowWithPack makes a film with a workflow that only rgthree's browser script can convert.
func TestRealOwnWorkflowWithPack(t *testing.T) {
	s := startOwnWorkflowStory(t, filepath.Join(e2e.RequirePacks(t), "rgthree-comfy"))
	t.Run("saved", func(t *testing.T) {
		s.editDraft(t, addPackLoRA)
		s.returnToFilm(t)
		chooseTemplate(s.page, "workflows/Dolly")
		s.page.WaitText("Run it once in ComfyUI")
		s.keep(t, s.page, "run-it-once")
		s.runOnCanvas(t)
		waitForBar(s.page)
		s.shootFilm(t, "Dolly")
	})
	t.Run("saved again", s.saveAgain)
	t.Run("plain ComfyUI", s.reproduceVideos)
}

func startOwnWorkflowStory(t *testing.T, packs ...string) *ownWorkflowStory {
	c := &realClass{classFixture: newClassFixture(t)}
	c.addFilmTemplates(t)
	for _, pack := range packs {
		runTool(t, "cp", "-R", pack, filepath.Join(c.comfyUI, "custom_nodes"))
	}
	c.startAgent(t, "--node-web=*")
	s := &ownWorkflowStory{filmStory: newFilmStory(t, &c.story, realFilmTemplates), class: c, sampler: firstSampler}
	s.board.Goto("about:blank")
	return s
}

func (s *ownWorkflowStory) keep(t *testing.T, p *browser.Page, name string) {
	s.pictures++
	keep(p, fmt.Sprintf("%s-%02d-%s", filepath.Dir(t.Name()), s.pictures, name))
}

// makeStills pastes a list of three shots, and makes a still for each.
func (s *ownWorkflowStory) makeStills(t *testing.T, list string) []filmTake {
	p := s.page.In(t)
	p.Click("^Paste a shot list$")
	p.Type(list)
	p.Click("^Add 3 shots$")
	p.WaitText("3 shots, 0 chosen")
	chooseTemplate(p, stillTemplate)
	p.Click("^Queue shots$")
	p.Click("^Queue 3 takes$")
	return s.newTakes(t, 3)
}

// editDraft opens an image-to-video draft in ComfyUI, adds the LoRA, changes the sampler and saves it as Dolly.
func (s *ownWorkflowStory) editDraft(t *testing.T, addLoRA string) {
	p := s.page.In(t)
	openTake(p, s.makeStills(t, "1. The keeper\r2. Boats drift\r3. Night falls")[0])
	p.Click("^Use this image$")
	wait(p, `.prompt-bar:not([aria-busy]) .file[title$="The keeper"]`)
	setDraft(p, true)
	queueFromBar(p)
	openTake(p, s.newTakes(t, 1)[0])
	p.Click("^Open in ComfyUI$")
	s.canvas = p
	p.WaitAppReady()
	p.When(canvasTabName + ` === "The keeper take 2"`)
	p.WaitText("› The keeper")
	p.WaitSettled()
	s.keep(t, p, "opened")
	if text := p.DialogText(); text != "" {
		t.Errorf("a dialog covers the workflow: %.200s", text)
		p.CloseDialogs()
	}
	p.Text(fmt.Sprintf(`{ const graph = app.rootGraph.getNodeById(92).subgraph;
		%s;
		graph.getNodeById(8).widgets[0].value = %q;
		app.extensionManager.command.execute("Comfy.SaveWorkflow"); "" }`, addLoRA, s.sampler))
	p.ClickOn("[role=dialog] input", 3)
	p.Type("Dolly\r")
	p.When(canvasTabName + ` === "Dolly" && !app.extensionManager.workflow.activeWorkflow.isTemporary`)
	p.WaitSettled()
	s.keep(t, p, "saved")
}

func (s *ownWorkflowStory) returnToFilm(t *testing.T) {
	s.canvas.In(t).BringToFront()
	s.canvas.In(t).Click("^My film$")
	s.page = s.browser.Window(t, browser.Options{URL: s.agent.URL + "/user001/workshop/film", FrontendLabel: "film"})
	s.page.Screen(1440, 900, false)
	waitForBar(s.page)
}

// runOnCanvas runs the open workflow in ComfyUI's tab. A draft opens as the whole workflow, so Run renders in full.
func (s *ownWorkflowStory) runOnCanvas(t *testing.T) {
	canvas := s.canvas.In(t)
	canvas.BringToFront()
	canvas.QueueByButton()
	s.changedTakes(t, 1, false)
	s.keep(t, canvas, "ran")
	s.page.BringToFront()
}

// shootFilm queues three drafts with a saved workflow or a handout, continues one, and renders all four in full.
func (s *ownWorkflowStory) shootFilm(t *testing.T, workflow string) {
	p := s.page
	chooseTemplate(p, "workflows/"+workflow)
	setDraft(p, true)
	p.ClickOn(".prompt-bar .template", 1)
	s.keep(t, p, "chooser")
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Queue several shots")
	p.WaitText("· drafts")
	p.Text(`document.querySelectorAll("dialog [type=checkbox]:enabled:not(:checked)").forEach((box) => box.click()), ""`)
	s.keep(t, p, "queue-shots")
	p.Click("^Queue 3 takes$")
	drafts := s.changedTakes(t, 3, true)

	chooseTemplate(p, officialTemplate) // Continuing must prefer the take's workflow to the prompt bar's.
	openTake(p, drafts[2])
	p.WaitQuiet()
	s.keep(t, p, "player")
	p.Click("^Continue from last frame$")
	wait(p, `.prompt-bar .file[title^="Last frame"]`)
	typePrompt(p, "After "+drafts[2].ShotTitle)
	s.keep(t, p, "continue")
	queueFromBar(p)
	drafts = append(drafts, s.changedTakes(t, 1, true)...)
	if got := s.sources(t, drafts[3]); !strings.HasPrefix(got, "[{frame "+drafts[2].ID) {
		t.Errorf("the next shot came from %s", got)
	}
	sources := map[string]bool{}
	for _, take := range drafts {
		sources[s.sources(t, take)] = true
		if take.Prompt != take.ShotTitle {
			t.Errorf("the shot %q was made with the prompt %q", take.ShotTitle, take.Prompt)
		}
		openTake(p, take)
		s.star(t, p, take)
		closePlayer(p)
	}
	if len(sources) != len(drafts) {
		t.Errorf("some shots share a start image: %v", sources)
	}

	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Render in full…")
	p.WaitText("Render 4 drafts in full")
	s.keep(t, p, "render-in-full")
	p.Click("^Render now$")
	for i, render := range s.changedTakes(t, len(drafts), false) {
		small, _ := s.sizeOf(t, drafts[i])
		if large, _ := s.sizeOf(t, render); large <= small || render.Seed != drafts[i].Seed {
			t.Errorf("%+v is %d pixels wide, and its draft %+v is %d", render, large, drafts[i], small)
		}
	}
	s.keep(t, p, "rendered")
}

// changedTakes waits for n takes, and checks that the prompt of each ran with the LoRA and the sampler.
func (s *ownWorkflowStory) changedTakes(t *testing.T, n int, draft bool) []filmTake {
	t.Helper()
	takes := s.newTakes(t, n)
	for _, take := range takes {
		var detail struct{ Draft bool }
		if s.api.JSON(t, "GET", "/workshop/takes/"+take.ID, nil, &detail); detail.Draft != draft {
			t.Errorf("%s, take %d: draft = %t", take.ShotTitle, take.N, detail.Draft)
		}
		// ComfyUI itself writes the prompt that it ran into the video.
		embedded := runTool(t, "ffprobe", "-v", "error", "-show_entries", "format_tags=prompt", "-of", "default=nw=1:nk=1", writeTemp(t, download(t, s.api, take.File)))
		var nodes map[string]saved.Node
		if err := json.Unmarshal([]byte(embedded), &nodes); err != nil {
			t.Fatalf("the video's prompt is %.200q: %v", embedded, err)
		}
		var link [1]string // to the first pass's model
		if err := json.Unmarshal(nodes["92:47"].Inputs["model"], &link); err != nil {
			t.Fatal(err)
		}
		model, sampler := fmt.Sprintf("%s", nodes[link[0]].Inputs), string(nodes["92:8"].Inputs["sampler_name"])
		if !strings.Contains(model, cameraLoRA) || sampler != `"`+s.sampler+`"` {
			t.Errorf("%s, take %d ran with the sampler %s and the model %s", take.ShotTitle, take.N, sampler, model)
		}
		s.checked++
	}
	return takes
}

// saveAgain expects Film to refuse a version that hasn't run, and to use one that ran before it was saved.
func (s *ownWorkflowStory) saveAgain(t *testing.T) {
	const nodes, save = `app.rootGraph.getNodeById(92).subgraph.nodes`, `app.extensionManager.command.execute("Comfy.SaveWorkflow").then(() => "")`
	canvas := s.canvas.In(t)
	s.returnToFilm(t)
	chooseTemplate(s.page, "workflows/Dolly")
	canvas.Text(nodes + `.find((n) => n.type.includes("rgthree")).widgets.find((w) => w.value?.lora).value.strength = 0.5, ` + save)
	s.page.WaitText("Run it once in ComfyUI")

	s.sampler = secondSampler
	canvas.Text(fmt.Sprintf(`%s.find((n) => n.id == 8).widgets[0].value = %q`, nodes, s.sampler))
	s.runOnCanvas(t)
	canvas.Text(save)
	queueFromBar(s.page)
	s.changedTakes(t, 1, true)
}

// shootSecondFilm hands out the saved workflow with another sampler, and uses it on Film and on the canvas.
func (s *ownWorkflowStory) shootSecondFilm(t *testing.T) {
	file := filepath.Join(t.TempDir(), "Exercise.json")
	lay(t, file, []byte(strings.ReplaceAll(userdata(t, s.api, "Dolly"), firstSampler, secondSampler)))
	instruct(t, s.agent, "class", "handout", file)
	s.sampler = secondSampler
	canvas := s.canvas.In(t)
	canvas.BringToFront()
	canvas.Click("^Open$")
	canvas.When(canvasTabName + ` === "01 Exercise"`)
	s.returnToFilm(t)
	s.runOnCanvas(t) // The handout now has a shot in the first film.

	before, p := s.firstFilm(t), s.page
	p.ClickOn(".film-title", 1)
	p.Click("^New film")
	wait(p, "dialog [name=title]:focus")
	p.Type("Advert\r")
	wait(p, ".first [data-template]")
	waitForBar(p)
	becomes(t, p, chosenWorkflow, "Dolly")
	s.keep(t, p, "new-film")
	s.makeStills(t, "1. A bottle\r2. A hand\r3. The logo")
	s.shootFilm(t, "Class/01 Exercise")
	becomes(t, canvas, canvasFilm, "Advert")
	canvas.Text(`app.rootGraph.getNodeById(92).widgets.find((w) => w.value === "The keeper").value = "A label"`)
	s.runOnCanvas(t)
	p.WaitText("5 shots, 4 chosen")
	if after := s.firstFilm(t); !reflect.DeepEqual(after, before) {
		t.Errorf("the first film was\n%+v\nand is now\n%+v", before, after)
	}
}

func (s *ownWorkflowStory) reproduceVideos(t *testing.T) {
	if s.checked == 0 {
		t.Fatal("the edited workflow made no takes")
	}
	s.canvas.In(t).Goto("about:blank")
	s.exportTakes(t, nil)
	s.exported = slices.DeleteFunc(s.exported, func(name string) bool { return filepath.Ext(name) != ".mp4" })
	s.class.rerunInPlainComfyUI(t, nil)
	fmt.Printf("own_workflow edited_takes=%d exported_videos=%d identical_in_plain_comfyui=%d\n", s.checked, len(s.exported), s.class.identical)
}
