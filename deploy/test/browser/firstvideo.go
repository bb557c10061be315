package browser

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"time"
)

// FirstVideo holds what an instructor needs to get from a new server to a video on a rented GPU.
type FirstVideo struct {
	Workflow             string // the path of a workflow that saves a video; "" if there are templates
	VerdaID, VerdaSecret string
	Budget               string
	Containers           bool              // instead of machines
	GPUType              string            // "" keeps the recommended type
	Timeout              time.Duration     // for the whole rental
	Seen                 func(name string) // optional; called at each screen that is worth a screenshot
}

// Effort counts what a person did. Choosing from a list is two clicks; moving between fields is none.
type Effort struct{ Clicks, Values, Files int }

func (e Effort) String() string {
	return fmt.Sprintf("clicks: %d, values typed: %d, files chosen: %d", e.Clicks, e.Values, e.Files)
}

// MakeFirstVideo follows the checklist until the video is playing, and leaves the player open. Open
// the page at a new server's /admin/ with the instructor's password. That sign-in is included in the count.
func (p *Page) MakeFirstVideo(v FirstVideo) Effort {
	p.t.Helper()
	effort := p.OrderFirstVideo(v)
	v.see("trying")
	p.WaitRehearsalVideo(v.Timeout)
	v.see("video")
	return effort
}

func (v FirstVideo) see(screen string) {
	if v.Seen != nil {
		v.Seen(screen)
	}
}

// OrderFirstVideo is MakeFirstVideo up to the confirmation of Rehearse.
func (p *Page) OrderFirstVideo(v FirstVideo) Effort {
	p.t.Helper()
	c := countedPage{p, Effort{Clicks: 1, Values: 2}}
	c.prepareClass()
	if v.Workflow != "" {
		c.takeNextStep("Add a template")
		c.chooseFile(v.Workflow)
		c.confirm()
	}

	c.takeNextStep("Add a GPU")
	p.Click("^Rent from Verda")
	c.Clicks++
	c.fill("Client ID", v.VerdaID)
	c.fill("Client secret", v.VerdaSecret)
	p.ClickOn("dialog[open] [data-yes]", 1) // Plan the course opens next.
	c.Clicks++

	c.fill("First day", time.Now().AddDate(0, 0, 3).Format(time.DateOnly))
	if v.Budget != "" {
		c.fill("Budget", v.Budget)
	}
	if v.Containers || v.GPUType != "" {
		c.Clicks++ // Advanced
	}
	if v.Containers {
		c.setField("Rent as", "containers")
		c.Clicks += 2
	}
	if v.GPUType != "" {
		c.setField("GPU type", v.GPUType)
		c.Clicks += 2
	}
	p.When(`document.querySelector(".renting-form:not([aria-busy]) .course-estimate")`)
	v.see("plan")
	c.confirm()

	c.takeNextStep("Rehearse")
	p.WaitText("Expected cost: about")
	v.see("price")
	c.confirm()
	return c.Effort
}

// WaitRehearsalVideo waits on the checklist until Rehearse has ended and its video is playing.
func (p *Page) WaitRehearsalVideo(timeout time.Duration) {
	p.t.Helper()
	deadline := time.Now().Add(timeout)
	for p.Text(`String(Boolean(document.querySelector("dialog.player")))`) != "true" {
		if time.Now().After(deadline) || p.Text(`String(Boolean(document.querySelector(".attempt[data-failed]")))`) == "true" {
			p.Explain()
			p.t.Fatalf("no video was played: %s", p.Text(`import(new URL("plan.js", document.querySelector("script[src$='app.js']").src)).then(({ plan }) => JSON.stringify([plan?.rent_check, plan?.rehearsal]))`))
		}
		p.When(fmt.Sprintf(`document.querySelector("dialog.player, .attempt[data-failed]") || Date.now() > %d`, time.Now().Add(5*time.Second).UnixMilli()))
	}
	// Screen asks for reduced motion, which turns autoplay off.
	if p.Text(`String(matchMedia("(prefers-reduced-motion: reduce)").matches)`) == "true" {
		p.ClickOn(`dialog.player [aria-label="Play"]`, 1)
	}
	p.When(`[...document.querySelectorAll("dialog.player video")].some((v) => v.videoWidth && v.played.length && v.played.end(0) > v.played.start(0))`)
}

type countedPage struct {
	*Page
	Effort
}

// prepareClass names the course, sets the time zone and adds people, unless an import has done so.
func (c *countedPage) prepareClass() {
	c.When(`document.querySelector(".checklist [data-look=main]")`)
	isOpen := func(step string) bool {
		return c.Text(fmt.Sprintf(`String(Boolean(document.querySelector("[data-step=%s]:not([data-done])")))`, step)) == "true"
	}
	if isOpen("course") {
		c.takeNextStep("Name the course")
		c.fill("Title", "AI Filmmaking")
		c.confirm()
	}
	if isOpen("zone") {
		c.takeNextStep("Set the time zone")
	}
	if isOpen("people") {
		c.takeNextStep("Add people")
		var names []string
		for i := range 20 {
			names = append(names, fmt.Sprintf("Wei%c Example", 'a'+i))
		}
		c.fill("Paste names", strings.Join(names, "\n"))
		c.WaitText("20 people to add")
		c.ClickOn("dialog[open] [data-yes]:enabled", 1)
		c.When(`document.querySelector("dialog[open] .cards")`)
		c.ClickOn(`dialog[open] [aria-label="Close"]`, 1)
		c.When(`!document.querySelector("dialog.dialog")`)
		c.Clicks += 2
	}
}

// takeNextStep waits until the checklist highlights a button, and presses it.
func (c *countedPage) takeNextStep(label string) {
	c.When(fmt.Sprintf(`document.querySelector(".checklist [data-look=main]")?.innerText === %q`, label))
	c.ClickOn(".checklist [data-look=main]", 1)
	c.Clicks++
}

func (c *countedPage) confirm() {
	c.When(`!document.querySelector(".renting-form[aria-busy]")`)
	c.ClickOn("dialog[open] [data-yes]:enabled", 1)
	c.When(`!document.querySelector("dialog.dialog")`)
	c.Clicks++
}

func (c *countedPage) fill(label, value string) {
	c.setField(label, value)
	c.Values++
}

func (c *countedPage) setField(label, value string) {
	field := fmt.Sprintf(`[...document.querySelectorAll("dialog[open] label")].find((l) => l.textContent.startsWith(%q))?.control`, label)
	c.When(field)
	c.Text(fmt.Sprintf(`Object.assign(%s, { value: %q }).dispatchEvent(new Event("input", { bubbles: true })), ""`, field, value))
}

// chooseFile simulates opening the file chooser and selecting a file.
func (c *countedPage) chooseFile(path string) {
	content, err := os.ReadFile(path)
	if err != nil {
		c.t.Fatal(err)
	}
	c.Text(fmt.Sprintf(`((transfer) => {
		transfer.items.add(new File([%q], %q));
		const picker = Object.assign(document.getElementById("template-files"), { click() {} });
		[...document.querySelectorAll(".option")].find((b) => b.innerText.startsWith("Upload")).click();
		Object.assign(picker, { files: transfer.files }).dispatchEvent(new Event("change"));
		return "";
	})(new DataTransfer())`, content, filepath.Base(path)))
	c.Clicks++
	c.Files++
}
