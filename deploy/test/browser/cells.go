package browser

import (
	"encoding/json"
	"fmt"
	"regexp"
	"slices"
	"strings"

	"github.com/chromedp/cdproto/emulation"
	"github.com/chromedp/chromedp"
)

// Cell is one thing that a page says: a cell of a table, or a paragraph, an item,
// a heading, a label.
type Cell struct {
	Where string `json:"where"` // the section's heading, and the column's
	Text  string `json:"text"`
	Empty bool   `json:"empty"` // neither text nor anything to press or to look at
	Table bool   `json:"table"` // it stands under a heading that promises something
	Until bool   `json:"until"` // it speaks of something that is still to come
}

// cellsScript reads every cell that can be seen, with folded parts opened first.
// A block inside another is read by itself.
const cellsScript = `(() => {
  for (const d of document.querySelectorAll("details")) d.open = true;
  const isProse = (e) => e.closest(".manual article > :not(footer)"); // The manual quotes code, and introduces lists with a colon.
  const shown = (e) => !isProse(e) && (e.checkVisibility ? e.checkVisibility() : e.offsetParent !== null);
  const clean = (s) => (s || "").replace(/\s+/g, " ").trim();
  const section = (e) => clean(e.closest("section, dialog, form, main, body")?.querySelector("h1, h2, summary")?.textContent);
  const things = "button, progress, img, svg, canvas, video, input, select";
  const out = [];
  const say = (e, where, table) => out.push({ where, table, text: clean(e.innerText), until: !!e.querySelector("time[data-until]"),
    empty: clean(e.innerText) === "" && !e.querySelector(things) });
  for (const cell of document.querySelectorAll("td")) {
    if (!shown(cell)) continue;
    const head = cell.closest("table").tHead?.rows[0]?.cells[cell.cellIndex];
    const column = cell.colSpan > 1 || !head ? "" : clean(head.textContent);
    say(cell, [section(cell), column].filter(Boolean).join(" / "), column !== "" && column !== "Actions");
  }
  for (const e of document.querySelectorAll("h1, h2, h3, p, li, summary, label, header > *, pre, .count, .pill, button, option, time")) {
    if (shown(e) && !e.closest("td")) say(e, section(e), false);
  }
  for (const e of document.querySelectorAll("[title], [aria-label]")) {
    for (const name of ["title", "aria-label"]) {
      if (e.hasAttribute(name)) out.push({ where: section(e) + " / " + name, table: false, until: false, empty: false, text: clean(e.getAttribute(name)).replace(/^[0-9a-zA-Z-]+$/, "") });
    }
  }
  out.push({ where: "the tab", table: false, until: false, empty: false, text: document.title });
  return out;
})()`

// Cells are all that the page says now.
func (p *Page) Cells() []Cell {
	p.t.Helper()
	return look[[]Cell](p, "read what the page says", cellsScript)
}

// Doubts are what nobody should read on a page: words of a program where a value is
// missing, names that only machines know, promises that are not kept.
func Doubts(cells []Cell) (out []string) {
	for _, c := range cells {
		if why := c.doubt(); why != "" {
			out = append(out, fmt.Sprintf("%s: %s: %q", c.Where, why, c.Text))
		}
	}
	slices.Sort(out)
	return slices.Compact(out)
}

// rawIDs are ids that stand where a name belongs. The first eight signs of one are what
// people type, as an error id.
var rawIDs = regexp.MustCompile(`\b[0-9a-f]{8}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{4}-[0-9a-f]{12}\b|\b[0-9a-f]{16,}\b|\bn[A-Za-z0-9]{9,}CNTRL\b|\bn[0-9a-f]{16}\b`)

// words of a program.
var (
	missing = regexp.MustCompile(`\bNaN|undefined|\bnull\b|\[object |Invalid Date|%!|<nil>|<no value>|\bfunction ?\(|\b(1970|0001)-\d\d-\d\d`)
	broken  = regexp.MustCompile(`[:,;]$| [;:,](\s|$)|\(\)|;;|^[;:,]`)
	past    = regexp.MustCompile(`\bin (-|0 ?s\b)|\bago\b`)
)

func (c Cell) doubt() string {
	c.Text, _, _ = strings.Cut(c.Text, "#!/bin/bash") // a script to copy is no sentence
	switch {
	case c.Empty && c.Table:
		return "an empty cell under a heading that promises something"
	case missing.MatchString(c.Text):
		return "a value is missing"
	case rawIDs.MatchString(c.Text):
		return "an id where a name belongs"
	case broken.MatchString(c.Text):
		return "a sentence that ends before it says something"
	case c.Until && past.MatchString(c.Text):
		return "a time in the past for something to come"
	case strings.Contains(c.Text, "{{") || strings.Contains(c.Text, "${"):
		return "a template that was not filled in"
	}
	return ""
}

// Barriers are what axe-core finds: what somebody cannot use who does not see the page,
// sees little, or has no mouse.
func (p *Page) Barriers() (out []string) {
	p.t.Helper()
	p.StopAnimations()
	if p.Text(`typeof window.axe`) == "undefined" {
		script, err := axeScript()
		if err != nil {
			p.t.Fatal(err)
		}
		p.Text(script + `; ""`)
	}
	found := p.Text(`axe.run(document, { resultTypes: ["violations"] }).then((r) => JSON.stringify(r.violations.map((v) =>
		v.id + ": " + v.help + ", at " + v.nodes.slice(0, 3).map((n) => n.target.join(" ")).join(", "))))`)
	if err := json.Unmarshal([]byte(found), &out); err != nil {
		p.t.Fatalf("axe-core says %q: %v", found, err)
	}
	return out
}

// AsPhone makes the browser identify itself as an iPhone.
func (p *Page) AsPhone() {
	p.t.Helper()
	agent := "Mozilla/5.0 (iPhone; CPU iPhone OS 18_0 like Mac OS X) AppleWebKit/605.1.15 (KHTML, like Gecko) Version/18.0 Mobile/15E148 Safari/604.1"
	if _, err := chromedp.Call(p.ctx, emulation.SetUserAgentOverride, emulation.SetUserAgentOverrideParams{UserAgent: agent}); err != nil {
		p.t.Fatalf("change the user agent: %v", err)
	}
}

// Screen gives the tab a size, and the colours that somebody's system asks for. Nothing moves
// from then on: half-way between two colours no text can be read.
func (p *Page) Screen(width, height int64, dark bool) {
	p.t.Helper()
	colours := "light"
	if dark {
		colours = "dark"
	}
	if err := chromedp.Do(p.ctx, chromedp.EmulateViewport(width, height)); err != nil {
		p.t.Fatalf("change the size: %v", err)
	}
	_, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Features: []*emulation.MediaFeature{{Name: "prefers-color-scheme", Value: colours}, {Name: "prefers-reduced-motion", Value: "reduce"}}})
	if err != nil {
		p.t.Fatalf("change the colours: %v", err)
	}
}

// AsPaper applies the page's styles for printing, until the next call of Screen.
func (p *Page) AsPaper() {
	p.t.Helper()
	if _, err := chromedp.Call(p.ctx, emulation.SetEmulatedMedia, emulation.SetEmulatedMediaParams{Media: "print"}); err != nil {
		p.t.Fatalf("emulate printing: %v", err)
	}
}

// Overflow is how much wider than the tab the page is, in pixels: then parts of it are out of sight.
func (p *Page) Overflow() string {
	p.t.Helper()
	return strings.TrimPrefix(p.Text(`String(Math.max(0, document.documentElement.scrollWidth - innerWidth))`), "0")
}
