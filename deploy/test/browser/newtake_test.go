//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

type queuedTake struct {
	ID, Kind, Prompt, Seed, Mark, Batch string
	ShotTitle                           string `json:"shot_title"`
}

// waitForTakes waits until the participant has n takes and no jobs, and returns the takes, newest first.
func waitForTakes(t *testing.T, c *e2e.Client, n int) []queuedTake {
	t.Helper()
	var list struct{ Takes []queuedTake }
	e2e.Until(t, 2*time.Minute, fmt.Sprint(n, " takes"), func() bool {
		allEnded(t, c)
		list.Takes = nil
		c.JSON(t, "GET", "/workshop/takes", nil, &list)
		return len(list.Takes) >= n
	})
	if len(list.Takes) != n {
		t.Fatalf("there are %d takes, want %d: %+v", len(list.Takes), n, list.Takes)
	}
	return list.Takes
}

// emptyFilm opens the Film page once the gateway knows the GPU's nodes. Until then, it declines every template.
func emptyFilm(t *testing.T) (*e2e.Agent, *e2e.Client, *browser.Page) {
	t.Helper()
	a := start(t, usual)
	ann := a.Client("user001")
	e2e.Until(t, 2*time.Minute, "a template has a form", func() bool {
		var form struct{ Fields []any }
		ann.JSON(t, "GET", "/workshop/new?template=sketch_text_to_image.json", nil, &form)
		return len(form.Fields) > 0
	})
	return a, ann, deskPage(t, a, "film")
}

// becomes waits until a JavaScript expression has a value.
func becomes(t *testing.T, p *browser.Page, expression, want string) {
	t.Helper()
	got := ""
	defer func() {
		if got != want {
			t.Logf("%s is %s", expression, got)
			p.Explain()
		}
	}()
	e2e.Until(t, 2*time.Minute, expression+" is "+want, func() bool {
		got = p.Read("String(" + expression + ")")
		return got == want
	})
}

// onPhoneAndLaptop checks the page on a phone, and on a laptop if screenshots are kept. It leaves it at a laptop's size.
func onPhoneAndLaptop(t *testing.T, p *browser.Page, name string) {
	t.Helper()
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 844, false)
		if width == 390 || os.Getenv("COMFYUME_SCREENSHOTS") != "" {
			look(t, p, fmt.Sprintf("new-take-%s-%d", name, width))
		}
	}
}

const (
	// A video that has played to its end shows its last frame.
	framesTogether = `[...document.querySelectorAll(".variations video")].map((v) => v.seeking || !v.paused ? "moving" : Math.floor(Math.min(v.currentTime, v.duration - 0.001) * 24))`
	audible        = `[...document.querySelectorAll(".variations video")].map((v) => v.muted ? "-" : "on")`
)

// loseFirstAnswer lets the first request for a new take reach the server, and then fails it. Reads wait
// until the next request is answered, so the page doesn't learn of the job in the meantime.
const loseFirstAnswer = `(() => {
	const { fetch } = window, retried = Promise.withResolvers();
	let requests = 0;
	window.fetch = async (url, options) => {
		if (url === "new") requests++;
		const answer = await fetch(url, options);
		if (options?.method !== "POST" && requests) await retried.promise;
		if (url !== "new") return answer;
		if (requests === 1) throw new TypeError("Failed to fetch");
		window.fetch = fetch;
		const body = await answer.json();
		setTimeout(retried.resolve); // after the page has handled this answer
		return Object.assign(answer, { json: async () => body });
	};
	return "";
})()`

