//go:build browser

package browser_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
)

// Every cell of the dashboard says what is so, whatever is so.
func TestEveryCellOfTheDashboard(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	for name, change := range map[string]func(*status.View){
		"the middle of a class": nil,
		"before anybody came": func(v *status.View) {
			*v = status.View{Now: v.Now, Head: status.Head{Node: "mello", Leader: "mello", Voters: 1, Mode: "fair"}}
		},
		"no GPU": func(v *status.View) { v.Workers = nil },
		"no leader": func(v *status.View) {
			v.Head.Leader, v.Head.Ready, v.Head.ReadOnly = "", false, "There is no leader, so nothing can be queued or changed."
		},
		"a GPU machine's page": func(v *status.View) {
			v.Head.Via, v.Head.Seen, v.Head.ReadOnly = "mello", v.Now-2000, "This machine only runs jobs."
		},
	} {
		t.Run(name, func(t *testing.T) {
			url := show(t, class{change}, pictures())
			var cells []browser.Cell
			var p *browser.Page
			for page, wants := range map[string]string{"": "ComfyuME", "#queue": "In the queue", "#machines": "All machines", "#activity": "Activity log", "#people": "Add people"} {
				if p == nil {
					p = browser.Open(t, browser.Options{URL: url + "/" + page, FrontendLabel: name})
				} else {
					p.Text(`history.replaceState(null, "", "/` + page + `"), ""`)
					p.Reload()
				}
				p.WaitText(wants)
				if change == nil && page == "" {
					p.WaitText("user003")
					p.Text(`document.getElementById("tile-user003").click(), ""`) // the side panel, with what was refused
					p.WaitText("Error ID 1a2b3c4d")
				}
				cells = append(cells, p.Cells()...)
				quiet(t, p)
				keep(p, "cells "+name+strings.Replace(page, "#", " ", 1))
			}
			if len(cells) < 60 {
				t.Errorf("only %d cells were read", len(cells))
			}
			for _, doubt := range browser.Doubts(cells) {
				t.Error(doubt)
			}
		})
	}
}

// What nobody should read is noticed, and what people write is not.
func TestDoubts(t *testing.T) {
	for _, c := range []browser.Cell{
		{Text: "in NaNd, runs 1m55"},
		{Text: "undefined running"},
		{Text: "null"},
		{Text: "[object Object]"},
		{Text: "Invalid Date"},
		{Text: "%!d(string=x)"},
		{Text: "<nil>"},
		{Text: "last seen 1970-01-01"},
		{Text: "cancelled job user001/1a2b3c01-5b1c-4e0a-9d3f-6c2a71be0001"},
		{Text: "node nVWx7yZaQ11CNTRL does not answer"},
		{Text: "leader n0123456789abcdef"},
		{Text: "no ComfyUI answers (1 known):"},
		{Text: "the folder ; is empty"},
		{Text: "node x ()"},
		{Empty: true, Table: true},
		{Text: "in 0s", Until: true},
		{Text: "2m ago", Until: true},
	} {
		if len(browser.Doubts([]browser.Cell{c})) == 0 {
			t.Errorf("%+v passes", c)
		}
	}
	if d := browser.Doubts([]browser.Cell{
		{Text: "-", Table: true},
		{Empty: true},
		{Text: "in 3m12, runs 40s", Until: true},
		{Text: "any moment", Until: true},
		{Text: "annulled: 12:30, 1a2b3c4d"},
		{Text: "0 waiting"},
		{Text: "finance"},
		{Text: "ltx-2-19b-distilled.safetensors"},
		{Text: "paused by admin: lunch until 13:00"},
	}); len(d) > 0 {
		t.Errorf("what is well is doubted: %q", d)
	}
}
