//go:build browser

package browser_test

import (
	"fmt"
	"os"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestChangesReachAnotherTab(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	sketchTake(t, ann, "Harbour", "A harbour at dawn")
	laptop, phone := deskPage(t, a, "film"), deskPage(t, a, "film")
	for _, p := range []*browser.Page{laptop, phone} {
		clickInView(p, ".tile .picture")
		p.WaitText("Variations")
		p.WaitQuiet()
	}
	laptop.ClickOn("[name=note]", 1)
	laptop.Type("More")
	phone.ClickOn(".player .star", 1)
	wait(laptop, ".player .star[aria-pressed=true]")
	laptop.Type(" fog")
	phone.When(`document.querySelector("[name=note]").value === "More fog"`)
	keep(phone, "changes-note")

	laptop.Goto(a.URL + "/user001/workshop/cut")
	wait(laptop, ".bin .source")
	take := listTakes(t, ann)[0].ID
	playerMenu(phone, "^Delete take$")
	laptop.WaitText("No videos or images here yet.")
	phone.WaitQuiet()
	ann.JSON(t, "POST", "/workshop/takes/restore", map[string]any{"ids": []string{take}}, nil)
	wait(laptop, ".bin .source")
	waitForTiles(phone, 1)

	laptop.Goto(a.URL + "/user001/workshop/uploads")
	laptop.WaitQuiet()
	if status := uploadText(t, ann, "script.txt", "Dawn."); status != 200 {
		t.Fatalf("upload: status %d", status)
	}
	laptop.WaitText("script.txt")

	ann.JSON(t, "POST", "/workshop/films", map[string]any{"title": "Second"}, nil)
	phone.When(`location.search.includes("film=")`)
	ann.JSON(t, "POST", "/workshop/films/delete", map[string]any{"id": phone.Text(`new URLSearchParams(location.search).get("film")`)}, nil)
	phone.WaitText("This film was deleted.")
	keep(phone, "changes-deleted-film")
}

// TestBenchJobBytes counts everything that Film fetches from queueing a job until its take is shown, with 100 and
// with 1,000 takes. The figures include response headers.
func TestBenchJobBytes(t *testing.T) {
	sizes := []int{10, 100} // shots of ten takes
	switch os.Getenv("COMFYUME_BENCH") {
	case "":
		t.Skip("a measurement, not a test: `make bench-takes` runs it")
	case "short":
		sizes = []int{1, 4}
	}
	browser.Require(t)
	certificate := e2e.TrustedCertificate(t)
	a := e2e.Start(t, e2e.Options{TLS: true, Args: []string{"--tls-cert", certificate.CertFile, "--tls-key", certificate.KeyFile}})
	ann, recorder := a.Client("user001"), &browser.Recorder{}
	p := browser.Open(t, browser.Options{
		URL: a.URL + "/user001/workshop/", User: "user001", Password: ann.Pass, FrontendLabel: "takes", Recorder: recorder,
		Browser: browser.NewDiskBrowser(t, certificate.Certificate),
	})
	p.Screen(1440, 900, false)
	// Every refresh follows its event within this time.
	settle := func() { p.Text(`new Promise((done) => setTimeout(done, 2000, ""))`); p.WaitQuiet() }
	var totals []int64
	shot := 0
	for size, shots := range sizes {
		p.Goto("about:blank")
		for ; shot < shots; shot++ {
			renderStills(t, ann, fmt.Sprint("Shot ", shot+1), strings.Split("abcdefghij", "")...)
		}
		count := len(listTakes(t, ann))
		p.Goto(a.URL + "/user001/workshop/film")
		waitForBar(p)
		settle()
		var all, distinct []int64
		for i := range 3 {
			began := time.Now()
			renderStills(t, ann, "Shot 1", fmt.Sprintf("job%d%d", size, i)) // An identical job would make no take.
			wait(p, fmt.Sprintf(`.tile[data-take=%q]`, listTakes(t, ann)[0].ID))
			settle()
			requests := recorder.Between(began, time.Now()).Network()
			t.Log(requests.Table(began))
			total, once := countBytes(requests)
			all, distinct = append(all, total), append(distinct, once)
		}
		totals = append(totals, slices.Min(distinct))
		fmt.Printf("takes count=%d job_bytes=%d without_repeats=%d\n", count, slices.Min(all), slices.Min(distinct))
	}
	if totals[1] > totals[0]+500 { // Header compression varies, and numbers have more digits.
		t.Errorf("a job costs %d bytes in the large film and %d in the small one", totals[1], totals[0])
	}
}

// renderStills runs one job that saves a small image under each name.
func renderStills(t *testing.T, c *e2e.Client, title string, names ...string) {
	t.Helper()
	graph := e2e.Graph{"image": {Class: "SketchImage", Inputs: map[string]any{"prompt": title, "width": 64, "height": 64, "seed": 1}}}
	for _, name := range names {
		graph[name] = e2e.Node{Class: "SaveImage", Inputs: map[string]any{"images": e2e.Link("image", 0), "filename_prefix": name}}
	}
	extra := map[string]any{"extra_pnginfo": map[string]any{"workflow": map[string]any{"id": title}}, "workshop": map[string]any{"name": title}}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": graph, "extra_data": extra}, nil)
	allEnded(t, c)
}

// countBytes returns the size of all responses, and of the largest from each address. How often an address is read
// depends on how long the job takes.
func countBytes(requests browser.Waterfall) (total, once int64) {
	largest := map[string]int64{}
	for _, r := range requests {
		address, _, _ := strings.Cut(r.URI, "delta=")
		total += r.Bytes
		largest[address] = max(largest[address], r.Bytes)
	}
	for _, n := range largest {
		once += n
	}
	return total, once
}