func TestFromAPromptToTheNextShot(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: the next shot was not tested")
	}
	_, ann, p := emptyFilm(t)
	wait(p, "[data-template]")
	onPhoneAndLaptop(t, p, "first-visit")

	// A still. A lost answer keeps the prompt, and trying again queues nothing twice.
	clickInView(p, `.first [data-template^=sketch_text_to_image]`)
	typePrompt(p, "A harbour")
	p.Text(loseFirstAnswer)
	p.Click("^Queue$")
	p.WaitText("Can't connect")
	p.Text(`[0, 1].map(() => document.querySelector(".go .button").click()), ""`)
	p.WaitText("Queued 1 take.")
	if got := waitForTakes(t, ann, 1)[0]; got.Prompt != "A harbour" || got.ShotTitle != "A harbour" {
		t.Errorf("the still is %+v", got)
	}

	// A video from that still. A slow double click queues it once.
	wait(p, ".tile[data-take]")
	p.Click("^New shot$")
	chooseTemplate(p, "sketch_image_to_video")
	typePrompt(p, "Boats drift")
	wait(p, `.prompt-bar .file[title="Choose an image"]`)
	chooseInput(p, "Take 1 · A harbour")
	onPhoneAndLaptop(t, p, "form")
	queueFromBar(p)
	waitForBar(p)
	p.ClickOn(".go .button", 2)
	video := waitForTakes(t, ann, 2)[0]

	// Four variations.
	clickTile(p, "Take 1 · Boats drift")
	p.Click("^Variations$")
	p.When(`document.querySelector("[data-mode=variations] .estimate")?.innerText.includes("of GPU time")`)
	onPhoneAndLaptop(t, p, "variations")
	p.Click("^Queue 4 takes$")
	p.When(`!document.querySelector("dialog[open], [data-mode=variations]") && document.querySelector("[name=count]").value === "1"`)
	batch, seeds := waitForTakes(t, ann, 6)[:4], map[string]bool{video.Seed: true}
	slices.Reverse(batch)
	for _, take := range batch {
		if seeds[take.Seed] || take.Kind != "film" || take.Prompt != "Boats drift" || take.ShotTitle != "Boats drift" {
			t.Errorf("a variation is %+v", take)
		}
		seeds[take.Seed] = true
	}
	p.WaitText("Your variations are ready")
	onPhoneAndLaptop(t, p, "ready")

	// They step and play together, and one of them is heard.
	p.Click("^Compare variations$")
	for _, take := range batch {
		p.WaitText("Seed " + take.Seed)
	}
	p.WaitText(" of 48")
	p.Type(kb.Home + strings.Repeat(kb.ArrowRight, 5))
	becomes(t, p, framesTogether, "5,5,5,5")
	becomes(t, p, audible, "on,-,-,-")
	p.ClickOn(".variations .listen", 1)
	becomes(t, p, audible, "-,-,-,on")
	becomes(t, p, framesTogether, "5,5,5,5")
	p.Type("l")
	becomes(t, p, `[...document.querySelectorAll(".variations video")].every((v) => v.played.length > 0)`, "true")
	p.Type(kb.End + "3")
	becomes(t, p, framesTogether, "47,47,47,47")
	e2e.Until(t, 2*time.Minute, "the third is starred", func() bool { return waitForTakes(t, ann, 6)[1].Mark == "star" })
	onPhoneAndLaptop(t, p, "together")

	p.ClickOn(".variations figure:nth-child(3) figcaption button:last-child", 1)

	// The next shot, in two clicks from the player.
	checkSource := func(count int, prompt string) {
		t.Helper()
		var next struct {
			Prompt string
			From   []struct{ Kind, Take string }
		}
		ann.JSON(t, "GET", "/workshop/takes/"+waitForTakes(t, ann, count)[0].ID, nil, &next)
		if next.Prompt != prompt || len(next.From) != 1 || next.From[0].Kind != "frame" || next.From[0].Take != batch[2].ID {
			t.Errorf("the next shot is %+v, want %q from a frame of %s", next, prompt, batch[2].ID)
		}
	}
	playerMenu(p, "^Continue from this frame$")
	typePrompt(p, "A ferry")
	queueFromBar(p)
	checkSource(7, "A ferry")

	// In an image field, a video means its last frame.
	p.Click("^New shot$")
	typePrompt(p, "Gulls")
	p.ClickOn(".prompt-bar .file", 1)
	p.When(`document.querySelector(".picker .tiles").innerText.includes("Last frame")`)
	keep(p, "new-take-picker")
	clickInView(p, `.picker .tiles [title^="Take 4"]`)
	wait(p, `.prompt-bar .file[title^="Last frame of Take 4"]`)
	queueFromBar(p)
	checkSource(8, "Gulls")
}

// chooseFile gives a file field an image, as the browser's file chooser would.
const chooseFile = `new OffscreenCanvas(64, 64).getContext("2d").canvas.convertToBlob().then((image) => {
	const input = document.querySelector(".picker [type=file]"), transfer = new DataTransfer();
	transfer.items.add(new File([image], "<b>wall.png"));
	input.files = transfer.files;
	return String(input.dispatchEvent(new Event("change")));
})`

