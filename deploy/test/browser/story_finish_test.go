//go:build browser

package browser_test

import (
	"archive/zip"
	"bytes"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
)

// The steps of the instructor's story after the class.

// overnightWidth is a multiple of 128. At other widths, x264 on a processor with AVX-512 does not
// encode the same frames the same way twice.
const overnightWidth = 384

func (c *story) renderOvernight(t *testing.T, board *browser.Page) {
	var starred []string
	for _, d := range c.drafts[:len(c.list)] {
		starred = append(starred, d.take.ID)
	}
	c.api.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": starred, "mark": "star"}, nil)
	p := c.open(t, c.api.Base+"/workshop/dailies")
	p.Screen(1440, 2400, false) // Only the rows near the window have tiles.
	for i, id := range starred {
		typeOvernight(p, id, "width", strconv.Itoa(overnightWidth))
		if i == 0 {
			c.screenshot(p, "overnight-request")
		}
		p.ClickOn(".prompt-bar .go .button", 1)
		waitForTonight(p, i+1)
	}

	sydney, err := time.LoadLocation(classZone)
	if err != nil {
		t.Fatal(err)
	}
	until := time.Now().Add(8 * time.Hour).In(sydney).Format("15:04")
	board.ClickOn(`a[href="#queue"]`, 1)
	board.Click("^Schedule overnight renders$")
	wait(board, "dialog [required]")
	board.Text(fmt.Sprintf(`document.querySelector("dialog [required]").value = %q`, until))
	board.Click("^Schedule$")
	board.WaitText(fmt.Sprintf("%d finished", len(starred)))
	c.screenshot(board, "overnight-done")

	p.When(fmt.Sprintf(`document.querySelectorAll(".tile .again").length === %d`, len(starred)))
	p.WaitQuiet()
	c.screenshot(p, "overnight-results")
	var pairs []string
	for _, id := range readJSON[[]string](t, p, `[...document.querySelectorAll(".tile:has(.again)")].map((tile) => tile.dataset.take)`) {
		pairs = append(pairs, id+"+"+comparedWithDraft(p, id))
		p.ClickOn(".player [data-letter=A] .star", 1)
		closePlayer(p)
	}
	waitUntilSaved(p)
	p.WaitQuiet()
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

func (c *story) export(t *testing.T, _ *browser.Page) {
	code, _, archive, err := c.api.Do("GET", "/workshop/takes/home.zip", nil)
	if err != nil || code != http.StatusOK {
		t.Fatalf("the export answered %d, %v", code, err)
	}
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

// unpack puts what is for a ComfyUI into its folder, and the takes beside it, whose names it returns.
func unpack(t *testing.T, raw []byte, folder string) (takes []string) {
	t.Helper()
	z, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range z.File {
		to := filepath.Join(folder, "..", f.Name)
		if in, ok := strings.CutPrefix(f.Name, "ComfyUI/"); ok {
			to = filepath.Join(folder, in)
		} else if take, ok := strings.CutPrefix(f.Name, "Takes/"); ok && filepath.Ext(take) != ".latent" {
			takes = append(takes, take)
		}
		r, err := f.Open()
		if err != nil {
			t.Fatal(err)
		}
		body, err := io.ReadAll(r)
		if err == nil {
			err = os.MkdirAll(filepath.Dir(to), 0o755)
		}
		if err == nil {
			err = os.WriteFile(to, body, 0o644)
		}
		if err != nil {
			t.Fatalf("%s: %v", f.Name, err)
		}
	}
	return takes
}
