//go:build real

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"image"
	"image/png"
	"reflect"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// joinStyleAndAction feeds the image-to-video template's text from two nodes. Style is the older one.
const joinStyleAndAction = `{
	const graph = app.rootGraph, video = graph.getNodeById(92);
	const add = (type, title, y) => graph.add(Object.assign(LiteGraph.createNode(type), { title, pos: [video.pos[0] - 900, y] }));
	const [style, action, joined] = [["PrimitiveStringMultiline", "Style"], ["PrimitiveStringMultiline", "Action"], ["StringConcatenate", "Join"]]
		.map(([type, title], i) => add(type, title, video.pos[1] + 250 * i));
	action.widgets[0].value = "The lamp turns";
	joined.widgets[2].value = ". ";
	style.connect(0, joined, "string_a");
	action.connect(0, joined, "string_b");
	joined.connect(0, video, video.inputs.findIndex((input) => input.type === "STRING"));
	String(action.id);
}`

type apiPrompt map[string]struct {
	Class  string `json:"class_type"`
	Inputs map[string]any
}

// character holds the values that differ between two saved workflows.
type character struct {
	name, style, picture, lora string
	frames                     int
}

type charactersStory struct {
	*ownWorkflowStory
	action string               // the ID of the Action node
	saved  map[string]apiPrompt // what the canvas would send, by workflow
}

// TestRealCharacters alternates between two saved workflows across a shot list. Every take must be the job that the
// canvas would send for its workflow as last saved, apart from its shot's prompt and its seeds.
func TestRealCharacters(t *testing.T) {
	s := &charactersStory{ownWorkflowStory: startOwnWorkflowStory(t), saved: map[string]apiPrompt{}}
	keeper := character{name: "Keeper", style: "35 mm film, teal and amber", picture: "keeper.png", frames: 17}
	diver := character{name: "Diver", style: "Underwater, cold light", picture: "diver.png", frames: 9}
	for i, name := range []string{keeper.picture, diver.picture, "diver-in-helmet.png"} {
		picture := image.NewGray(image.Rect(0, 0, 160, 90))
		picture.Pix[i] = 255
		var content bytes.Buffer
		if err := png.Encode(&content, picture); err != nil {
			t.Fatal(err)
		}
		upload(t, s.api, nil, name, content.Bytes())
	}
	s.canvas = browser.Open(t, browser.Options{URL: s.agent.URL + "/user001/?source=" + templates.Pack + "&template=" + officialTemplate, FrontendLabel: "canvas", Browser: s.browser})
	s.canvas.WaitAppReady()
	s.canvas.When(`app.rootGraph.getNodeById(98)`)
	s.canvas.WaitSettled()
	s.action = s.canvas.Text(joinStyleAndAction)
	s.save(t, keeper)
	s.save(t, diver)
	keep(s.canvas, "characters-saved")

	p := s.page
	p.BringToFront()
	s.api.JSON(t, "POST", "/workshop/film", map[string]any{"fps": 25}, nil) // the template's own
	pasteShots(p, "1. Locks the door\r2. Sinks\r3. Climbs the stairs\r4. Surfaces", 4)
	s.queueList(t, keeper, 1, 3)
	s.queueList(t, diver, 2, 4)

	diver.style, diver.picture, diver.frames = "Murky green water", "diver-in-helmet.png", 25
	s.save(t, diver)
	selectShot(p, "Sinks")
	p.WaitText("Style stays: " + diver.style)
	keep(p, "characters-saved-again")
	queueFromBar(p)
	s.check(t, diver, 1)
	selectShot(p, "Climbs the stairs")
	becomes(t, p, chosenWorkflow, keeper.name)
	setInBar(p, "seconds", "2")
	keep(p, "characters-marked")
	p.ClickOn(`.changes [title^="Reset to 0."]`, 1)
	queueFromBar(p)
	s.check(t, keeper, 1)

	diver.lora = "my-flux-look.safetensors"
	uploadLoRA(t, s.api, diver.lora, loraFile(t, map[string][2]int{"diffusion_model.double_blocks.0.img_attn.qkv": {192, 64}}))
	s.canvas.Text(`app.refreshComboInNodes().then(() => "")`)
	s.save(t, diver)
	selectShot(p, "Surfaces")
	queueFromBar(p)
	openTake(p, s.check(t, diver, 1)[0])
	p.WaitText("ComfyUI couldn't apply the LoRA “my-flux-look”")
	p.WaitQuiet()
	keep(p, "characters-lora")
	fmt.Printf("characters takes_equal_to_saved=%d\n", s.checked)
}

