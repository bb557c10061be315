//go:build browser

package browser_test

import (
	"bytes"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/chromedp/chromedp/kb"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// shareFile stores a file as a take and shares it with the instructor under its name. It returns the share's ID.
func shareFile(t testing.TB, c *e2e.Client, name string, content []byte) string {
	t.Helper()
	upload(t, c, map[string]string{"type": "output"}, name, content)
	var list struct {
		Takes []struct {
			ID   string
			File struct{ Filename string }
		}
	}
	c.JSON(t, "GET", "/workshop/takes", nil, &list)
	for _, take := range list.Takes {
		if take.File.Filename == name {
			var share struct{ ID string }
			c.JSON(t, "POST", "/workshop/takes/"+url.PathEscape(take.ID)+"/share", map[string]any{"instructor": true, "title": name}, &share)
			return share.ID
		}
	}
	t.Fatalf("%s did not become a take", name)
	return ""
}

// projectorLink stores a playlist and returns the link that plays it.
func projectorLink(t testing.TB, admin *e2e.Client, playlist []string) string {
	t.Helper()
	admin.JSON(t, "POST", "/api/shares/playlist", map[string]any{"shares": playlist}, nil)
	var link struct{ URL string }
	admin.JSON(t, "POST", "/api/projector", struct{}{}, &link)
	return link.URL
}

// holdEachTake presses Pause as soon as a take or its error appears, so that a slow test cannot miss it.
const holdEachTake = `(() => {
	let held;
	new MutationObserver(() => {
		const caption = document.querySelector(".caption").textContent;
		if (caption === held || !document.querySelector("[data-phase=clip], [data-phase=error]")) return;
		held = caption;
		document.querySelector(".transport .play").click();
	}).observe(document.querySelector(".viewer"), { attributeFilter: ["data-phase"] });
	return "";
})()`

// The projector plays in a browser that has never signed in. It goes on by itself after a clip, says when one cannot be
// played, and drops a take that is withdrawn while it is on screen.
func TestProjector(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	picture, err := os.ReadFile("../../guide/images/compare.jpg")
	if err != nil {
		t.Fatal(err)
	}
	unplayable := bytes.ReplaceAll(frames(t), []byte("vp09"), []byte("none"))
	playlist := []string{shareFile(t, ann, "first.mp4", frames(t)), shareFile(t, ann, "corrupt.mp4", unplayable), shareFile(t, ann, "still.jpg", picture)}
	address := projectorLink(t, &e2e.Client{Base: a.URL + "/admin", User: "admin", Pass: "secret-admin"}, playlist)
	p := browser.Open(t, browser.Options{URL: address, FrontendLabel: "projector"})
	becomes := func(what, expression string) {
		t.Helper()
		e2e.Until(t, time.Minute, what, func() bool { return p.Read("String(Boolean("+expression+"))") == "true" })
	}
	p.WaitText("3 takes")
	p.Text(`localStorage["workshop.muted"] = "true"`)
	p.Reload()
	p.WaitText("3 takes")
	if strings.Contains(p.Location(), "#") {
		t.Error("the room can read the pass in the address bar")
	}
	look(t, p, "projector-opening")
	p.ClickOn("[name=titles]", 1)
	p.Text(holdEachTake)
	p.ClickOn(".title-card .button", 1)
	becomes("the first clip is shown from memory, in full screen",
		`document.fullscreenElement && document.querySelector(".medium:not([hidden]) video")?.src.startsWith("blob:")`)
	if p.Text(`String(document.querySelector(".medium:not([hidden]) video").muted)`) != "false" {
		t.Error("the projector is muted because the takes player was")
	}
	p.Type("lll")
	p.WaitText("This take can't be played here.")
	p.Type(kb.ArrowRight)
	becomes("the still is shown", `document.querySelector(".medium:not([hidden]) img")?.naturalWidth`)
	ann.JSON(t, "POST", "/workshop/shared/"+playlist[2]+"/withdraw", struct{}{}, nil)
	p.WaitText("The end")
	if left := p.Text(`String(document.querySelectorAll(".medium").length)`); left != "0" {
		t.Errorf("%s takes are still on the page", left)
	}
}
