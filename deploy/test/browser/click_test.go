//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// watchUpdates sets window.updated once the page has parsed JSON that contains a text and has had
// two frames to draw it. It also removes the time limit on a press, which a busy machine could reach.
const watchUpdates = `(() => {
	const parse = JSON.parse, schedule = setTimeout;
	JSON.parse = (text) => {
		if (String(text).includes(%q)) requestAnimationFrame(() => requestAnimationFrame(() => (window.updated = true)));
		return parse(text);
	};
	Response.prototype.json = async function () { return JSON.parse(await this.text()); };
	window.setTimeout = (...args) => (["pointerdown", "keydown"].includes(window.event?.type) ? 0 : schedule(...args));
	return "";
})()`

// clickDuringUpdate holds a button down until the server's update, which contains marker, has arrived.
func clickDuringUpdate(p *browser.Page, button, marker string, update func()) {
	p.Text(fmt.Sprintf(watchUpdates, marker))
	p.ClickDuring(button, func() {
		update()
		p.When("window.updated")
	})
}

func TestLiveUpdateDoesNotLoseAClick(t *testing.T) {
	t.Parallel()
	a := start(t, usual)

	t.Run("dashboard", func(t *testing.T) {
		p := instructor(t, a)
		p.Click("^Queue")
		p.Click("^Finished")
		clickDuringUpdate(p, "^In the queue", `"prompt_id"`, func() { queue(t, a, "user002", 7) })
		wait(p, `[aria-label="Actions for SketchSlow by user002"]`)
	})
	t.Run("film", func(t *testing.T) {
		p := deskPage(t, a, "film")
		p.WaitText("What is your first shot?")
		clickDuringUpdate(p, "^Raise hand$", "back after lunch", func() {
			instruct(t, a, "queue", "pause", "--why", "back after lunch")
		})
		wait(p, "dialog[open]")
		p.WaitText("after lunch")
	})
	t.Run("upload", func(t *testing.T) {
		p := deskPage(t, a, "uploads")
		p.WaitText("Drop footage")
		p.Text(dropped)
		p.WaitText("4.2 MB of 14 MB")
		clickDuringUpdate(p, "^Cancel$", "8388608", func() { p.Text("String(goOn())") })
		p.When(`!document.querySelector("#coming li")`)
		if parts := p.Text("String(arrived)"); parts != "2" {
			t.Errorf("%s parts were uploaded, but Cancel was clicked during the second", parts)
		}
	})
	t.Run("keyboard", func(t *testing.T) {
		p := instructor(t, a)
		p.Click("^Queue")
		p.Click("^Finished")
		p.Text(fmt.Sprintf(watchUpdates, `"user":"user001"`))
		p.PressSpaceDuring("^In the queue", func() {
			queue(t, a, "user001", 8)
			p.When("window.updated")
		})
		wait(p, `[aria-label="Actions for SketchSlow by user001"]`)
	})
}

// complaints records the failures that the harness reports.
type complaints struct {
	testing.TB
	text string
}

func (c *complaints) Errorf(format string, args ...any) { c.text += fmt.Sprintf(format, args...) }
func (c *complaints) Fatalf(format string, args ...any) { c.Errorf(format, args...) }

// The harness's own clicks and keys must not depend on how fast the machine is.
func TestHarnessInputReachesItsTarget(t *testing.T) {
	t.Parallel()
	p := deskPage(t, start(t, usual), "help")
	p.WaitText("Raise hand")
	const setUp = `((event) => {
		document.body.replaceChildren(...["Wrong", "Right"].map((name) => {
			const button = Object.assign(document.createElement("button"), {textContent: name, id: name, onclick: () => clicks.push(name)});
			button.style.cssText = "display: block; height: 40px; margin: 0";
			return button;
		}));
		window.clicks = [];
		const banner = document.createElement("input");
		banner.style.cssText = "display: block; height: 40px; margin: 0";
		(event === "before" ? window : Right).addEventListener("pointerdown", () => document.body.prepend(banner), {capture: true, once: true});
		return "";
	})(%q)`
	for name, change := range map[string]string{
		"a banner":                `document.body.prepend(Wrong.cloneNode())`,
		"a banner that has ended": `document.body.prepend(Wrong.cloneNode()); await new Promise(requestAnimationFrame); document.body.firstChild.remove()`,
		"a redrawn page":          `document.body.replaceChildren(Right.cloneNode(true))`,
	} {
		p.Text(fmt.Sprintf(setUp, "during"))
		failed := &complaints{TB: t}
		p.In(failed).NothingMoves(name, func() { p.Text(`(async () => {` + change + `; return ""})()`) })
		if !strings.Contains(failed.text, `button "Right"`) {
			t.Errorf("after %s, NothingMoves reported %q", name, failed.text)
		}
	}
	for _, moment := range []string{"before", "during"} {
		for _, list := range []string{"", "toasts"} {
			p.Text(fmt.Sprintf(setUp, moment))
			p.Text(fmt.Sprintf("document.body.id = %q", list))
			failed := &complaints{TB: t}
			p.In(failed).Click("^Right$")
			if moved := strings.Contains(failed.text, "moved away"); moved != (list == "") {
				t.Errorf("with a banner %s the press in the list %q, the harness reported %q", moment, list, failed.text)
			}
			if got := p.Text("String(clicks)"); got != "Right" {
				t.Errorf("with a banner %s the press, the clicks were %q, want Right", moment, got)
			}
		}
	}

	p.Text(`((field) => {
		field.addEventListener("keydown", (event) => event.key === "Enter" && (event.preventDefault(), Wrong.focus()));
		field.focus();
		return "";
	})(document.querySelector("input"))`)
	p.Type("Café 1\r")
	if got := p.Text(`document.querySelector("input").value + "," + clicks`); got != "Café 1,Right" {
		t.Errorf("the field and the clicks are %q: a cancelled Enter must not press the button that has the focus next", got)
	}
}
