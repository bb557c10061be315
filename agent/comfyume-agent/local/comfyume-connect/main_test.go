package main

import (
	"bytes"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"testing"
)

func TestMain(m *testing.M) {
	if os.Args[0] == "comfyume-connect" {
		main()
		return
	}
	m.Run()
}

func TestRejectedTokenIsExplainedButNotPrinted(t *testing.T) {
	workshop := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if got := r.Header.Get("Authorization"); got != "Bearer SECRET" {
			t.Errorf("signed in with %q", got)
		}
		w.WriteHeader(http.StatusUnauthorized)
	}))
	defer workshop.Close()
	cmd := exec.CommandContext(t.Context(), os.Args[0], workshop.URL, "--listen=127.0.0.1:0")
	cmd.Args[0], cmd.Env = "comfyume-connect", append(os.Environ(), "COMFYUME_TOKEN=SECRET")
	out, err := cmd.CombinedOutput()
	if err == nil || !bytes.Contains(out, []byte("rejected the API token in COMFYUME_TOKEN")) || bytes.Contains(out, []byte("SECRET")) {
		t.Errorf("exited with %v and printed: %s", err, out)
	}
}
