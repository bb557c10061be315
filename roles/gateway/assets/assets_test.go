package assets_test

import (
	"archive/zip"
	"bytes"
	"errors"
	"io"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/assets"
	"github.com/ahelme/comfyume/roles/gateway/frontend"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

var script = strings.Repeat("console.log(1);\n", 500)

func newServer(t *testing.T) *assets.Server {
	var wheel bytes.Buffer
	archive := zip.NewWriter(&wheel)
	for name, content := range map[string]string{"index.html": "<html><head></head><body></body></html>", "app.js": script} {
		file, err := archive.Create("comfyui_frontend_package/static/" + name)
		handlertest.Check(t, err)
		_, err = io.WriteString(file, content)
		handlertest.Check(t, err)
	}
	cfg := frontend.Config{Version: "9.9.9", Dir: t.TempDir(), Wheel: filepath.Join(t.TempDir(), "frontend.whl"), Logger: slog.New(slog.DiscardHandler)}
	handlertest.Check(t, errors.Join(archive.Close(), os.WriteFile(cfg.Wheel, wheel.Bytes(), 0o600)))
	loaded, err := frontend.Load(t.Context(), cfg)
	handlertest.Check(t, err)
	return &assets.Server{Files: loaded, Log: cfg.Logger}
}

func TestEveryEncodingHasTheSameContent(t *testing.T) {
	s := newServer(t)
	serve := func(c *web.Call) { s.Serve(c.RequestCtx, "app.js") }
	for accepted, want := range map[string]string{"": "", "gzip": "gzip", "gzip, br": "br"} {
		r := handlertest.NewRequest(t, "ann", "GET /app.js", "").WithHeader("Accept-Encoding", accepted)
		r.Serve(serve, 200)
		if body, err := r.Response.BodyUncompressed(); err != nil || string(body) != script || r.Header("Content-Encoding") != want {
			t.Errorf("%q: %d bytes as %q, %v", accepted, len(body), r.Header("Content-Encoding"), err)
		}
		handlertest.NewRequest(t, "ann", "GET /app.js", "").WithHeader("If-None-Match", r.Header("ETag")).Serve(serve, 304)
	}
}

// With the file's own headers, a browser would keep the error in its place, even after a repair.
func TestErrorForAMissingFileIsNotCached(t *testing.T) {
	s := newServer(t)
	asset, _ := s.Files.Lookup("app.js")
	handlertest.Check(t, os.Remove(asset.Gzip))
	r := handlertest.NewRequest(t, "ann", "GET /app.js", "").WithHeader("Accept-Encoding", "gzip")
	r.Serve(func(c *web.Call) { s.Serve(c.RequestCtx, "app.js") }, 500)
	if r.Header("Cache-Control") != "no-store" || r.Header("Content-Encoding") != "" {
		t.Errorf("the headers are:\n%s", r.Response.Header.String())
	}
}

func TestTemplateIndexIsEmptyWithoutThePackage(t *testing.T) {
	var s assets.Server
	for file, want := range map[string]string{"index.json": "[]", "index.fr.json": "[]", "index_logo.json": "{}"} {
		if got := handlertest.NewRequest(t, "ann", "GET /templates", "").WithParam("file", file).Serve(s.OfficialTemplates, 200); got != want {
			t.Errorf("%s: got %s, want %s", file, got, want)
		}
	}
	handlertest.NewRequest(t, "ann", "GET /templates", "").WithParam("file", "wan.json").Serve(s.OfficialTemplates, 404)
}
