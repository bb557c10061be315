//go:build real

package browser_test

import (
	"bytes"
	"fmt"
	"image"
	"image/png"
	"math"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// One or two portrait references make a still of the stated size in a 16:9 film. ComfyUI needs only one too.
func TestRealReferences(t *testing.T) {
	c, f := startRealFilm(t)
	p, names := f.page, []string{"person.png", "place.png"}
	for i, name := range names {
		var portrait bytes.Buffer
		if err := png.Encode(&portrait, image.NewGray(image.Rect(0, 0, 90+i, 160))); err != nil {
			t.Fatal(err)
		}
		upload(t, f.api, nil, name, portrait.Bytes())
	}
	p.Goto(p.Text("location.href"))
	chooseTemplate(p, referenceTemplate)
	for i, name := range names {
		waitForBar(p)
		p.ClickOn(fmt.Sprintf(".prompt-bar .file:nth-child(%d)", i+1), 1)
		clickInView(p, fmt.Sprintf(`.panel .picker:nth-child(%d) .tiles [title^=%q]`, i+1, name))
		wait(p, fmt.Sprintf(`.prompt-bar .file[title=%q]`, name))
		p.ClickOn(".prompt-bar .text textarea", 1)
		typePrompt(p, "On a pier")
		f.queue(t, p, "", fmt.Sprint("references-", i+1))
		take := f.newTakes(t, 1)[0]
		still, err := png.DecodeConfig(bytes.NewReader(download(t, f.api, take.File)))
		if sources := f.sources(t, take); err != nil || math.Abs(float64(still.Width)/float64(still.Height)-16.0/9) > 0.12 || strings.Count(sources, "{") != i+1 {
			t.Errorf("%d references made %d x %d from %s (%v)", i+1, still.Width, still.Height, sources, err)
		}
		p.WaitText(fmt.Sprintf("%d × %d", still.Width, still.Height))
	}

	canvas := browser.Open(t, browser.Options{URL: c.agent.URL + "/user001/?source=" + templates.Pack + "&template=" + referenceTemplate, FrontendLabel: "canvas", Browser: c.browser})
	canvas.WaitAppReady()
	canvas.When(`app.graph.getNodeById(76)?.title === "Reference 1"`)
	canvas.Text(`app.graph.getNodeById(76).widgets[0].value = "person.png"`)
	canvas.QueueByButton()
	if sources := f.sources(t, f.newTakes(t, 1)[0]); strings.Count(sources, "{") != 1 {
		t.Errorf("ComfyUI's take was made from %s", sources)
	}
	keep(canvas, "references-canvas")
}