// save edits the open workflow, and saves it under the character's name.
func (s *charactersStory) save(t *testing.T, c character) {
	s.canvas.BringToFront()
	s.canvas.Text(fmt.Sprintf(`{ const graph = app.rootGraph, video = graph.getNodeById(92), lora = video.subgraph.getNodeById(110);
		graph.nodes.find((node) => node.title === "Style").widgets[0].value = %q;
		graph.getNodeById(98).widgets[0].value = %q;
		video.widgets[0].value = %d;
		const name = %q;
		if (name) [lora.mode, lora.widgets[0].value] = [0, name];
		app.extensionManager.workflow.activeWorkflow.changeTracker.checkState(); "" }`, c.style, c.picture, c.frames, c.lora))
	s.canvas.Text(fmt.Sprintf(`(async (store, path) => {
		if (store.activeWorkflow.path === path) return app.extensionManager.command.execute("Comfy.SaveWorkflow");
		app.extensionManager.command.execute("Comfy.SaveWorkflowAs");
	})(app.extensionManager.workflow, %q).then(() => "")`, "workflows/"+c.name+".json"))
	if s.saved[c.name] == nil {
		s.canvas.ClickOn("[role=dialog] input", 3)
		s.canvas.Type(c.name + "\r")
	}
	s.canvas.When(fmt.Sprintf(`%s === %q && !app.extensionManager.workflow.activeWorkflow.isTemporary`, canvasTabName, c.name))
	s.canvas.WaitSettled()
	s.saved[c.name] = readJSON[apiPrompt](t, s.canvas, s.canvas.Text(`app.graphToPrompt().then(({ output }) => JSON.stringify(output))`))
	s.page.BringToFront()
}

// queueList queues the shots with these numbers.
func (s *charactersStory) queueList(t *testing.T, c character, numbers ...int) {
	p := s.page
	chooseTemplate(p, "workflows/"+c.name)
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Queue several shots")
	becomes(t, p, `document.querySelector("dialog .shared-inputs")?.innerText.includes(`+fmt.Sprintf("%q", c.style)+`)`, "true")
	p.Text(fmt.Sprintf(`document.querySelectorAll("dialog [type=checkbox]").forEach((box, i) => box.checked === %s.includes(i + 1) || box.click()), ""`,
		strings.ReplaceAll(fmt.Sprint(numbers), " ", ",")))
	keep(p, "characters-queue-shots")
	p.Click(fmt.Sprintf("^Queue %d takes$", len(numbers)))
	s.check(t, c, len(numbers))
}

// check waits for n takes, and compares the prompt that ComfyUI wrote into each with the saved workflow's.
func (s *charactersStory) check(t *testing.T, c character, n int) []filmTake {
	t.Helper()
	takes := s.newTakes(t, n)
	for _, take := range takes {
		embedded := runTool(t, "ffprobe", "-v", "error", "-show_entries", "format_tags=prompt", "-of", "default=nw=1:nk=1", writeTemp(t, download(t, s.api, take.File)))
		var ran apiPrompt
		if err := json.Unmarshal([]byte(embedded), &ran); err != nil {
			t.Fatalf("the video's prompt is %.200q: %v", embedded, err)
		}
		want := s.saved[c.name]
		want[s.action].Inputs["value"] = take.ShotTitle
		for id, node := range want {
			if _, hasSeed := node.Inputs["noise_seed"]; !hasSeed && !reflect.DeepEqual(ran[id], node) {
				t.Errorf("%s with %s: node %s ran as\n%v\nbut was saved as\n%v", take.ShotTitle, c.name, id, ran[id], node)
			}
		}
		if len(ran) != len(want) {
			t.Errorf("%s ran %d nodes, but %d were saved", take.ShotTitle, len(ran), len(want))
		}
		s.checked++
	}
	return takes
}
