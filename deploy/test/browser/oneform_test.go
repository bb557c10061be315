//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"net/url"
	"os/exec"
	"slices"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

const (
	barFiles    = `[...document.querySelectorAll(".prompt-bar .file")].map((file) => file.title)`
	barSettings = `[...document.querySelectorAll(".prompt-bar:not([aria-busy]) :is(.template span span, .quick [type=number], .quick option:checked, .draft:has(:checked))")].map((e) => e.textContent || e.value)`
)

// setInBar changes one of the prompt bar's settings.
func setInBar(p *browser.Page, name, value string) {
	waitForBar(p)
	p.Text(fmt.Sprintf(`for (const type of ["input", "change"])
		Object.assign(document.querySelector(".prompt-bar [name=%s]"), { value: %q }).dispatchEvent(new Event(type, { bubbles: true })); ""`, name, value))
}

// setDraft ticks or clears the prompt bar's Draft.
func setDraft(p *browser.Page, ticked bool) {
	waitForBar(p)
	if p.Text(`String(document.querySelector(".prompt-bar [name=draft]").checked)`) != fmt.Sprint(ticked) {
		p.Text(`document.querySelector(".prompt-bar [name=draft]").click(), ""`) // The prompt keeps the focus.
	}
}

// giveImage pastes or drops an image.png that is 256 pixels high. Each row's red value is its number.
func giveImage(p *browser.Page, event string, width int) {
	p.Text(fmt.Sprintf(`(async (type, width) => {
		const pen = new OffscreenCanvas(width, 256).getContext("2d"), data = new DataTransfer();
		for (let y = 0; y < 256; y++) Object.assign(pen, { fillStyle: "rgb(" + y + " 120 160)" }).fillRect(0, y, width, 1);
		data.items.add(new File([await pen.canvas.convertToBlob()], "image.png", { type: "image/png" }));
		const event = new (type === "paste" ? ClipboardEvent : DragEvent)(type, { clipboardData: data, dataTransfer: data, bubbles: true });
		return String(document.querySelector(".prompt-bar .text textarea").dispatchEvent(event));
	})(%q, %d)`, event, width))
}

func TestBarKeepsTheLastSettingsAndNamesADraft(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	pasteShots(p, "Harbour: Boats drift\rPier: Gulls take off", 2)
	chooseTemplate(p, "sketch_text_to_video")
	setDraft(p, true)
	setInBar(p, "seconds", "0.5")
	queueFromBar(p)
	waitForTakes(t, ann, 1)
	selectShot(p, "Pier")
	goTo(p, "cut")
	goTo(p, "film")
	const draft = "Video from text,1 take,Draft size,Draft,0.5"
	becomes(t, p, barSettings, draft)

	// A full-size still doesn't make the next video full size.
	chooseTemplate(p, "sketch_text_to_image")
	setInBar(p, "size", "full")
	chooseTemplate(p, "sketch_text_to_video")
	becomes(t, p, barSettings, draft)

	const numbers = `[...document.querySelectorAll(".panel [type=number]")].filter((e) => e.checkVisibility()).map((e) => e.value)`
	openMoreSettings(p)
	becomes(t, p, numbers, "")
	setInBar(p, "size", "custom")
	setInBar(p, "width", "320")
	setInBar(p, "height", "96")
	p.Reload()
	openMoreSettings(p)
	becomes(t, p, numbers, "320,96")
	p.ClickOn(".text textarea", 1)
	setInBar(p, "prompt", "One\nTwo\nThree\nFour\nFive")
	becomes(t, p, `((e) => [getComputedStyle(e).fieldSizing, e.scrollHeight - e.clientHeight])(document.querySelector(".text textarea"))`, "fixed,0")
	onPhoneAndLaptop(t, p, "custom-size")

	clickTile(p, "Take 1")
	p.Click("^Variations$")
	becomes(t, p, barSettings, "Video from text,Vary: Seed,4 takes,Draft size,Draft,0.5")
	setDraft(p, false)
	p.WaitText("384 × 216")
	p.Click("^Cancel$")
	becomes(t, p, barSettings, draft)
}

