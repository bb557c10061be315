package e2e

import (
	"bytes"
	"net"
	"net/http"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"testing"
	"time"
)

// RequireComfyUI returns the folder of a real ComfyUI, with main.py and .venv, or skips the test.
func RequireComfyUI(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("COMFYUME_TEST_COMFYUI")
	if dir == "" {
		t.Skip("needs a real ComfyUI: make test-real COMFYUI_DIR=...")
	}
	return dir
}

// ComfyUIURL returns the address of a plain ComfyUI: the running one in COMFYUME_CONFORMANCE_URL,
// or else one started for this test.
func ComfyUIURL(t testing.TB) string {
	t.Helper()
	if url := os.Getenv("COMFYUME_CONFORMANCE_URL"); url != "" {
		return url
	}
	return StartComfyUI(t, t.TempDir()).Base
}

// RequireTemplates returns the folder of the workshop's own templates, which are not in this
// repository, or skips the test.
func RequireTemplates(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("COMFYUME_TEMPLATES")
	if dir == "" {
		t.Skip("optional: needs the workshop's templates: make test-real TEMPLATES=...")
	}
	return dir
}

// RequirePrompts returns the folder that caches the prompts of ComfyUI's official templates, or
// skips the test.
func RequirePrompts(t testing.TB) string {
	t.Helper()
	dir := os.Getenv("COMFYUME_PROMPTS")
	if dir == "" {
		t.Skip("needs a folder in COMFYUME_PROMPTS, which make test-real and make verdicts set")
	}
	return dir
}

// FreePort returns the port of FreeAddr.
func FreePort(t testing.TB) string {
	t.Helper()
	_, port, err := net.SplitHostPort(FreeAddr(t))
	if err != nil {
		t.Fatal(err)
	}
	return port
}

// PaidComfyUIArgs has an agent start a real ComfyUI on the CPU, whose paid nodes call this API. An
// attached one would get no paid jobs.
func PaidComfyUIArgs(t testing.TB, api string) []string {
	t.Helper()
	me, err := user.Current() // Other users cannot read a test's folders.
	must(t, err)
	return []string{
		"--comfyui-dir", RequireComfyUI(t), "--comfyui-args=--cpu --comfy-api-base=" + api,
		"--comfyui-port", FreePort(t), "--comfyui-user=" + me.Username, "--comfyui-memory=16GiB",
	}
}

// StartComfyUI runs a real ComfyUI on the CPU, without an agent, until the test ends. Its models,
// node packs and data are in baseDir.
func StartComfyUI(t testing.TB, baseDir string, args ...string) *Client {
	t.Helper()
	dir, port := RequireComfyUI(t), FreePort(t)
	if err := os.MkdirAll(filepath.Join(baseDir, "custom_nodes"), 0o750); err != nil {
		t.Fatal(err)
	}
	fixed := []string{filepath.Join(dir, "main.py"), "--cpu", "--listen", "127.0.0.1", "--port", port, "--base-directory", baseDir, "--database-url", "sqlite:///:memory:"}
	cmd := exec.CommandContext(t.Context(), filepath.Join(dir, ".venv/bin/python"), append(fixed, args...)...)
	var output bytes.Buffer
	cmd.Dir, cmd.Stdout, cmd.Stderr = baseDir, &output, &output
	if err := cmd.Start(); err != nil {
		t.Fatal(err)
	}
	exited := make(chan error, 1)
	go func() { exited <- cmd.Wait() }()
	t.Cleanup(func() {
		err := <-exited // The test's context has killed it.
		if t.Failed() {
			t.Logf("ComfyUI exited (%v) after printing:\n%s", err, output.Bytes()[max(0, output.Len()-4000):])
		}
	})
	client := &Client{Base: "http://127.0.0.1:" + port}
	Until(t, 5*time.Minute, "ComfyUI has started", func() bool {
		if len(exited) > 0 {
			t.Fatal("ComfyUI exited while starting")
		}
		code, _, _, err := client.Do("GET", "/system_stats", nil)
		return err == nil && code == http.StatusOK
	})
	return client
}
