//go:build browser

package browser_test

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/sketch"
)

// rewritingProxy serves a ComfyUI with edited node definitions, and with some further paths.
func rewritingProxy(t *testing.T, comfyUI string, definitions func([]byte) []byte, files map[string]string) string {
	t.Helper()
	target, err := url.Parse(comfyUI)
	if err != nil {
		t.Fatal(err)
	}
	proxy := &httputil.ReverseProxy{
		Rewrite: func(r *httputil.ProxyRequest) {
			r.SetURL(target)
			r.Out.Header.Del("Accept-Encoding")
		},
		ModifyResponse: func(r *http.Response) error {
			if !strings.HasSuffix(r.Request.URL.Path, "/object_info") {
				return nil
			}
			body, err := io.ReadAll(r.Body)
			r.Header.Del("Content-Length")
			r.Body, r.ContentLength = io.NopCloser(bytes.NewReader(definitions(body))), -1
			return err
		},
	}
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if body, ok := files[strings.TrimPrefix(r.URL.Path, "/api")]; ok {
			_, _ = io.WriteString(w, body) // The agent may have gone.
			return
		}
		proxy.ServeHTTP(w, r)
	}))
	t.Cleanup(server.Close)
	return server.URL
}

// openPreparation follows the tab that the dashboard opens, and signs it in to My ComfyUI.
func openPreparation(t *testing.T, b *browser.Browser, a *e2e.Agent) *browser.Page {
	t.Helper()
	tab := b.Window(t, browser.Options{URL: a.URL + "/login?link=", FrontendLabel: "preparation"})
	tab.Submit()
	return tab
}

// A pack's template waits for its scripts and for the instructor's browser, in which they gain none of her rights.
func TestTemplateWithANodePackIsPreparedForTheFilmPage(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	comfyUI, err := sketch.New(sketch.Config{Dir: t.TempDir()})
	if err != nil {
		t.Fatal(err)
	}
	stopped := make(chan error, 1)
	go func() { stopped <- comfyUI.Run(t.Context()) }()
	t.Cleanup(func() {
		if err := <-stopped; err != nil {
			t.Logf("sketch stopped: %v", err)
		}
	})
	const script = "/extensions/sliders/sliders.js"
	asPack := func(info []byte) []byte {
		return bytes.ReplaceAll(info, []byte("custom_nodes.sketch"), []byte("custom_nodes.sliders"))
	}
	a := start(t, usual, "--comfyui-url", rewritingProxy(t, comfyUI.URL(), asPack, map[string]string{"/extensions": `["` + script + `"]`, script: fileText(t, "testdata/sliders.js")}))
	ann, b := a.Client("user001"), browser.NewBrowser(t)
	board := browser.Open(t, browser.Options{URL: a.URL + "/admin/", User: "admin", Password: "secret-admin", FrontendLabel: "dashboard", Browser: b})
	wait(board, "#live .pill")
	showPage(board, "templates")
	dropTemplateFiles(t, board, [2]string{"Sliders.json", strings.Replace(slowGraph(0, 1, 5, "randomize"), `"door"`, `"%date:yyyy%_%EmptyImage.width%"`, 1)})
	confirmTemplate(t, board)
	board.WaitText("Scripts not allowed")
	instruct(t, a, "pack", "allow", "sliders")
	board.WaitText("Not prepared")
	keepBoth(board, "template-not-prepared", ".template")

	film := deskPage(t, a, "film")
	chooseTemplate(film, "Sliders")
	film.WaitText("hasn't prepared this template")
	wait(film, `.prompt-bar a[href*="template=Sliders"]`)
	onPhoneAndLaptop(t, film, "declined")
	pressMatching(board, "^Actions for Sliders$")
	pressMatching(board, "^Rehearse$")
	showPage(board, "plan")
	openFold(board, "Rehearsal report")
	board.WaitText("hasn't been prepared")
	showPage(board, "templates")

	press(board, "Prepare: Sliders")
	tab := openPreparation(t, b, a)
	tab.WaitText("Ready for the Film page")
	keep(tab, "template-preparation")
	if got := tab.Text("window.attempts"); got != "5 tried, got: " {
		t.Errorf("the pack's script: %s", got)
	}
	if got := tab.Text(inDatabases); strings.Contains(got, "%date:yyyy%") {
		t.Errorf("the template was saved among the instructor's unsaved workflows: %.200s", got)
	}
	tab.Goto("about:blank") // ComfyUI's page keeps a core busy.

	board = b.Window(t, browser.Options{URL: a.URL + "/admin/", FrontendLabel: "dashboard"})
	openFold(board, "Sliders")
	board.WaitText("You haven't rehearsed “Sliders”")
	pressMatching(board, "^Actions for Sliders$")
	pressMatching(board, "^Rehearse$")
	board.WaitText("produced one flat colour") // It ran, and EmptyImage makes nothing else.

	var form struct {
		Others []struct{ Widget string }
	}
	if ann.JSON(t, "GET", "/workshop/new?template=Sliders", nil, &form); strings.Contains(fmt.Sprint(form.Others), "{steps}") || !strings.Contains(fmt.Sprint(form.Others), "{seconds}") {
		t.Errorf("the form offers %v, but only the slider loses its value", form.Others)
	}
	chooseTemplate(film, "Sliders")
	chooseShape(film, "1:1")
	film.WaitText("80 × 80")
	queueFromBar(film)
	waitForTakes(t, ann, 1)
	var history map[string]struct{ Prompt []json.RawMessage }
	ann.JSON(t, "GET", "/history", nil, &history)
	for _, job := range history {
		for _, want := range []string{`"steps":3`, fmt.Sprintf(`"filename_prefix":"%d_80"`, time.Now().Year())} {
			if !bytes.Contains(job.Prompt[2], []byte(want)) {
				t.Errorf("the job lacks %s: %s", want, job.Prompt[2])
			}
		}
	}
}
