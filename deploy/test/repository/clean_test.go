package repository_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestMakeCleanKeepsFilmsAndModels(t *testing.T) {
	makefile, err := filepath.Abs(filepath.Join(root, "Makefile"))
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	clean := func() {
		if out, err := exec.Command("make", "--directory", dir, "--file", makefile, "clean").CombinedOutput(); err != nil {
			t.Fatalf("%v: %s", err, out)
		}
	}
	clean() // A fresh clone has no .cache.
	kept := map[string]bool{
		".cache/run/blobs": true, ".cache/real/blobs": true, ".cache/real-comfyui/models": true,
		".cache/screenshots": false, "bin": false, "dist": false,
	}
	for name := range kept {
		if err := os.MkdirAll(filepath.Join(dir, name), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	clean()
	for name, want := range kept {
		if _, err := os.Stat(filepath.Join(dir, name)); (err == nil) != want {
			t.Errorf("%s: kept = %t, want %t", name, err == nil, want)
		}
	}
}
