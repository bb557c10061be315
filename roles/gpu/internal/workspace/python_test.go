package workspace_test

import (
	"os"
	"os/exec"
	"testing"
)

func TestNodeIDs(t *testing.T) { runPythonTests(t, "testdata/test_node_ids.py") }

func TestFrameLimit(t *testing.T) { runPythonTests(t, "testdata/test_frames.py") }

func TestLoRACheck(t *testing.T) { runPythonTests(t, "testdata/test_loras.py") }

func TestJobTasks(t *testing.T) { runPythonTests(t, "testdata/test_tasks.py") }

func runPythonTests(t *testing.T, script string) {
	python, err := exec.LookPath("python3")
	if err != nil || exec.Command(python, "-c", "import sys; sys.exit(sys.version_info < (3, 10))").Run() != nil {
		t.Skip("needs Python 3.10 or later, as ComfyUI does")
	}
	if read(script) == "" { // Reading it also makes go test rerun this when it changes.
		t.Fatal("missing " + script)
	}
	cmd := exec.Command(python, "-B", script)
	cmd.Env = append(os.Environ(), "PYTHONPATH=.")
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
}
