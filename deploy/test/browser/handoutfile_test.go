//go:build browser

package browser_test

import (
	"encoding/json"
	"fmt"
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/ui"
)

// The server decodes a handout file, so the page must send its bytes unchanged.
func TestHandoutFileIsSentUnchanged(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	received := make(chan []byte, 1)
	url := show(t, lesson{}, pictures(), ui.Room{
		"GET /api/workflows": func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `[]`) },
		"POST /api/handout": func(w http.ResponseWriter, r *http.Request) {
			var in struct{ File []byte }
			if err := json.NewDecoder(r.Body).Decode(&in); err != nil {
				t.Error(err)
			}
			received <- in.File
			_, _ = fmt.Fprint(w, `{"number":1,"missing":["plate.png"]}`)
		},
	})
	p := browser.Open(t, browser.Options{URL: url, FrontendLabel: "handout file"})
	p.WaitText("Running")
	p.Text(`document.getElementById("find").click(), ""`)
	p.WaitText("Send a workflow to everyone")
	p.Type("Send a workflow to everyone\r")
	p.WaitText("Or choose a file")
	p.ClickOn("dialog[open] [data-yes]", 1)
	p.WaitText("Choose a workflow or a file to send.")
	p.Text(`(() => {
		const chosen = new DataTransfer(), input = document.querySelector("dialog[open] [type=file]");
		chosen.items.add(new File([Uint8Array.of(255, 254, 123, 0, 125, 0)], "Rain.JSON"));
		input.files = chosen.files;
		[...input.closest("dialog").querySelectorAll("button")].find((b) => b.textContent === "Send").click();
		return "";
	})()`)
	p.WaitText("“Rain” sent to")
	p.WaitText("weren't sent: plate.png")
	if got := string(<-received); got != "\xff\xfe{\x00}\x00" {
		t.Errorf("the page sent %q", got)
	}
}
