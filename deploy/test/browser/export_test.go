//go:build browser

package browser_test

import (
	"archive/zip"
	"fmt"
	"net/http"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRefusedExportSaysWhyAndDownloadsLater(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	c := a.Client("user001")
	keepResult(t, c, "", "clip.mp4", frames(t))
	// Larger than the buffers of a connection, so that a download stays open until it is read.
	c.JSON(t, "POST", "/userdata/workflows%2Flarge.json", fmt.Sprintf(`{"x":%q}`, strings.Repeat("x", 40<<20)), nil)
	p := browser.Open(t, browser.Options{URL: a.URL + "/user001/workshop/takes", User: c.User, Password: c.Pass, FrontendLabel: "export"})
	p.WaitText("Download all")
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
	p.ClickOn("#home", 1)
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
	p.ClickOn("#home", 1)
	keep(p, "export-started")
	e2e.Until(t, 2*time.Minute, "the browser has saved the ZIP", func() bool {
		archive, err := zip.OpenReader(filepath.Join(downloads, "user001 takes.zip"))
		return err == nil && archive.Close() == nil
	})
}
