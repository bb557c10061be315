//go:build browser

package browser_test

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

func TestRefusedExportSaysWhyAndDownloadsLater(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	c := a.Client("user001")
	keepResult(t, c, "", "clip.mp4", frames(t))
	// Larger than the buffers of a connection, so that a download stays open until it is read.
	c.JSON(t, "POST", "/userdata/workflows%2Flarge.json", fmt.Sprintf(`{"x":%q}`, strings.Repeat("x", 40<<20)), nil)
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/film", User: c.User, Password: c.Pass, FrontendLabel: "export"})
	waitForTiles(p, 1)
	downloads := p.SaveDownloads()

	var open []*http.Response
	for range 3 {
		req, err := http.NewRequestWithContext(t.Context(), "GET", c.Base+"/workshop/takes/home.zip", nil)
		if err != nil {
			t.Fatal(err)
		}
		req.SetBasicAuth(c.User, c.Pass)
		resp, err := http.DefaultClient.Do(req)
		if err != nil || resp.StatusCode != http.StatusOK {
			t.Fatal(resp, err)
		}
		open = append(open, resp)
	}
	chooseFilmAction(p, "Download all")
	p.WaitText("You already have 3 exports downloading.")
	keep(p, "export-refused")

	for _, resp := range open {
		if err := resp.Body.Close(); err != nil {
			t.Fatal(err)
		}
	}
	e2e.Until(t, time.Minute, "a cancelled download has freed its slot", func() bool {
		code, _, _, err := c.Do("GET", "/workshop/takes/home.zip?check=1", nil)
		return err == nil && code == http.StatusOK
	})
	chooseFilmAction(p, "Download all")
	keep(p, "export-started")
	e2e.Until(t, 2*time.Minute, "the browser has saved the ZIP", func() bool {
		archive, err := zip.OpenReader(filepath.Join(downloads, "user001 takes.zip"))
		return err == nil && archive.Close() == nil
	})
}

func TestExportForEditing(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	c := a.Client("user001")
	keepResult(t, c, "", "harbour.mp4", append(mediatest.Clip{}.Bytes(t), "\xff\xff\xff\xffjunk"...)) // playable, but it can't be cleaned
	var list struct{ Takes []struct{ ID string } }
	c.JSON(t, "GET", "/workshop/takes", nil, &list)
	id := list.Takes[0].ID
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/film", User: c.User, Password: c.Pass, FrontendLabel: "export"})
	waitForTiles(p, 1)
	downloads := p.SaveDownloads()
	chooseFilmAction(p, "Export for editing")
	p.ClickOn("dialog[open] [data-yes]", 1)
	p.WaitText("Your cut has no clips yet.")

	c.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": []string{id}, "mark": "star"}, nil)
	c.JSON(t, "POST", "/workshop/takes/note", map[string]any{"id": id, "note": "warmer light"}, nil)
	p.ClickOn("dialog[open] [type=checkbox]", 1)
	p.ClickOn("dialog[open] [data-yes]", 1)
	p.WaitText("Metadata can't be removed from: harbour.mp4")
	keep(p, "export-for-editing")
	p.Screen(390, 844, false)
	keep(p, "export-for-editing-phone")
	p.ClickOn("dialog[open] [data-yes]", 1)
	var edl []byte
	e2e.Until(t, 2*time.Minute, "the browser has saved the ZIP", func() bool {
		archive, err := zip.OpenReader(filepath.Join(downloads, "Untitled film for editing.zip"))
		if err != nil {
			return false
		}
		edl, err = fs.ReadFile(archive, "Cut.edl")
		return errors.Join(err, archive.Close()) == nil
	})
	keep(p, "export-for-editing-started")
	if !strings.Contains(string(edl), "* COMMENT: warmer light") {
		t.Errorf("the EDL lacks the note that was asked for:\n%s", edl)
	}
}
