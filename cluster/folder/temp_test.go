package folder_test

import (
	"errors"
	"io"
	"io/fs"
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/cluster/folder"
)

func TestOnlyAKilledProcessLosesItsTemporaryFolder(t *testing.T) {
	check := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	if parent := os.Getenv("TEST_TEMP_PARENT"); parent != "" { // This is the other process.
		path, remove, err := folder.Temp(parent, "other")
		check(err)
		check(os.WriteFile(filepath.Join(path, "render"), nil, 0o600))
		_, err = os.Stdout.WriteString(path)
		check(errors.Join(err, os.Stdout.Close()))
		_, err = io.ReadAll(os.Stdin)
		check(errors.Join(err, remove()))
		return
	}
	parent := t.TempDir()
	other := exec.CommandContext(t.Context(), os.Args[0], "-test.run=^"+t.Name()+"$")
	other.Env = append(os.Environ(), "TEST_TEMP_PARENT="+parent)
	_, err := other.StdinPipe()
	check(err)
	output, err := other.StdoutPipe()
	check(err)
	check(other.Start())
	theirs, err := io.ReadAll(output)
	check(err)
	ours, remove, err := folder.Temp(parent, "ours")
	check(err)
	unlocked, link := filepath.Join(parent, "comfyume-ffmpeg-123"), filepath.Join(parent, "comfyume-link.work")
	check(errors.Join(os.Mkdir(unlocked, 0o700), os.Symlink(unlocked, link)))
	sweep := func(want map[string]bool) {
		t.Helper()
		check(folder.RemoveAbandoned(parent))
		for path, kept := range want {
			if _, err := os.Stat(path); errors.Is(err, fs.ErrNotExist) == kept {
				t.Errorf("%s: %v, want it kept: %t", path, err, kept)
			}
		}
	}
	sweep(map[string]bool{string(theirs): true, ours: true})
	check(other.Process.Kill())
	_ = other.Wait() // It reports the signal.
	sweep(map[string]bool{string(theirs): false, ours: true, unlocked: true, link: true})
	check(remove())
	if _, err := os.Stat(ours); err == nil {
		t.Error("remove left the folder")
	}
}
