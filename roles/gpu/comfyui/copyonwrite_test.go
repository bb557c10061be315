package comfyui_test

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

// The script plays a pack that writes to the models it finds in folder_paths.models_dir.
const packThatWrites = `
import os, pathlib, runpy, shutil, sys, types
models = sys.argv[1]
sys.modules["folder_paths"] = types.SimpleNamespace(models_dir=models)
runpy.run_path("copyonwrite.py", run_name="startup")
os.chdir(models)
pathlib.Path(models, "rewritten").write_text("mine")
with open("appended", "ab") as file:
    file.write(b"+mine")
os.write(os.open(os.fsencode("patched"), os.O_RDWR), b"S")
shutil.copyfile("rewritten", "copied")
print(open("read").read(), os.path.islink("read"), end="")
`

func TestAPacksWritesDoNotReachSharedModels(t *testing.T) {
	python, err := exec.LookPath("python3")
	if err != nil {
		t.Skip("optional: needs python3")
	}
	shared, models := t.TempDir(), t.TempDir()
	want := map[string]string{"rewritten": "mine", "appended": "shared+mine", "patched": "Shared", "copied": "mine", "read": "shared"}
	for name := range want {
		if err := os.WriteFile(filepath.Join(shared, name), []byte("shared"), 0o600); err != nil {
			t.Fatal(err)
		}
		if err := os.Symlink(filepath.Join(shared, name), filepath.Join(models, name)); err != nil {
			t.Fatal(err)
		}
	}
	if out, err := exec.CommandContext(t.Context(), python, "-B", "-c", packThatWrites, models).CombinedOutput(); err != nil || string(out) != "shared True" {
		t.Fatalf("the pack printed %q (%v)", out, err)
	}
	for name, own := range want {
		for dir, content := range map[string]string{shared: "shared", models: own} {
			if got, err := os.ReadFile(filepath.Join(dir, name)); err != nil || string(got) != content {
				t.Errorf("%s: got %q (%v), want %q", name, got, err, content)
			}
		}
	}
}
