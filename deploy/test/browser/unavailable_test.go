//go:build browser

package browser_test

import (
	"net/http"
	"net/http/httptest"
	"net/http/httputil"
	"net/url"
	"sync/atomic"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/mediatest"
)

// A proxy refuses media as the server does while the backup bucket is unreachable.
func TestUnavailableFilesAreNotCalledCorruptAndComeBack(t *testing.T) {
	t.Parallel()
	a := start(t, usual)
	ann := a.Client("user001")
	upload(t, ann, nil, "plate.mp4", mediatest.Clip{}.Bytes(t))
	ann.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(0x806040, 64, "rain")}, nil)
	waitForTakes(t, ann, 1)
	var cut struct{ Sources []struct{ ID string } }
	ann.JSON(t, "GET", "/workshop/cut", nil, &cut)
	ann.JSON(t, "POST", "/workshop/cut/add", map[string]any{"ids": []string{cut.Sources[1].ID, cut.Sources[0].ID}}, nil)

	server, err := url.Parse(a.URL)
	if err != nil {
		t.Fatal(err)
	}
	var recovered atomic.Bool
	forward := httputil.NewSingleHostReverseProxy(server)
	proxy := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.URL.Query().Has("filename") && !recovered.Load() {
			w.WriteHeader(http.StatusServiceUnavailable)
			return
		}
		forward.ServeHTTP(w, r)
	}))
	t.Cleanup(proxy.Close)

	p := browser.Open(t, browser.Options{URL: proxy.URL + "/user001/workshop/cut", User: "user001", Password: ann.Pass, FrontendLabel: "unavailable"})
	const message = "This file is temporarily unavailable."
	becomes(t, p, `[...document.querySelectorAll(".medium .original b, .clip .plain")].map((n) => n.textContent.trim())`, message+","+message+",Unavailable,Unavailable")

	recovered.Store(true)
	p.Text(`String(dispatchEvent(new Event("focus")))`)
	p.When(`document.querySelectorAll(".clip .still img").length === 2 && !document.querySelector(".clip .plain, .medium .original")`)
	p.When(`document.querySelector("[data-front] video")?.videoWidth > 0`)
}
