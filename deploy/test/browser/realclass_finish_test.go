//go:build real

package browser_test

import (
	"fmt"
	"net/http"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The steps of TestRealClass after the class.

// overnightWidth is a multiple of 128. At other widths, x264 on a processor with AVX-512 does not
// encode the same frames the same way twice.
const overnightWidth = 384

func (c *realClass) renderOvernight(t *testing.T) {
	var starred []string
	for _, d := range c.drafts[:len(c.list)] {
		starred = append(starred, d.take.ID)
	}
	c.api.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": starred, "mark": "star"}, nil)
	p := c.open(t, c.api.Base+"/workshop/dailies")
	for i := range starred {
		p.Click("^Render 1 take tonight$")
		p.ClickOn("dialog [name=width]", 1)
		p.Type(strconv.Itoa(overnightWidth))
		if i == 0 {
			c.screenshot(p, "overnight-request")
		}
		p.Type(kb.Enter)
		waitFor(t, p, "the request is listed", fmt.Sprintf(`document.querySelectorAll(".daily").length === %d`, i+1))
	}

	sydney, err := time.LoadLocation(classZone)
	if err != nil {
		t.Fatal(err)
	}
	until := time.Now().Add(8 * time.Hour).In(sydney).Format("15:04")
	board := c.board.In(t)
	board.ClickOn(`a[href="#queue"]`, 1)
	board.Click("^Schedule overnight renders$")
	wait(board, "dialog [required]")
	board.Text(fmt.Sprintf(`document.querySelector("dialog [required]").value = %q`, until))
	board.Click("^Schedule$")
	board.WaitText(fmt.Sprintf("%d finished", len(starred)))
	c.screenshot(board, "overnight-done")

	p.Reload()
	p.WaitText("until " + until)
	p.WaitText("Download with contact sheet")
	p.WaitQuiet()
	c.screenshot(p, "overnight-results")
	pairs := readJSON[[]string](t, p, `[...document.querySelectorAll('.daily a[href^="takes#"]')].map((a) => a.hash.slice(1))`)
	takes := c.takes(t)
	for _, d := range c.drafts[:len(c.list)] {
		i := slices.IndexFunc(takes, func(take classTake) bool { return slices.Contains(pairs, take.ID+"+"+d.take.ID) })
		if i < 0 {
			t.Fatalf("%s: no render is paired with the draft", d.name)
		}
		if got := takes[i]; got.Seed != d.seed || got.Prompt != d.prompt || got.Shot != d.name {
			t.Errorf("%s: the draft %+v is paired with %+v", d.name, d.take, got)
		}
		file := writeTemp(t, download(t, c.api, takes[i].File))
		width := runTool(t, "ffprobe", "-v", "error", "-select_streams", "v", "-show_entries", "stream=width", "-of", "csv=p=0", file)
		if strings.TrimSpace(width) != strconv.Itoa(overnightWidth) {
			t.Errorf("%s: the overnight render is %q pixels wide, want %d", d.name, width, overnightWidth)
		}
		c.overnight = append(c.overnight, takes[i])
	}
}

func (c *realClass) export(t *testing.T) {
	code, _, archive, err := c.api.Do("GET", "/workshop/takes/home.zip", nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("the export answered %d, %v", code, err)
	}
	c.home = c.folder(t, "export/ComfyUI")
	c.exported = unpack(t, archive, c.home)
	if want := len(c.drafts) + len(c.overnight); len(c.exported) != want {
		t.Errorf("exported %q, want %d takes", c.exported, want)
	}
	edl := fileText(t, filepath.Join(c.home, "..", "Starred films.edl"))
	table := fileText(t, filepath.Join(c.home, "..", "Takes.csv"))
	for _, d := range c.drafts {
		if !strings.Contains(table, d.prompt) || !strings.Contains(table, ","+d.seed+",") {
			t.Errorf("Takes.csv lacks %q with seed %s:\n%s", d.prompt, d.seed, table)
		}
	}
	for _, final := range c.overnight {
		if name := final.File.Filename; filepath.Ext(name) == ".mp4" && !strings.Contains(edl, name) {
			t.Errorf("the EDL lacks the overnight render %s:\n%s", name, edl)
		}
	}
	sheet := c.open(t, "file://"+filepath.Join(c.home, "..", "Contact%20sheet.html"))
	sheet.WaitText(c.drafts[0].seed)
	c.screenshot(sheet, "contact-sheet")
}

// rerunInPlainComfyUI opens each exported workflow in a plain ComfyUI, with that ComfyUI's own
// frontend, and compares the decoded result with the take.
func (c *realClass) rerunInPlainComfyUI(t *testing.T) {
	c.agent.Stop(t)
	plain := c.startPlainComfyUI(t, c.home)
	p := browser.Open(t, browser.Options{URL: plain.Base, FrontendLabel: "plain ComfyUI"})
	p.WaitAppReady()
	p.CloseDialogs()
	for _, name := range c.exported {
		workflow := strings.TrimSuffix(name, filepath.Ext(name)) + ".json"
		p.LoadGraph(fileText(t, filepath.Join(c.home, "user/default/workflows/Takes", workflow)))
		var queued struct {
			ID string `json:"prompt_id"`
		}
		plain.JSON(t, "POST", "/prompt", p.Text(`app.graphToPrompt().then((p) => JSON.stringify({ prompt: p.output }))`), &queued)
		got := decodedStreams(t, writeTemp(t, savedFile(t, plain, queued.ID)))
		want := decodedStreams(t, filepath.Join(c.home, "../Takes", name))
		switch {
		case got != want:
			t.Errorf("%s: plain ComfyUI made\n%sbut the take has\n%s", name, got, want)
		case filepath.Ext(name) == ".mp4" && !strings.Contains(want, ",a,"):
			t.Errorf("%s has no audio:\n%s", name, want)
		default:
			c.identical++
		}
	}
	c.screenshot(p, "plain-comfyui")
}

// savedFile waits for a job to finish and returns the one file that it saved.
func savedFile(t *testing.T, c *e2e.Client, id string) []byte {
	t.Helper()
	var history map[string]struct {
		Status  any
		Outputs map[string]struct{ Images []e2e.Image }
	}
	e2e.Until(t, classTimeout, "the job has finished", func() bool {
		c.JSON(t, "GET", "/history/"+id, nil, &history)
		return len(history) > 0
	})
	var saved []e2e.Image
	for _, output := range history[id].Outputs {
		saved = append(saved, output.Images...)
	}
	if len(saved) != 1 {
		t.Fatalf("the job saved %v: %v", saved, history[id].Status)
	}
	return download(t, c, saved[0])
}

func download(t *testing.T, c *e2e.Client, file e2e.Image) []byte {
	t.Helper()
	code, _, content, err := c.Do("GET", file.Path(), nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("%s answered %d, %v", file.Path(), code, err)
	}
	return content
}
