//go:build linux && real

package systemd

import (
	"bytes"
	"context"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/standin"
	"github.com/ahelme/comfyume/roles/sketch"
)

// ExhaustMemory is a text that makes the stub ComfyUI allocate memory without limit when a prompt
// contains it. The stub only does so in a VM, because a container shares the host's memory.
const ExhaustMemory = "exhaust-memory"

const (
	stubPath = "/usr/local/bin/comfyui-stub"
	stubMain = "import os, sys\nos.execv('" + stubPath + "', ['" + stubPath + "'] + sys.argv[1:])\n"
)

// installStub copies the test binary into a machine's tree.
func installStub(t testing.TB, root string) {
	t.Helper()
	writeFile(t, filepath.Join(root, stubPath), readFile(t, "/proc/self/exe"), 0o755)
}

// serveStub runs sketch with ComfyUI's command line until it fails.
func serveStub(args []string) error {
	value := func(flag string) string { return args[slices.Index(args, flag)+1] }
	jobDir := filepath.Dir(value("--output-directory"))
	s, err := sketch.New(sketch.Config{Dir: jobDir, Args: args})
	if err != nil {
		return err
	}
	comfyUI, err := standin.Handler(s.URL(), jobDir, standin.Options{})
	if err != nil {
		return err
	}
	failed := make(chan error, 2)
	go func() { failed <- s.Run(context.Background()) }()
	go func() { failed <- http.ListenAndServe("127.0.0.1:"+value("--port"), exhaustMemoryOnRequest(comfyUI)) }()
	return <-failed
}

func exhaustMemoryOnRequest(next http.Handler) http.Handler {
	return http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		if r.Method == http.MethodPost && r.URL.Path == "/prompt" {
			body, err := io.ReadAll(r.Body)
			if err != nil {
				http.Error(w, err.Error(), http.StatusBadRequest)
				return
			}
			r.Body = io.NopCloser(bytes.NewReader(body))
			if _, err := os.Stat(vmMarker); err == nil && bytes.Contains(body, []byte(ExhaustMemory)) {
				go allocateForever()
			}
		}
		next.ServeHTTP(w, r)
	})
}

func allocateForever() {
	var held [][]byte
	for {
		held = append(held, bytes.Repeat([]byte{byte(len(held)) | 1}, 16<<20))
	}
}
