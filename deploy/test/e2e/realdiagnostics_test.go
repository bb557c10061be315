//go:build real

package e2e_test

import (
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// leakyNode prints its prompt while it runs and again after the job has ended. Its definition
// carries private text too.
const leakyNode = `
import threading

class Leaky:
    RETURN_TYPES = ()
    OUTPUT_NODE = True
    FUNCTION = "run"

    @classmethod
    def INPUT_TYPES(cls) -> dict:
        return {
            "required": {"text": ("STRING", {"default": "quokka-saved-key"}), "fail": ("BOOLEAN", {})},
            "optional": {"recent": (["none", "quokka-recent.mov"], {"default": "quokka-recent.mov"})},
        }

    def run(self, text: str, fail: bool) -> tuple:
        print("during:", text, flush=True)
        threading.Timer(2, lambda: print("afterwards:", text[::-1], text, flush=True)).start()
        if fail:
            raise ValueError("size mismatch for " + text)
        return ()

NODE_CLASS_MAPPINGS = {"Leaky": Leaky}
`

func TestRealDiagnosticFileHoldsNothingPrivate(t *testing.T) {
	source := e2e.RequireComfyUI(t)
	dir, err := os.MkdirTemp("", "comfyume-diagnostics-")
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() {
		if err := os.RemoveAll(dir); err != nil {
			t.Error(err)
		}
	})
	write(t, dir, map[string]string{"custom_nodes/leaky/__init__.py": leakyNode})
	shell(t, dir, "tar -C '"+source+"' -c --exclude=./.venv --exclude=./.git --exclude=./custom_nodes --exclude=./tests* . | tar -x && chmod -R a+rX . && ln -s '"+source+"/.venv' .venv")

	w := startPlantedWorkshop(t, func() []string {
		return []string{"--comfyui-dir", dir, "--comfyui-args=--cpu", "--comfyui-port", e2e.FreePort(t)}
	})
	w.plant("akkouq")
	w.misbehave()
	leak := func(fail bool) string {
		return w.runJob(e2e.Graph{"1": {Class: "Leaky", Inputs: map[string]any{"text": plantedPrompt, "fail": fail}}})
	}
	leak(false)
	if told := leak(true); !strings.Contains(told, "size mismatch for "+plantedPrompt) {
		t.Fatalf("the job's error does not quote the prompt: %s", told)
	}
	e2e.Until(t, time.Minute, "the node has printed the prompt after both jobs", func() bool {
		return strings.Count(w.run(w.server, "worker", "log", "studio/0"), "afterwards:") == 2
	})
	w.run(w.server, "worker", "restart", "studio/0")
	e2e.Until(t, 5*time.Minute, "ComfyUI has restarted", func() bool { return strings.Count(w.gpu.Output(), "ComfyUI is ready") == 2 })

	file := w.save(w.server)
	w.requireComplete(file)
	for i, want := range map[int]map[string]int{1: {"Starting server": 2}, 2: {"Starting server": 1, "got prompt": 1}} {
		m := file.Machines[i]
		if len(m.Output) == 0 {
			t.Fatalf("%s has no ComfyUI output", m.Name)
		}
		for text, n := range want {
			if got := strings.Count(strings.Join(m.Output[0].Lines, "\n"), text); got < n {
				t.Errorf("%s printed %q %d times, want %d", m.Name, text, got, n)
			}
		}
	}
	if checks := file.Machines[1].GPUChecks; len(checks) != 1 || checks[0].State != "passed" {
		t.Errorf("got the GPU checks %+v", checks)
	}
	for _, want := range []string{`"Leaky":{`, `"node_type":"Leaky"`, `"error_type":"ValueError"`, "(withheld) size mismatch"} {
		if !strings.Contains(file.text, want) {
			t.Errorf("the file lacks %s", want)
		}
	}
	w.save(w.gpu)
}
