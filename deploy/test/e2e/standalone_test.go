//go:build e2e

package e2e_test

import (
	"archive/zip"
	"bytes"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// A downloaded binary has no checkout, no wheels beside it, and neither Python nor pip.
func TestBinaryAloneRunsItsFirstJob(t *testing.T) {
	t.Parallel()
	var wheel bytes.Buffer
	archive := zip.NewWriter(&wheel)
	page, err := archive.Create("comfyui_frontend_package/static/index.html")
	if err != nil {
		t.Fatal(err)
	}
	_, err = io.WriteString(page, "<!doctype html><title>ComfyUI</title>")
	if err := errors.Join(err, archive.Close()); err != nil {
		t.Fatal(err)
	}
	const name = "comfyui_frontend_package-9.9.9-py3-none-any.whl"
	routes := http.NewServeMux()
	routes.HandleFunc("GET /simple/comfyui-frontend-package/", func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprintf(w, `<a href="/files/%s#sha256=%x">%[1]s</a>`, name, sha256.Sum256(wheel.Bytes()))
	})
	routes.HandleFunc("GET /files/"+name, func(w http.ResponseWriter, _ *http.Request) { _, _ = w.Write(wheel.Bytes()) })
	index := httptest.NewServer(routes)
	defer index.Close()

	dir := t.TempDir()
	binary := filepath.Join(dir, "comfyume-agent")
	shell(t, dir, "cp '"+e2e.Binary(t)+"' comfyume-agent") // A child process writes it, so no fork of ours holds it open.
	client := e2e.Start(t, e2e.Options{
		Binary: binary, StateDir: filepath.Join(dir, "state"), Args: []string{"--frontend-version=9.9.9", "--node-docs=false"},
		Wrap: []string{"/bin/sh", "-c", `cd "${0%/*}" && exec "$0" "$@"`},
		Env:  []string{"PATH=" + dir, "HOME=" + dir, "COMFYUME_WHEEL_DIR=", "PIP_INDEX_URL=" + index.URL + "/simple"},
	}).Client("user001")
	if _, err := os.Stat(filepath.Join(dir, "state", "frontend", "wheels", name)); err != nil {
		t.Errorf("the frontend was not downloaded: %v", err)
	}

	const colour, size = 0x203040, 32
	socket := client.Socket(t, "alone")
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	client.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(colour, size, "alone"), "client_id": "alone"}, &accepted)
	socket.UntilEnd(t, accepted.ID, time.Minute)
	var history map[string]e2e.Entry
	client.JSON(t, "GET", "/history/"+accepted.ID, nil, &history)
	if err := e2e.Uniform(client.Fetch(t, history[accepted.ID], "9"), e2e.Invert(colour), size); err != nil {
		t.Error(err)
	}
}
