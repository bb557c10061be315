//go:build linux && real

package systemd

import (
	"bytes"
	"errors"
	"io"
	"log"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/standin"
)

// ExhaustMemory is a text that makes the stub ComfyUI allocate memory without limit when a prompt
// contains it. The stub only does so in a VM, because a container shares the host's memory.
const ExhaustMemory = "exhaust-memory"

// StubModel is a file on the shared volume. The stub reads it before it runs a prompt that contains its name.
const StubModel = "models/checkpoints/video.safetensors"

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
	noHook := filepath.Base(jobDir) != "job" // 43d700e has no job workspaces
	return standin.Serve("127.0.0.1:"+value("--port"), jobDir, standin.Options{Args: args, NoHook: noHook, OnPrompt: func(prompt []byte) {
		exhaustMemoryOnRequest(prompt)
		loadModelOnRequest(prompt)
	}})
}

func loadModelOnRequest(prompt []byte) {
	if !bytes.Contains(prompt, []byte(filepath.Base(StubModel))) {
		return
	}
	f, err := os.Open("/srv/export/" + StubModel)
	if err == nil {
		_, err = io.Copy(io.Discard, f)
		err = errors.Join(err, f.Close())
	}
	if err != nil {
		log.Fatal(err)
	}
}

func exhaustMemoryOnRequest(prompt []byte) {
	if _, err := os.Stat(vmMarker); err == nil && bytes.Contains(prompt, []byte(ExhaustMemory)) {
		go allocateForever()
	}
}

func allocateForever() {
	var held [][]byte
	for {
		held = append(held, bytes.Repeat([]byte{byte(len(held)) | 1}, 16<<20))
	}
}