func TestWorkflowWithoutDraftGivesFullSizeAndSaysWhy(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	ann.JSON(t, "POST", "/userdata/workflows%2FPlain.json", `{"version":0.4,"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,3,0,"VIDEO"]],"nodes":[
		{"id":1,"type":"SketchVideo","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":["Rain",384,216,12,1,"randomize"]},
		{"id":2,"type":"CreateVideo","inputs":[{"name":"images","type":"IMAGE","link":1}],"outputs":[{"name":"VIDEO","type":"VIDEO","links":[2]}],"widgets_values":[24]},
		{"id":3,"type":"SaveVideo","inputs":[{"name":"video","type":"VIDEO","link":2}],"widgets_values":["plain","auto","auto"]}]}`, nil)
	chooseTemplate(p, "sketch_text_to_video")
	setDraft(p, true)
	chooseTemplate(p, "workflows/Plain")
	p.WaitText("This workflow can't make a draft, because it doesn't render a small video first and then upscale it, as LTX-2 does.")
	becomes(t, p, barSettings, "Plain,1 take,Full size,0.5")
	p.WaitText("384 × 216")
	typePrompt(p, "Rain")
	queueFromBar(p)
	waitForTakes(t, ann, 1)
	setInBar(p, "count", "4")
	p.When(`/of GPU time.*All ready at about/.test(document.querySelector(".prompt-bar").textContent)`)
	p.Screen(1366, 850, false)
	p.When(`document.querySelector(".go .estimate").getBoundingClientRect().top >= document.querySelector(".prompt-bar .text").getBoundingClientRect().bottom`) // A start image ends there too.
	onPhoneAndLaptop(t, p, "no-draft")
	chooseTemplate(p, "sketch_text_to_video")
	wait(p, ".prompt-bar [name=draft]:checked")
}

func TestPastedImageIsCroppedWhereItsMarkWasMoved(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: cropping was not tested")
	}
	_, ann, p := emptyFilm(t)
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Rain")
	giveImage(p, "drop", 100)
	becomes(t, p, barFiles, "image.png")
	giveImage(p, "paste", 192)
	becomes(t, p, barFiles, "image (1).png")
	wait(p, ".file .crop:not([hidden])")
	p.ClickOn(".prompt-bar .file", 1)
	wait(p, "[role=slider]:focus")
	p.Drag("[role=slider]", ".crop-editor p", 0.5, false)
	wait(p, `[role=slider][aria-valuenow="100"]`)
	p.Type(kb.ArrowUp + kb.ArrowUp)
	onPhoneAndLaptop(t, p, "crop-editor")
	p.Reload()
	wait(p, ".file .crop:not([hidden])")
	p.Text(recordFrames)
	queueFromBar(p)
	_, _, data, err := ann.Do("GET", "/view?type=input&filename="+url.QueryEscape(p.Text("extracted")), nil)
	if err != nil {
		t.Fatal(err)
	}
	got := mediatest.PNG(t, data)
	if row, _, _, _ := got.At(0, 0).RGBA(); row>>8 != 133 || got.Bounds().Dx() != 192 || got.Bounds().Dy() != 108 {
		t.Errorf("the crop is %v from row %d, want 192 x 108 from row 133", got.Bounds(), row>>8)
	}
	waitForTakes(t, ann, 1)
	p.Click("^New shot$")
	becomes(t, p, barFiles, "Choose an image")
}

// twoTexts blends the images of two texts, so its size can't be traced.
const twoTexts = `{"version": 0.4, "links": [[1, 1, 0, 3, 0, "IMAGE"], [2, 2, 0, 3, 1, "IMAGE"], [3, 3, 0, 4, 0, "IMAGE"]], "nodes": [
	{"id": 1, "type": "SketchImage", "title": "Style", "outputs": [{"type": "IMAGE"}], "widgets_values": ["<b>Teal and amber", 64, 36, 1, "fixed"]},
	{"id": 2, "type": "SketchImage", "title": "Action", "outputs": [{"type": "IMAGE"}], "widgets_values": ["The lamp turns", 64, 36, 1, "fixed"]},
	{"id": 3, "type": "ImageBlend", "outputs": [{"type": "IMAGE"}], "widgets_values": [0.3, "normal"],
		"inputs": [{"name": "image1", "type": "IMAGE", "link": 1}, {"name": "image2", "type": "IMAGE", "link": 2}]},
	{"id": 4, "type": "SaveImage", "inputs": [{"name": "images", "type": "IMAGE", "link": 3}], "widgets_values": ["look"]}]}`

func TestBarNamesTheTextThatItFills(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	ann.JSON(t, "POST", "/userdata/workflows%2FLook.json", json.RawMessage(twoTexts), nil)
	pasteShots(p, "Boats\rGulls", 2)
	chooseTemplate(p, "workflows/Look")
	const texts = `[document.querySelector(".texts option:checked")?.text, document.querySelector(".texts > .cut")?.textContent]`
	becomes(t, p, texts, "Action,Style stays: <b>Teal and amber")
	p.WaitText("size can only be changed in ComfyUI")
	setInBar(p, "seed", "7")
	onPhoneAndLaptop(t, p, "two-texts")
	p.ClickOn(".changes button", 1)
	wait(p, ".changes:empty")

	selectOption(p, "[name=filled-text]", "Style")
	p.Reload()
	becomes(t, p, texts, "Style,Action stays: The lamp turns")
	p.Click("^Queue shots$")
	becomes(t, p, `[...document.querySelectorAll(".shared-inputs > *")].map((e) => e.textContent)`, "Action,The lamp turns,Style,Each shot's own prompt")
	onPhoneAndLaptop(t, p, "two-texts-list")
	p.Click("^Queue 2 takes$")
	var ran []string
	for _, take := range waitForTakes(t, ann, 2) {
		var detail struct{ Prompts []string }
		ann.JSON(t, "GET", "/workshop/takes/"+take.ID, nil, &detail)
		ran = append(ran, detail.Prompts...)
		var form struct{ Fields []struct{ Filled bool } }
		if ann.JSON(t, "GET", "/workshop/new?take="+take.ID, nil, &form); form.Fields[0].Filled || !form.Fields[1].Filled {
			t.Errorf("the take's form doesn't mark Style as its prompt: %+v", form.Fields)
		}
	}
	slices.Sort(ran)
	if want := []string{"Boats", "Gulls", "The lamp turns", "The lamp turns"}; !slices.Equal(ran, want) {
		t.Errorf("the takes' texts are %q, want %q", ran, want)
	}

	// The shots now have stills, and are ready to be animated.
	wait(p, ".shot:last-child .tile[data-take]")
	chooseTemplate(p, "sketch_image_to_video")
	p.Click("^Queue shots$")
	p.WaitText("Queue 2 takes")
}

