package ui_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestPromptBarInNode(t *testing.T) { testInNode(t, "testdata/bar.test.mjs") }

func TestTakeSizesAndLengthsInNode(t *testing.T) { testInNode(t, "testdata/format.test.mjs") }

// testInNode runs test files against a copy of the pages' modules.
func testInNode(t *testing.T, files ...string) {
	t.Helper()
	node, err := exec.LookPath("node")
	if err != nil {
		t.Skip("node is not installed: the modules' own tests did not run")
	}
	dir := t.TempDir() // where a file says that these are modules
	assets := filepath.Join(dir, "assets")
	if err := os.CopyFS(assets, os.DirFS("assets")); err != nil {
		t.Fatal(err)
	}
	desk := filepath.Join(dir, "desk")
	if err := os.CopyFS(desk, os.DirFS("desk")); err != nil {
		t.Fatal(err)
	}
	if err := os.WriteFile(filepath.Join(dir, "package.json"), []byte(`{"type":"module"}`), 0o600); err != nil {
		t.Fatal(err)
	}
	cmd := exec.CommandContext(t.Context(), node, append([]string{"--test"}, files...)...)
	cmd.Env = append(os.Environ(), "ASSETS="+assets, "DESK="+desk)
	if out, err := cmd.CombinedOutput(); err != nil {
		t.Errorf("node --test: %v\n%s", err, out)
	}
}
