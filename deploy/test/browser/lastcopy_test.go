//go:build browser

package browser_test

import (
	"crypto/sha256"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRemovingAServerAsksAboutItsOnlyCopies(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	hall := e2e.Hall(t)
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello"})
	annex := e2e.Start(t, e2e.Options{Roles: "gateway", Hall: hall, Name: "annex"})
	content := strings.Repeat("x", 300<<10) // too large for a table row
	a.Client("user001").JSON(t, "POST", "/userdata/notes.txt", content, nil)
	annex.Kill()
	ref := fmt.Sprintf("%x", sha256.Sum256([]byte(content)))
	if err := os.Remove(filepath.Join(a.StateDir, "blobs", "blobs", ref[:2], ref)); err != nil {
		t.Fatal(err)
	}

	p := instructor(t, a)
	showPage(p, "machines")
	e2e.Until(t, 2*time.Minute, "annex can be removed", func() bool {
		press(p, "Actions for annex")
		return strings.Contains(p.Read(`document.body.innerText`), "Remove permanently")
	})
	press(p, "Remove permanently")
	p.WaitText("annex may have the only copy of 1 file")
	press(p, "Remove")
	p.WaitText("Tick the box")
	keep(p, "remove-only-copies")
	p.Text(`document.querySelector("dialog [type=checkbox]").click(), ""`)
	press(p, "Remove")
	p.WaitText("Removed annex.")
}
