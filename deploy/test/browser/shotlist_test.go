//go:build browser

package browser_test

import (
	"fmt"
	"strings"
	"testing"

	"github.com/chromedp/chromedp"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// undoMessage selects Undo beside a message, because an earlier one may still be shown.
func undoMessage(p *browser.Page, message string) {
	button := fmt.Sprintf(`[...document.querySelectorAll(".toast")].findLast((e) => e.textContent.includes(%q))?.querySelector("button")`, message)
	p.When("!!" + button)
	p.Text(button + `.click(), ""`)
}

// pasteHTML replaces the text of the focused field.
func pasteHTML(p *browser.Page, html string) {
	p.Text(fmt.Sprintf(`{
		const clipboardData = new DataTransfer();
		clipboardData.setData("text/html", %q);
		document.activeElement.select();
		String(document.activeElement.dispatchEvent(new ClipboardEvent("paste", { clipboardData })));
	}`, html))
}

func TestCopiedShotListKeepsItsStructure(t *testing.T) {
	t.Parallel()
	_, _, p := emptyFilm(t)
	p.Click("^Paste a shot list$")
	wait(p, "[name=shots]:focus")
	const (
		text    = `document.querySelector("[name=shots]").value`
		prompts = `[...document.querySelectorAll(".list-preview .rows span")].map((e) => e.lastChild.textContent).join("|")`
		outline = "1. **Drone shot**\n    - Boats drift.\n2. Gulls rise.\n\nMore?"
	)
	wordItem := func(level int, symbol, html string) string {
		return fmt.Sprintf("<p class=MsoListParagraph style='mso-list:l0 level%d lfo1'><![if !supportLists]><span\nstyle='mso-list:Ignore'>%s<span>&nbsp; </span></span><![endif]>%s<o:p></o:p></p>\n", level, symbol, html)
	}
	for _, html := range []string{
		wordItem(1, "1.", "<b>Drone </b><b>shot</b>") + wordItem(2, "o", "Boats\ndrift.") + wordItem(1, "2.", "Gulls rise.") + "<p class=MsoNormal>More?</p>",
		`<b style="font-weight:normal" id="docs-internal-guid-1"><ol><li><p><span style="font-weight:700">Drone shot</span></p></li>
			<ul><li><p>Boats drift.</p></li></ul><li><p>Gulls rise.</p></li></ol><p>More?<img src="missing" onerror="console.error(1)"></p></b>`,
	} {
		pasteHTML(p, html)
		becomes(t, p, text, outline)
		becomes(t, p, prompts, "Drone shot. Boats drift.|Gulls rise.")
		p.Type("z", chromedp.ModifierCtrl)
		becomes(t, p, text, "")
	}
	for _, html := range []string{
		strings.Repeat("<ul><li>Boats", 60),
		strings.Repeat("<li>Boats", 30_000),
		"<table><tr>" + strings.Repeat("<td rowspan=0 colspan=50>Boats", 5000) + strings.Repeat("<tr>", 5000),
	} {
		pasteHTML(p, html)
		p.WaitText("Pasted as plain text")
		becomes(t, p, text, "")
	}
	p.Text(`window.inputs = 0, document.activeElement.addEventListener("input", () => inputs++), ""`)
	for i, c := range [][2]string{
		{"<h3>Shot 1</h3><pre><code>Fog rolls in.\nA horn sounds.</code></pre><h3>Shot 2</h3><pre>Night falls.</pre><p>More?", "Fog rolls in. A horn sounds.|Night falls."},
		{"<h2>Shot 1</h2><p><strong>Action:</strong> Rain\n<strong>Length:</strong> 2s<h2>Shot 2</h2><p><strong>Action</strong>: Snow<br>Length: 3s", "Rain|Snow"},
		{"<table><tr><td>VIDEO<td>AUDIO<tr><td>A baker opens up.<td>Keys | bell<tr><td>Flour falls.<td></table>", "A baker opens up. AUDIO: Keys | bell|Flour falls."},
		{
			"<p>Here is your list.<ol><li><p><b>Drone Shot:</b> A ferry docks. (8s)<ul><li>Camera: Slow drift</ul><li><p><b>The rope</b> (3s)<ul><li>It tightens.<li>Camera: Handheld</ul></ol><p>More?",
			"Drone Shot: A ferry docks. Camera: Slow drift|The rope. It tightens. Camera: Handheld",
		},
	} {
		p.CopyAndPaste(c[0])
		becomes(t, p, prompts, c[1])
		becomes(t, p, "inputs", fmt.Sprint(i+1))
	}
	becomes(t, p, `[...document.querySelectorAll(".list-preview li")].map((e) => e.textContent).join("|")`, "Here is your list.|Shot time: 8s|Shot time: 3s|More?")
	keep(p, "shot-list-copied")
	if errors := p.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("the console has %v", errors)
	}
}