func TestNewTakeUploadsWarnsOfRepeatsAndVariesASetting(t *testing.T) {
	t.Parallel()
	a, ann, p := emptyFilm(t)
	set := func(name, value string) {
		p.Text(fmt.Sprintf(`Object.assign(document.querySelector(".prompt-bar [name=%s]"), { value: %q }).dispatchEvent(new Event("change", { bubbles: true })), ""`, name, value))
	}

	chooseTemplate(p, "sketch_image_to_video")
	typePrompt(p, "Rain")
	p.Click("^Queue$")
	p.WaitText("Start image: choose or upload an image.")
	p.Text(chooseFile)
	wait(p, ".prompt-bar .file img")
	chooseTemplate(p, "sketch_text_to_image")
	becomes(t, p, barPrompt, "Rain")
	openMoreSettings(p)
	typeSeed := func(value string) {
		p.Text(fmt.Sprintf(`Object.assign(document.querySelector(".prompt-bar [name=seed]"), { value: %q }).dispatchEvent(new Event("input", { bubbles: true })), ""`, value))
	}
	typeSeed("9007199254740993")
	p.WaitText("ComfyUI would round this seed.")
	keep(p, "new-take-rounded-seed")
	const seed = "1125899906842624"
	typeSeed(seed)
	queueFromBar(p)
	first := waitForTakes(t, ann, 1)[0]
	if first.Seed != seed {
		t.Errorf("the seed is %s, want %s", first.Seed, seed)
	}

	// The same values again.
	p.Click("^Queue$")
	p.WaitText("Queue anyway")
	onPhoneAndLaptop(t, p, "repeat-in-form")
	p.Click("^New seeds$")
	if got := waitForTakes(t, ann, 2)[0]; got.Seed == seed || got.Prompt != "Rain" {
		t.Errorf("the second take is %+v", got)
	}

	// The link in ComfyUI's notice opens Variations.
	p.Goto(a.URL + "/user001/workshop/film?variations=" + first.ID)
	wait(p, "[data-mode=variations]")
	set("vary", "Width")
	set("count", "3")
	for i, width := range []string{"128", "192", "256"} {
		set(fmt.Sprint("value-", i+1), width)
	}
	p.Goto(a.URL + "/user001/workshop/film?variations=" + first.ID) // The values are kept until they are queued.
	becomes(t, p, `[...document.querySelectorAll(".prompt-bar :is([name=vary], [name^=value-]:enabled)")].map((e) => e.value).sort()`, "128,192,256,Width")
	onPhoneAndLaptop(t, p, "vary-setting")
	p.Click("^Queue 3 takes$")
	for _, take := range waitForTakes(t, ann, 5)[:3] {
		if take.Seed != seed {
			t.Errorf("varying the width changed the seed to %s", take.Seed)
		}
	}

	// Three selected stills are compared in the same grid.
	p.WaitText("Your variations are ready")
	onPhoneAndLaptop(t, p, "takes")
	for _, n := range []string{"3", "4", "5"} {
		p.When(`((tile) => (tile?.focus(), tile))(document.querySelector('.tile [title^="Take ` + n + `"]'))`)
		p.Type(" ")
	}
	// Takes can finish out of order, so take 4 is made the newest, and is selected again.
	p.Text(`import(performance.getEntriesByType("resource").find((file) => file.name.includes("film/state.js")).name).then(({ state }) => {
		state.takes.sort((a, b) => (b.n === 4) - (a.n === 4));
		for (let i = 0; i < 2; i++) document.querySelector('.tile [aria-label^="Select Take 4"]').click();
		return "";
	})`)
	p.Click("^Compare$")
	for _, label := range []string{"Width 128", "Width 192", "Width 256"} {
		p.WaitText(label)
	}
	becomes(t, p, `[...document.querySelectorAll(".variations img")].map((img) => img.naturalWidth)`, "128,192,256")
	onPhoneAndLaptop(t, p, "stills")
}

func TestShapeCanFollowTheStartImageAndShowsTheCrop(t *testing.T) {
	t.Parallel()
	if _, err := exec.LookPath("ffmpeg"); err != nil {
		t.Skip("ffmpeg is not installed: cropping was not tested")
	}
	_, ann, p := emptyFilm(t)
	const size = `["width", "height"].map((name) => document.querySelector(".prompt-bar [name=" + name + "]").value)`
	p.WaitText("Video from an image")
	chooseTemplate(p, "sketch_image_to_video")
	typePrompt(p, "Rain")
	p.Text(chooseFile)
	wait(p, ".file .crop:not([hidden])")
	becomes(t, p, size, "384,216")
	chooseShape(p, "Start image")
	becomes(t, p, `new Set(`+size+`).size`, "1")
	becomes(t, p, `document.querySelector(".prompt-bar .crop").hidden`, "true")
	chooseShape(p, "9:16")
	wait(p, ".file .crop:not([hidden])")
	p.ClickOn(".prompt-bar [name=seconds]", 3)
	p.Type("0.52")
	p.WaitText("0.5 s, 12 frames at 24 fps")
	onPhoneAndLaptop(t, p, "crop")
	want := p.Text(`String(` + size + `)`)
	p.Text(recordFrames)
	queueFromBar(p)
	sent := mediatest.PNG(t, download(t, ann, e2e.Image{Filename: p.Text("extracted"), Type: "input"})).Bounds()
	if sent.Dx() != 37 || sent.Dy() != 64 {
		t.Errorf("the bar drew a portrait crop of a 64-pixel square, and sent %v", sent)
	}
	waitForTakes(t, ann, 1)
	var history map[string]struct{ Prompt []json.RawMessage }
	ann.JSON(t, "GET", "/history", nil, &history)
	width, height, _ := strings.Cut(want, ",")
	for _, job := range history {
		for _, value := range []string{`"width":` + width, `"height":` + height, `"length":12`} {
			if !strings.Contains(string(job.Prompt[2]), value) {
				t.Errorf("the job lacks %s: %s", value, job.Prompt[2])
			}
		}
	}
}
