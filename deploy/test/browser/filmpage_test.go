//go:build browser

package browser_test

import (
	"fmt"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// Steps on the Film page.

const barPrompt = `document.querySelector(".prompt-bar .text textarea").value`

// waitForBar waits until the prompt bar has loaded its form.
func waitForBar(p *browser.Page) {
	wait(p, ".prompt-bar:not([aria-busy]) .go .button:not([hidden], [aria-busy])")
}

// chooseTemplate takes a file name without .json.
func chooseTemplate(p *browser.Page, name string) {
	wait(p, ".prompt-bar:not([aria-busy])")
	p.ClickOn(".prompt-bar .template", 1)
	clickInView(p, `.panel [data-template="`+name+`.json"]`)
	wait(p, ".prompt-bar .panel[hidden]")
	wait(p, ".prompt-bar:not([aria-busy])")
}

// chooseInput chooses the prompt bar's first file by the beginning of its name.
func chooseInput(p *browser.Page, name string) {
	waitForBar(p)
	p.ClickOn(".prompt-bar .file:first-child", 1)
	clickInView(p, fmt.Sprintf(`.panel .picker .tiles [title^=%q]`, name))
	wait(p, fmt.Sprintf(`.prompt-bar .file[title*=%q]`, name))
}

// queueFromBar selects Queue, and waits for the confirmation.
func queueFromBar(p *browser.Page) {
	waitForBar(p)
	p.Text(`document.querySelector("#toasts").replaceChildren(), ""`)
	p.ClickOn(".prompt-bar .go .button", 1)
	p.When(`document.querySelector("#toasts").textContent.includes("Queued")`)
}

// selectShot makes a shot the prompt bar's target.
func selectShot(p *browser.Page, title string) {
	clickInView(p, fmt.Sprintf(`.shot h2[title=%q]`, title))
	p.When(fmt.Sprintf(`document.querySelector(".target b").textContent === %q`, title))
	wait(p, ".prompt-bar:not([aria-busy])")
}

// clickTile clicks the take whose name begins so, as in "Take 2 · Harbour". It scrolls until its row is drawn.
func clickTile(p *browser.Page, name string) {
	selector := fmt.Sprintf(`.tile .picture[title^=%q]`, name)
	p.When(fmt.Sprintf(`((tile, rows) => {
		(tile ?? rows[(window.rowsTried = (window.rowsTried ?? 0) + 1) %% rows.length])?.scrollIntoView({ block: "center" });
		return tile;
	})(document.querySelector(%q), document.querySelectorAll(".takes:empty"))`, selector))
	p.ClickOn(selector, 1)
}

// clickInView first scrolls an element out from under the page's bars.
func clickInView(p *browser.Page, selector string) {
	p.When(fmt.Sprintf(`((e) => e && (e.scrollIntoView({ block: "center" }), true))(document.querySelector(%q))`, selector))
	p.ClickOn(selector, 1)
}

// typePrompt replaces the prompt, which must have the focus.
func typePrompt(p *browser.Page, text string) {
	waitForBar(p)
	p.When(`document.activeElement.matches(".prompt-bar .text textarea")`)
	p.Text(`document.activeElement.select(), ""`)
	p.Type(text)
}

func openMoreSettings(p *browser.Page) {
	waitForBar(p)
	p.ClickOn(`.prompt-bar [aria-label="More settings"]`, 1)
	wait(p, ".prompt-bar .panel:not([hidden])")
}

// chooseShape sets the shape under More settings.
func chooseShape(p *browser.Page, name string) {
	wait(p, "[name=shape]")
	p.Text(fmt.Sprintf(`{ const shape = document.querySelector("[name=shape]");
		shape.value = [...shape.options].find((option) => option.text === %q).value;
		String(shape.dispatchEvent(new Event("change", { bubbles: true }))) }`, name))
}
