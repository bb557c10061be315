//go:build browser

package browser_test

import (
	"fmt"
	"net/url"
	"os/exec"
	"testing"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/roles/mediatest"
)

const (
	barFiles    = `[...document.querySelectorAll(".prompt-bar .file")].map((file) => file.title)`
	barSettings = `[...document.querySelectorAll(".prompt-bar:not([aria-busy]) :is(.template span span, .quick input, .quick option:checked)")].map((e) => e.textContent || e.value)`
)

// setInBar changes one of the prompt bar's settings.
func setInBar(p *browser.Page, name, value string) {
	waitForBar(p)
	p.Text(fmt.Sprintf(`for (const type of ["input", "change"])
		Object.assign(document.querySelector(".prompt-bar [name=%s]"), { value: %q }).dispatchEvent(new Event(type, { bubbles: true })); ""`, name, value))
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
	setInBar(p, "size", "0.4")
	setInBar(p, "seconds", "0.5")
	queueFromBar(p)
	waitForTakes(t, ann, 1)
	selectShot(p, "Pier")
	goTo(p, "cut")
	goTo(p, "film")
	const draft = "Sketch Text to Video,1 take,Draft,0.5"
	becomes(t, p, barSettings, draft)

	// A full-size still doesn't make the next video full size.
	chooseTemplate(p, "sketch_text_to_image")
	setInBar(p, "size", "1")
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
	becomes(t, p, barSettings, "Sketch Text to Video,Vary: Seed,4 takes,Draft,0.5")
	setInBar(p, "size", "1")
	p.WaitText("384 × 216")
	p.Click("^Cancel$")
	becomes(t, p, barSettings, draft)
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

// withTwoReferences replaces a form's start image with two images, and adds a model. Sketch has neither.
const withTwoReferences = `{
	const real = fetch;
	window.fetch = async (to, options) => {
		const response = await real(to.replace(/^(new.*)&delta=\w*/, "$1"), options);
		if (!to.startsWith("new?")) return response;
		const form = await response.json(), two = (field) => [1, 2].map((n) => ({ ...field, role: "image", label: "Reference " + n, optional: n > 1 }));
		return Response.json({ ...form, model: "video/ltx-2.3-distilled.safetensors", fields: form.fields.flatMap((field) => field.role === "start_image" ? two(field) : field) });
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
	p.Text(withTwoReferences)
	chooseTemplate(p, "sketch_image_to_video")
	becomes(t, p, barFiles, "Choose an image,Choose an image (optional)")
	becomes(t, p, `document.querySelector(".template small").textContent`, "ltx-2.3-distilled")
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
