//go:build browser

package browser_test

import (
	"cmp"
	"fmt"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/sketch"
)

// sketchOfVersion starts a sketch that reports a ComfyUI release number and the frontend that it requires, and returns its address.
func sketchOfVersion(t *testing.T, version, frontend string) string {
	t.Helper()
	return sketchWithStats(t, fmt.Sprintf(`{"system":{"os":"posix","comfyui_version":%q,"required_frontend_version":%q},"devices":[{"name":"cpu","type":"cpu"}]}`, version, frontend))
}

// sketchWithStats starts a sketch that answers GET /system_stats with stats, and returns its address.
func sketchWithStats(t *testing.T, stats string) string {
	t.Helper()
	s, err := sketch.New(sketch.Config{Dir: t.TempDir(), Addr: "127.0.0.1:0"})
	if err != nil {
		t.Fatal(err)
	}
	ended := make(chan error, 1)
	go func() { ended <- s.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-ended; err != nil {
			t.Logf("sketch stopped: %v", err)
		}
	})
	target, err := url.Parse(s.URL())
	if err != nil {
		t.Fatal(err)
	}
	mux := http.NewServeMux()
	mux.Handle("/", httputil.NewSingleHostReverseProxy(target))
	mux.HandleFunc("GET /api/system_stats", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, stats) // The agent may have gone.
	})
	server := httptest.NewServer(mux)
	t.Cleanup(server.Close)
	return server.URL
}

// badge waits for a template's card and returns its label, or "none".
func badge(p *browser.Page, template string) string {
	card := `[data-testid="template-workflow-` + template + `"]`
	wait(p, card)
	return strings.Trim(p.Text(fmt.Sprintf(`getComputedStyle(document.querySelector(%q), "::after").content`, card)), `"`)
}

// With COMFYUME_TEST_OFFICIAL_TEMPLATES=true it also checks an official template, which downloads 720 MB.
func TestTemplatesThatNeedANewerComfyUISaySo(t *testing.T) {
	t.Parallel()
	const graph = `{"version":0.4,"last_node_id":1,"last_link_id":0,"links":[],"extra":{%s},
		"nodes":[{"id":1,"type":%q,"pos":[400,200],"size":[300,100],"flags":{},"order":0,"mode":0,"properties":{"cnr_id":"comfy-core"}}]}`
	dir, newNode := t.TempDir(), fmt.Sprintf(graph, "", "NewGuider")
	lay(t, dir+"/a_current.json", fmt.Appendf(nil, graph, "", "EmptyImage"))
	lay(t, dir+"/declared.json", fmt.Appendf(nil, graph, `"minComfyUIVersion":"0.40.0"`, "EmptyImage"))
	lay(t, dir+"/new node.json", []byte(newNode))
	version, official := cmp.Or(os.Getenv("COMFYUME_TEST_FRONTEND"), usual), os.Getenv("COMFYUME_TEST_OFFICIAL_TEMPLATES") == "true"
	a := start(t, version, "--comfyui-url", sketchOfVersion(t, "0.29.0", ""), "--templates", dir, fmt.Sprint("--official-templates=", official))
	e2e.Until(t, 5*time.Minute, "the gateway knows ComfyUI's version and all templates", func() bool {
		_, _, report, err := a.Client("user001").Do("GET", "/workshop/templates/versions", nil)
		return err == nil && strings.Contains(string(report), "declared") && official == strings.Contains(string(report), "video_ltx2_5_t2v")
	})

	p := visit(t, a, "user001", "prefix", version, nil)
	p.CloseDialogs()
	p.LoadGraph(newNode)
	p.WaitText("This workflow needs a newer ComfyUI. The workshop runs 0.29.0, which doesn't have the NewGuider node.")
	p.CloseDialogs()
	p.ShowTemplates()
	if official {
		wait(p, `[data-testid^="template-workflow-"]`)
		p.WaitSettled()
		keep(p, "templates-official-"+version)
		p.Click("^workshop$")
	}
	for template, want := range map[string]string{"a_current": "none", "declared": "Needs ComfyUI 0.40.0", "new node": "Needs a newer ComfyUI"} {
		if got := badge(p, template); got != want {
			t.Errorf("%s is labelled %q, want %q", template, got, want)
		}
	}
	p.WaitText("A Current") // its title, not its file name
	keep(p, "templates-workshop-"+version)
	if !official {
		return
	}
	p.CloseDialogs()
	p.Text(`fetch("templates/video_ltx2_5_t2v.json").then((r) => r.json()).then((w) => window.app.loadGraphData(w)).then(String)`)
	p.WaitText("This workflow needs ComfyUI 0.32.0.")
	p.CloseDialogs()
	keep(p, "template-opened-"+version)
}