// withTwoReferences replaces a form's start image with two images, which no template for sketch has.
const withTwoReferences = `{
	const real = fetch;
	window.fetch = async (to, options) => {
		const response = await real(to.replace(/^(new.*)&delta=\w*/, "$1"), options);
		if (!to.startsWith("new?")) return response;
		const form = await response.json(), two = (field) => [1, 2].map((n) => ({ ...field, role: "image", label: "Reference " + n, optional: n > 1 }));
		return Response.json({ ...form, fields: form.fields.flatMap((field) => field.role === "start_image" ? two(field) : field) });
	};
	"";
}`

func TestSecondReferenceJoinsTheFirst(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	names := []string{"Keeper", "Pier"}
	for i, name := range names {
		upload(t, ann, nil, name+".png", photo(t, i))
		ann.JSON(t, "POST", "/workshop/film/references", map[string]any{"value": name + ".png", "name": name}, nil)
	}
	chooseTemplate(p, "sketch_image_to_video")
	becomes(t, p, `document.querySelectorAll(".prompt-bar .file").length`, "1")
	p.Text(withTwoReferences)
	chooseTemplate(p, "sketch_image_to_video")
	becomes(t, p, barFiles, "Choose an image,Choose an image (optional)")
	becomes(t, p, `document.querySelector(".prompt-bar .template").innerText`, "Video from an image\nSketch Image to Video")
	for _, name := range names {
		p.Click("^References$")
		p.Click("^" + name + "$")
	}
	p.Click("^References$")
	p.ClickOn(".references > :first-child .use", 1) // It is already chosen.
	becomes(t, p, barFiles, "Keeper,Pier")
	onPhoneAndLaptop(t, p, "two-references")
	p.ClickOn(".prompt-bar .file:last-child", 1)
	p.Click("^Remove$")
	becomes(t, p, barFiles, "Keeper,Choose an image (optional)")
	becomes(t, p, `[...document.querySelectorAll(".prompt-bar .file > .cut")].map((e) => e.textContent).join()`, "Keeper,Reference 2")
}

// The page answers in the server's place, because only a real ComfyUI has paid nodes.
func TestQueueAsksForAKeyWhenTheServerRequiresOne(t *testing.T) {
	t.Parallel()
	_, ann, p := emptyFilm(t)
	chooseTemplate(p, "sketch_text_to_video")
	typePrompt(p, "Gulls")
	p.Text(`((real) => (window.fetch = (url, options) => {
		if (options?.method !== "POST" || url !== "new" || (window.sentKey = options.headers["Comfyume-Key"])) return real(url, options);
		return Promise.resolve(Response.json({ error: { type: "comfy_key_required", message: "A key is needed." } }, { status: 400 }));
	}))(fetch), ""`)
	p.ClickOn(".prompt-bar .go .button", 1)
	p.WaitText("A key is needed.")
	p.ClickOn("dialog [type=password]", 1)
	p.Type("comfyui-key")
	p.Click("^Save and continue$")
	waitForTakes(t, ann, 1)
	if got := p.Text("window.sentKey"); got != "comfyui-key" {
		t.Errorf("the job was sent with the key %q", got)
	}
}

func TestWorkflowTilesFollowTheFirstGPU(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	dir, hall := t.TempDir(), e2e.Hall(t)
	runTool(t, "cp", "../../../roles/gateway/templates/workflows/sketch_text_to_video.json", dir)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Args: []string{"--templates", dir}})
	p := deskPage(t, a, "film")
	const isDeclined = `document.querySelector(".tiles.templates")?.textContent.includes("Runs in ComfyUI only")`
	p.When(isDeclined)
	e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "gpu", Args: []string{"--comfyui-url=sketch"}})
	p.When(isDeclined + ` === false`)
	keep(p, "tiles-after-first-gpu")
}
