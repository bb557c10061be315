//go:build browser

package browser_test

import (
	"encoding/json"
	"net/http"
	"os/exec"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gpu/install"
	"github.com/ahelme/comfyume/ui"
)

func TestAFailedRehearsalLeadsToTheTestedComfyUI(t *testing.T) {
	t.Parallel()
	templates, hall := t.TempDir(), e2e.Hall(t)
	lay(t, templates+"/failing.json", []byte(`{"nodes":[{"id":1,"type":"EmptyImage","widgets_values":[32,32,1,99]},
		{"id":2,"type":"SketchFail","inputs":[{"name":"image","link":1}],"widgets_values":["raise"]},
		{"id":3,"type":"SaveImage","inputs":[{"name":"images","link":2}],"widgets_values":["a"]}],
		"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,3,0,"IMAGE"]]}`))
	a := e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: hall, Name: "mello", Args: []string{"--templates", templates}})
	gpu := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "verda", Args: []string{"--comfyui-url=sketch"}})
	board := instructor(t, a)
	board.Screen(1440, 1500, false)
	const offer = "The rehearsal failed on ComfyUI 9.0.0"
	cli := func(args ...string) (string, error) {
		out, err := exec.CommandContext(t.Context(), e2e.Binary(t), append(args, "--state-dir", a.StateDir)...).CombinedOutput()
		return string(out), err
	}
	e2e.Until(t, 2*time.Minute, "the GPU is idle", func() bool {
		out, err := cli("worker", "ls")
		return err == nil && strings.Contains(out, "idle")
	})
	if out, err := cli("comfyui", "update", "9.0.0", "--force"); err != nil {
		t.Fatalf("%v: %s", err, out)
	}
	if out, err := cli("rehearse"); err == nil || !strings.Contains(out, offer) || !strings.Contains(out, "comfyui rollback --tested") {
		t.Fatalf("the rehearsal ended with %v: %s", err, out)
	}
	gpu.Stop(t)

	showPage(board, "checklist")
	board.WaitText(offer)
	look(t, board, "tested-offer-checklist")
	showPage(board, "plan")
	board.WaitText("If the report shows no other cause")
	look(t, board, "tested-offer")
	press(board, "Use tested version")
	press(board, "Switch")
	waitForNoDialog(t, board)
	board.When(`!document.body.innerText.includes("` + offer + `")`)

	showPage(board, "software")
	board.WaitText("Workshop version: ComfyUI " + install.Tested)
	press(board, "Roll back to 9.0.0")
	board.WaitText("Newer than the tested version")
	press(board, "Roll back to "+install.Tested+" (tested)")
	look(t, board, "tested-dialog")
	press(board, "Switch")
	board.WaitText("Workshop version: ComfyUI " + install.Tested)
}

func TestARejectedComfyUICanBeUsedAfterAWarning(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	plan := answers(`{"words":"Switching.","software":{"trial":"9.1.0"},"environments":[],
		"machines":[{"node":"verda","version":"0.33.0","purpose":"trial","phase":"starting","failed":true,"words":"9.1.0 (trial): failed","lines":["it needs strict mode"]}],
		"release":{"version":"0.33.0","tested":"0.33.0","locks":[],"rejected":"9.0.0","fallback":"The newest release failed its self-check.","lines":["<b>models</b> are reloaded"]}}`)
	orders := make(chan status.Order, 2)
	p := browser.Open(t, browser.Options{FrontendLabel: "override", URL: serveLesson(t, func(*status.View) {}, pictures(), ui.Room{
		"GET /api/plan": plan,
		"POST /api/plan": func(w http.ResponseWriter, r *http.Request) {
			var order status.Order
			if err := json.NewDecoder(r.Body).Decode(&order); err != nil {
				t.Error(err)
			}
			orders <- order
			plan(w, r)
		},
	}) + "#software"})
	for version, reason := range map[string]string{"9.0.0": "<b>models</b> are reloaded", "9.1.0": "it needs strict mode"} {
		openFold(p, "Software")
		press(p, "Use "+version+" anyway")
		p.WaitText("paid GPU time")
		if got := p.Text(`document.querySelector("dialog pre").textContent`); got != reason || len(orders) > 0 {
			t.Errorf("the dialog shows %q, after %d orders", got, len(orders))
		}
		look(t, p, "override-"+version)
		press(p, "Use anyway")
		waitForNoDialog(t, p)
		if got := <-orders; got.Verb != "comfyui/switch" || got.Name != version {
			t.Errorf("ordered %+v", got)
		}
	}
}