func TestShotListIsCorrectedInThePreviewAndUndone(t *testing.T) {
	t.Parallel()
	a, _, p := emptyFilm(t)
	instruct(t, a, "queue", "pause")
	p.Click("^Paste a shot list$")
	const rows = `[...document.querySelectorAll(".list-preview .rows label:has(:checked)")].map((e) => e.textContent).join("|")`
	pasteHTML(p, `<table><tr><td>#<td>Description<td>Sound<tr><td rowspan=2>1<td rowspan=2>Boats drift<td>Wind<tr><td>Horn
		<tr><td>2<td rowspan=2>Gulls rise<td>Cries<tr><td>3<td>Waves</table>`)
	becomes(t, p, rows, "Boats drift. Sound: Wind; Horn|Gulls rise. Sound: Cries|Gulls rise. Sound: Waves")
	pasteHTML(p, `<table><tr><td>Draft<td>2</table><ol><li>Boats drift.<ul><li>Slow pan</ul><li>Gulls rise.<ul><li>Static</ul></ol>`)
	becomes(t, p, rows, "Boats drift. Slow pan|Gulls rise. Static")
	pasteHTML(p, `<style>td { color: red }</style><h1>The Light</h1><table style="width: 100%">
		<tr><th>#<th>Size<th>Description<th>Voice-over
		<tr><td>1<td rowspan=2>Wide<td><p>Boats drift.</p><p>Rain falls.</p><td>It began
		<tr><td>2<td>"Gulls" &lt;b&gt;rise<td>They left
		<tr><td colspan=4>Night
		<tr><td>3<td><td>Fog rolls in<td>It ended</table><p>Bring a coat.</p>`)
	becomes(t, p, rows, `Boats drift. Rain falls. Size: Wide. Voice-over: It began|"Gulls" <b>rise. Size: Wide. Voice-over: They left|Fog rolls in. Voice-over: It ended`)
	becomes(t, p, `[...document.querySelectorAll(".list-preview li")].map((e) => e.textContent).join(" / ")`,
		"# The Light / | # | Size | Description | Voice-over | / | Night |  |  |  | / Bring a coat.")
	p.ClickOn(".list-preview .rows label:nth-child(2) input", 1)
	for _, width := range []int64{390, 1440} {
		p.Screen(width, 900, false)
		keep(p, fmt.Sprint("shot-list-", width))
		if overflow, barriers := p.Overflow(), p.Barriers(); overflow != "" || len(barriers) > 0 {
			t.Errorf("at %d px: %s %v", width, overflow, barriers)
		}
	}
	p.Text(`String(Object.assign(document.querySelector("[name='Take the prompt from']"), { value: "Voice-over" }).dispatchEvent(new Event("change")))`)
	becomes(t, p, rows, "It began. Size: Wide|It ended")
	p.ClickOn(".list-preview [name=Size]", 1)
	becomes(t, p, rows, "It began|It ended")
	p.Click("^Add 2 shots$")
	becomes(t, p, barPrompt, "It began")
	undoMessage(p, "Added 2 shots.")
	p.WaitText("Removed 2 shots.")

	pasteShots(p, "", 3) // Undo kept the text.
	chooseTemplate(p, "sketch_text_to_image")
	const waiting = `document.querySelectorAll("[data-job=waiting]").length`
	queue := func() {
		p.Click("^Queue shots$")
		p.Click("^Queue 3 takes$")
		becomes(t, p, waiting, "3")
		waitForNoDialog(t, p)
	}
	queue()
	undoMessage(p, "Queued 3 takes.")
	becomes(t, p, waiting, "0")
	queue()
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Cancel all waiting")
	becomes(t, p, waiting, "0")
	undoMessage(p, "Cancelled 3 waiting takes.")
	becomes(t, p, waiting, "3")

	// The jobs run while the request to cancel them is on its way. Undo would render them twice.
	p.Text(`{
		const send = fetch;
		window.fetch = async (url, options) => {
			if (options?.method === "POST" && /queue|cancel/.test(url)) await new Promise((resolve) => (window.deliver = resolve));
			return send(url, options);
		};
		"";
	}`)
	p.ClickOn(`[aria-label="Film actions"]`, 1)
	p.Click("^Cancel all waiting")
	p.When("!!window.deliver")
	instruct(t, a, "queue", "resume")
	becomes(t, p, waiting, "0")
	p.Text(`deliver(), ""`)
	p.WaitText("These takes are no longer waiting.")
	if errors := p.ConsoleErrors(); len(errors) > 0 {
		t.Errorf("the console has %v", errors)
	}
}
