//go:build browser

package browser_test

import (
	"archive/zip"
	"bytes"
	"cmp"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// futureFrontend has never been published.
const futureFrontend = "1.999.0"

// A new default must pass this test. COMFYUME_TEST_FRONTEND names a candidate.
func TestFrontendShowsAResultThatOvertakesItsResponse(t *testing.T) {
	t.Parallel()
	version := cmp.Or(os.Getenv("COMFYUME_TEST_FRONTEND"), usual)
	p := visit(t, start(t, version), "user001", "prefix", version, nil)
	p.CloseDialogs()
	p.LoadGraph(slowGraph(0.1, 1, 1, "fixed"))
	p.Text(`((api, fetchApi) => {
		const finished = new Promise((done) => api.socket.addEventListener("message", ({ data }) => String(data).includes("execution_success") && done()));
		api.fetchApi = async (route, ...rest) => (await Promise.all([fetchApi.call(api, route, ...rest), route === "/prompt" && finished]))[0];
		return "";
	})(app.api, app.api.fetchApi)`)
	p.QueueByButton()
	p.WaitFrame("execution_success", 1)
	p.WaitSettled()
	if got := p.Text(`String(app.nodeOutputs[3]?.images.length ?? 0)`); got != "1" {
		t.Errorf("frontend %s shows %s images, want 1", version, got)
	}
}

// frontendIndex returns options for an agent whose only package index lists futureFrontend after publish is called.
func frontendIndex(t *testing.T) (o e2e.Options, publish func()) {
	var wheel bytes.Buffer
	archive := zip.NewWriter(&wheel)
	page, err := archive.Create("comfyui_frontend_package/static/index.html")
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(page, "<html><head></head><body>"+futureFrontend+"</body></html>")
	if err := errors.Join(err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	var published atomic.Bool
	index := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		var body []byte
		if strings.HasSuffix(r.URL.Path, ".whl") {
			body = wheel.Bytes()
		} else if published.Load() {
			body = fmt.Appendf(nil, `<a href="comfyui_frontend_package-%s-py3-none-any.whl#sha256=%x">`, futureFrontend, sha256.Sum256(wheel.Bytes()))
		}
		if _, err := w.Write(body); err != nil {
			t.Error(err)
		}
	}))
	t.Cleanup(index.Close)
	return e2e.Options{Args: []string{"--package-index", index.URL}, Env: []string{"PIP_NO_INDEX=1"}}, func() { published.Store(true) }
}

// tryUnpublishedFrontend presses the warning's button, and leaves its dialog open.
func tryUnpublishedFrontend(board *browser.Page) {
	showAttention(board)
	board.WaitText("ComfyUI asks for frontend " + futureFrontend + ", and participants are using " + usual)
	press(board, "Switch frontend")
	board.WaitText("hasn't been tested")
	press(board, "Switch")
	board.WaitText("Frontend " + futureFrontend + " doesn't exist")
}

func TestInstructorSwitchesTheFrontendAndRollsBack(t *testing.T) {
	t.Parallel()
	browser.Require(t)
	o, publish := frontendIndex(t)
	o.StateDir = t.TempDir() // Other agents must not share its choice.
	o.Args = append(o.Args, "--comfyui-url", sketchOfVersion(t, "0.47.1", futureFrontend))
	a := e2e.Start(t, o)
	expect := func(version string) {
		t.Helper()
		for _, path := range []string{"/?visited", "/system_stats"} {
			code, _, body, err := a.Client("user001").Do("GET", path, nil)
			if err != nil || code != http.StatusOK || bytes.Contains(body, []byte(futureFrontend)) != (version == futureFrontend) {
				t.Fatalf("%s isn't from frontend %s: %d, %v, %.200s", path, version, code, err, body)
			}
		}
	}
	board := instructor(t, a)
	tryUnpublishedFrontend(board)
	keep(board, "frontend-unpublished")
	expect(usual)

	publish()
	press(board, "Switch")
	board.WaitText("Switched to frontend " + futureFrontend)
	expect(futureFrontend)
	waitFor(t, board, "the warning has gone", `!document.body.innerText.includes("ComfyUI asks for")`)

	showPage(board, "software")
	board.WaitText("Version " + futureFrontend)
	keep(board, "frontend-switched")
	press(board, "Roll back to "+usual)
	press(board, "Switch")
	board.WaitText("Switched to frontend " + usual)
	expect(usual)
}
