//go:build browser

package browser_test

import (
	"encoding/json"
	"net/http"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/ui"
)

func TestReadinessCheckRefreshesNeedsAttention(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	on := condition.Args{Node: "studio"}
	disk, clock, starting := condition.DiskFilling.New(on), condition.ClockWrong.New(on), condition.GPUStarting.New(on)
	var fixed atomic.Bool
	doctor := ui.Room{"GET /api/doctor": func(w http.ResponseWriter, _ *http.Request) {
		checkup := status.Checkup{Words: "Ready for class.", Findings: []status.Finding{condition.Finding(disk), condition.Finding(starting)}}
		if !fixed.Load() {
			checkup.Findings = append(checkup.Findings, condition.Finding(clock))
		}
		if err := json.NewEncoder(w).Encode(checkup); err != nil {
			t.Error(err)
		}
	}}
	p := browser.Open(t, browser.Options{FrontendLabel: "attention", URL: serveLesson(t, func(v *status.View) {
		v.Attention, v.Readiness, v.People, v.Queue = []status.Problem{disk}, []status.Problem{starting}, v.People[:1], nil
		v.People[0].Hand, v.People[0].Error = v.Now, "The image is too large"
	}, pictures(), doctor) + "#attention"})
	awaitRows := func(count, rows string) {
		p.When(`[...document.querySelectorAll("#panel .problems > li")].map((row) => row.dataset.key.split(" ")[0]).join(" ") === "` + rows + `"`)
		p.When(`document.querySelector("[data-attention] .pill").textContent === "` + count + `"`)
	}
	awaitRows("2", "user001 disk-filling")
	press(p, "Check readiness")
	awaitRows("3", "user001 clock-wrong disk-filling gpu-starting")
	fixed.Store(true)
	press(p, "Check readiness")
	awaitRows("2", "user001 disk-filling gpu-starting")

	// A raised hand doesn't hide the error that it is about.
	pressMatching(p, "^Help ")
	p.WaitText("Lower hand")
	p.WaitText("The image is too large")
}
