//go:build browser

package browser_test

import (
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// starNewStill makes a take of a saved workflow, stars it and returns its ID.
func starNewStill(t *testing.T, c *e2e.Client, shot string, colour int) string {
	t.Helper()
	c.JSON(t, "POST", "/userdata/workflows%2F"+shot+".json", `{"id":"`+shot+`","nodes":[]}`, nil)
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": shot}}}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(colour, 64, shot), "extra_data": extra}, nil)
	allEnded(t, c)
	var made struct{ Takes []struct{ ID string } }
	c.JSON(t, "GET", "/workshop/takes", nil, &made)
	c.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{made.Takes[0].ID}, "mark": "star"}, nil)
	return made.Takes[0].ID
}

func TestUpdateCutAndAddAClassmatesTake(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann, bob := a.Client("user001"), a.Client("user002")
	ann.JSON(t, "POST", "/workshop/cut", `{"clips":[]}`, nil)
	starNewStill(t, ann, "Harbour", 0x806040)
	ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{starNewStill(t, ann, "Rain", 0x406080)}}, nil)
	var cut map[string]any
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	cut["clips"].([]any)[0].(map[string]any)["out"] = 12
	ann.JSON(t, "POST", "/workshop/cut", cut, nil)
	starNewStill(t, ann, "Rain", 0x408060)
	starNewStill(t, ann, "Gulls", 0x604080)
	p := deskPage(t, a, "cut")
	p.ClickOn("[data-cut=updates]", 1)
	p.WaitText("Shot 2 · Rain\nUse take 2, now chosen, instead of take 1")
	everywhere(t, p, "cut-updates")
	for _, action := range []string{"^Render cut$", "^Export for editing$"} {
		p.Click(action)
		p.WaitText("Your cut is missing 3 updates from Film.")
		p.Click("^Cancel$")
	}
	const decline = ".cut-updates li:last-child button"
	p.ClickOn("[data-cut=updates]", 1)
	p.ClickOn(decline, 1)
	p.WaitText("2 updates from Film")
	p.ClickOn("[data-cut=undo]", 1)
	p.WaitText("3 updates from Film")
	p.ClickOn("[data-cut=updates]", 1)
	p.ClickOn(decline, 1)
	p.Click("^Update cut$")
	awaitCut(t, p, ann, "Harbour, take 1 0-72 0+72", "Rain, take 2 0-12 72+12")
	p.ClickOn("[data-cut=undo]", 1)
	awaitCut(t, p, ann, "Rain, take 1 0-12 0+12")
	p.Reload()
	p.WaitText("2 updates from Film")
	p.ClickOn(`[aria-label="More actions"]`, 1)
	p.Click("^Show declined updates$")
	p.WaitText("3 updates from Film")
	p.Click("^Render cut$")
	p.Click("^Render anyway$")
	p.When(`!!document.querySelector("[data-render]").dataset.render`)

	var share struct{ ID string }
	bob.JSON(t, "POST", "/workshop/takes/"+starNewStill(t, bob, "Keeper", 0x202020)+"/share", map[string]any{"class": true, "title": "Keeper"}, &share)
	p.Goto(p.Text(`new URL("shared", location.href).href`) + "#" + share.ID)
	p.Click("^Copy to my uploads$")
	p.WaitText("Added to your uploads")
	everywhere(t, p, "shared-added")
	p.Click("^Save as reference$")
	p.When(`document.activeElement.name === "reference"`)
	p.Type("Keeper\r")
	p.WaitText("Saved Keeper as a reference.")
	p.Click("^Copy to my uploads$")
	p.Click("^Add to cut$")
	p.WaitText("1 take added to your cut.")

	p.Goto(p.Text(`new URL("film", location.href).href`))
	p.Click("^Add shots")
	p.When(`!!document.querySelector("dialog [type=file]")`)
	p.Text(`((input, picked) => {
		picked.items.add(new File(['Shot number,Title,Prompt,Set aside,Title from prompt\n1,Door,"It\nopens",,\n'], "Shots.csv"));
		input.files = picked.files;
		return String(input.dispatchEvent(new Event("change")));
	})(document.querySelector("dialog [type=file]"), new DataTransfer())`)
	p.WaitText("Add 1 shot")
	everywhere(t, p, "shots-file")
}
