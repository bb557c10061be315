package install

import (
	"math/rand/v2"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

// loadPacks imports packs in the same way as load_custom_node in ComfyUI's nodes.py.
const loadPacks = `
import faulthandler, importlib.util, os, resource, site, sys, traceback
resource.setrlimit(resource.RLIMIT_CORE, (0, 0))
site.addsitedir(os.getcwd())
faulthandler.enable(all_threads=False)
for name in sys.argv[1:]:
    if name == "hangs":
        sys.modules["comfyume_startup"].IMPORT_SECONDS = 0.01
    path = os.path.abspath("custom_nodes/" + name)
    try:
        spec = importlib.util.spec_from_file_location(path, path + "/__init__.py")
        module = sys.modules[path] = importlib.util.module_from_spec(spec)
        spec.loader.exec_module(module)
    except Exception as e:
        traceback.print_exc()
        print(f"Cannot import {path} module for custom nodes: {e}")
`

func TestImportLogAttributesEachFailure(t *testing.T) {
	dir := t.TempDir()
	var packs []operations.Pin
	for name, source := range map[string]string{
		"good":      "import os\nfrom . import part\nassert os.environ['OPENCV_IO_ENABLE_OPENEXR']\nprint('neighbour', end='')",
		"raises":    "import no_such_module",
		"raises2":   "raise ValueError('neighbour')",
		"exits":     "import os\nprint('goodbye')\nos._exit(3)",
		"quits":     "import sys\nsys.exit('no GPU')",
		"segfaults": "import ctypes\nctypes.string_at(0)",
		"hangs":     "import threading\nthreading.Event().wait()",
	} {
		packs = append(packs, operations.Pin{Name: name})
		folder := filepath.Join(PacksOf(dir), name)
		if err := os.MkdirAll(folder, 0o755); err != nil {
			t.Fatal(err)
		}
		for file, text := range map[string]string{"__init__.py": source, "part.py": ""} {
			if err := os.WriteFile(filepath.Join(folder, file), []byte(text), 0o644); err != nil {
				t.Fatal(err)
			}
		}
	}
	usesEXR, err := mentionsEXR(PacksOf(dir))
	if err != nil {
		t.Fatal(err)
	}
	if err := writeStartup(dir, packs, usesEXR); err != nil {
		t.Fatal(err)
	}
	for pack, want := range map[string]string{
		"raises": "No module named 'no_such_module'", "exits": "goodbye", "quits": "no GPU",
		"segfaults": `File "segfaults/__init__.py", line 2`, "hangs": "Timeout (",
	} {
		cmd := exec.CommandContext(t.Context(), "python3", "-u", "-c", loadPacks, "good", "raises2", pack, "good")
		cmd.Dir = dir
		output, err := cmd.CombinedOutput()
		interrupted, failed := pack, "raises2"
		if pack == "raises" {
			interrupted, failed = "", "raises2 raises"
		}
		log := ParseImportLog(string(output))
		traceback := strings.Join(log.Traceback(pack, operations.MaxFaultLines), "\n")
		if log.Interrupted != interrupted || strings.Join(log.Failed, " ") != failed || log.TimedOut != (pack == "hangs") {
			t.Errorf("%s (%v): got %+v from\n%s", pack, err, log, output)
		}
		if !strings.Contains(traceback, want) || strings.Contains(traceback, "neighbour") {
			t.Errorf("%s: want only its own error, %q, in\n%s", pack, want, traceback)
		}
	}
}

func TestTracebackIsBoundedForAnyOutput(t *testing.T) {
	lines := []string{
		"[comfyume] node pack a: loading", "[comfyume] node pack a: failed", "[comfyume] node pack b: loaded", "text", "", "Timeout (0:08:00)!",
		"Thread 0x1 (most recent call first):", startupModule + ".py", "Cannot import /x/a module for custom nodes: e",
	}
	for seed := range uint64(1000) {
		random := rand.New(rand.NewPCG(seed, 1))
		var output strings.Builder
		for range random.IntN(30) {
			output.WriteString(lines[random.IntN(len(lines))] + "\n")
		}
		got := ParseImportLog(output.String()).Traceback("a", 3)
		if len(got) > 3 || strings.Contains(strings.Join(got, " "), "[comfyume]") {
			t.Fatalf("seed %d: %q", seed, got)
		}
	}
}
