package install

import (
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

// packNeedingABuild returns an environment folder with the pack grain. Its Python cannot be run, so
// no confinement can be set up, and its uv finds no wheel.
func packNeedingABuild(t *testing.T) (in *Installer, base Base, dir string) {
	t.Helper()
	in = &Installer{Dir: t.TempDir()}
	dir = filepath.Join(in.Dir, "environment")
	for name, text := range map[string]string{
		"custom_nodes/grain/install.py": "", "custom_nodes/grain/requirements.txt": "noise",
		"uv": "#!/bin/sh\ncase \"$*\" in *--no-binary=noise*) echo noise==1.0 >lock.txt;;\n" +
			"*packs.txt*) [ -s packs.txt ] || exit 0; echo 'No solution found. Wheels are required for `noise`'; exit 1;; esac",
	} {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(text), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	t.Setenv("UV", filepath.Join(dir, "uv"))
	return in, Base{Dir: dir, Python: filepath.Join(dir, "missing")}, dir
}

func TestNothingRunsWithoutConfinementOrApproval(t *testing.T) {
	for build, want := range map[bool]struct{ fault, warning string }{
		true:  {"noise 1.0 must be built from source. This machine can't isolate", "install.py wasn't run. This machine can't isolate"},
		false: {"Its approval doesn't cover building libraries", "[]"},
	} {
		in, base, dir := packNeedingABuild(t)
		packs := []operations.Pin{{Name: "grain", Build: build}}
		faults, err := in.newResolver(base, nil).findConflicts(t.Context(), dir, packs)
		if err != nil || !strings.Contains(fmt.Sprint(faults), want.fault) {
			t.Errorf("build=%t: got %v (%v), want %q", build, faults, err, want.fault)
		}
		if err := in.runInstallScripts(t.Context(), base, dir, packs); err != nil || !strings.Contains(fmt.Sprint(Warnings(dir)), want.warning) {
			t.Errorf("build=%t: got %v (%v), want %q", build, Warnings(dir), err, want.warning)
		}
	}
}
