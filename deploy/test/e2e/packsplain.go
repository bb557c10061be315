package e2e

import (
	"bytes"
	"net/http"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
	"time"
)

// PlainComfyUI is a ComfyUI with a fixture's packs and no agent.
type PlainComfyUI struct {
	*Client
	// Dir is its installation and working directory, with input, output and models in it.
	Dir string

	log    string
	exited chan error
}

// LaunchPlain starts a plain ComfyUI and returns immediately, so that a workshop can start at the
// same time. Call Wait before using it.
func (f *PackFixture) LaunchPlain(t testing.TB) *PlainComfyUI {
	t.Helper()
	home, err := os.MkdirTemp(f.Root, "plain-")
	must(t, err)
	port := FreePort(t)
	p := &PlainComfyUI{
		Client: &Client{Base: "http://127.0.0.1:" + port}, Dir: filepath.Join(home, "ComfyUI"),
		log: filepath.Join(home, "console"), exited: make(chan error, 1),
	}
	f.copyComfyUI(t, p.Dir, true)
	MatchEncoderThreads(t, filepath.Join(p.Dir, "custom_nodes"))
	runProgram(t, nil, "cp", "-Rl", f.Models, p.Dir)
	log, err := os.Create(p.log)
	must(t, err)
	cmd := exec.CommandContext(t.Context(), f.python, "main.py", "--cpu", "--disable-api-nodes", "--listen", "127.0.0.1", "--port", port)
	cmd.Dir, cmd.Stdout, cmd.Stderr = p.Dir, log, log
	cmd.Env = append(os.Environ(), "HOME="+home, "PYTHONPATH="+f.libraries, "PYTHONUNBUFFERED=1", "HF_HUB_OFFLINE=1")
	must(t, cmd.Start())
	must(t, log.Close())
	go func() { p.exited <- cmd.Wait() }()
	t.Cleanup(func() {
		err := <-p.exited // The test's context has killed it.
		if t.Failed() {
			printed := p.printed(t)
			t.Logf("the plain ComfyUI exited (%v) after printing:\n%s", err, printed[max(0, len(printed)-6000):])
		}
	})
	return p
}

// Wait waits until ComfyUI has started and imported every pack.
func (p *PlainComfyUI) Wait(t testing.TB) {
	t.Helper()
	pollSlowly(t, "the plain ComfyUI has started", func() bool {
		if len(p.exited) > 0 {
			t.Fatal("the plain ComfyUI exited while starting")
		}
		code, _, _, err := p.Do("GET", "/system_stats", nil)
		return err == nil && code == http.StatusOK
	})
	if printed := p.printed(t); bytes.Contains(printed, []byte("IMPORT FAILED")) {
		t.Fatalf("the plain ComfyUI could not import a pack:\n%s", printed)
	}
}

func (p *PlainComfyUI) printed(t testing.TB) []byte {
	t.Helper()
	text, err := os.ReadFile(p.log)
	must(t, err)
	return text
}

// pollSlowly is Until for conditions that take long to come true and are expensive to check.
func pollSlowly(t testing.TB, what string, cond func() bool) {
	t.Helper()
	var next time.Time
	Until(t, 15*time.Minute, what, func() bool {
		if time.Now().Before(next) {
			return false
		}
		defer func() { next = time.Now().Add(time.Second) }()
		return cond()
	})
}
