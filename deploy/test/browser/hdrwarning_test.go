//go:build browser

package browser_test

import (
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

const footageTemplate = `{"version":0.4,"links":[[1,1,0,2,0,"VIDEO"]],"nodes":[
{"id":1,"type":"LoadVideo","outputs":[{"name":"VIDEO","type":"VIDEO","links":[1]}],"widgets_values":["","image"]},
{"id":2,"type":"SaveVideo","inputs":[{"name":"video","type":"VIDEO","link":1}],"widgets_values":["footage","auto","auto"]}]}`

func TestFormWarnsOfHDRFootage(t *testing.T) {
	t.Parallel()
	dir := t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, "footage.json"), []byte(footageTemplate), 0o600); err != nil {
		t.Fatal(err)
	}
	a := start(t, usual, "--templates", dir)
	ann, samples := a.Client("user001"), mediatest.HDRSamples()
	upload(t, ann, nil, "hlg.mp4", samples[0].Clip().Bytes(t))
	upload(t, ann, nil, "pq.mp4", samples[2].Clip().Bytes(t))
	upload(t, ann, nil, "sdr.mp4", mediatest.Clip{Frames: 2, BT709: true}.Bytes(t))
	e2e.Until(t, 2*time.Minute, "the template has a form", func() bool {
		var form struct{ Fields []any }
		ann.JSON(t, "GET", "/workshop/new?template=footage.json", nil, &form)
		return len(form.Fields) > 0
	})
	p := deskPage(t, a, "film")
	chooseTemplate(p, "footage")
	for _, name := range []string{"hlg.mp4", "pq.mp4"} {
		chooseInput(p, name)
		p.WaitText(name + " is HDR, so the workflow will see washed-out colours")
		keep(p, "hdr-warning")
		chooseInput(p, "sdr.mp4")
		// The form's own request for the description has ended when this one has.
		p.Text(`fetch("../view?type=input&filename=sdr.mp4&info=1").then((response) => response.text())`)
		becomes(t, p, `document.querySelector(".prompt-bar").textContent.includes("HDR")`, "false")
	}
}
