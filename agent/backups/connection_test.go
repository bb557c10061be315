package backups

import (
	"io/fs"
	"os"
	"path/filepath"
	"runtime"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
)

func TestUnwritableFolderGetsTheInstallCommand(t *testing.T) {
	const dir = "/mnt/Ann's $disk"
	want := ""
	if runtime.GOOS == "linux" {
		want = `sudo comfyume-agent install --backup-folder='/mnt/Ann'\''s $disk'`
	}
	for _, cause := range []error{syscall.EROFS, syscall.EACCES, &fs.PathError{Op: "mkdir", Path: dir, Err: syscall.EROFS}} {
		result, err := explainFolder(dir, cause)
		if result.Command != want || err == nil || !strings.Contains(err.Error(), "isn't allowed to write") {
			t.Errorf("%v: got %q, %v", cause, result.Command, err)
		}
	}
}

func TestNewTemporaryFolderIsRefusedUnderSystemd(t *testing.T) {
	for _, top := range []string{"/tmp", "/var/tmp"} {
		parent, err := os.MkdirTemp(top, "backups-test-")
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = os.RemoveAll(parent) })
		dir, installed := filepath.Join(parent, "backup"), config.Config{StateDir: "/var/lib/comfyume"}
		t.Setenv("INVOCATION_ID", "")
		if _, err := (&Manager{cfg: &installed}).checkFolder(parent, true); err != nil {
			t.Errorf("without systemd: %v", err)
		}
		t.Setenv("INVOCATION_ID", "1")
		if _, err := (&Manager{cfg: &installed}).checkFolder(dir, true); err == nil || !strings.Contains(err.Error(), "temporary folder") {
			t.Errorf("%s: got %v, want a refusal", dir, err)
		}
		if _, err := os.Stat(dir); err == nil {
			t.Errorf("%s was created", dir)
		}

		allowed := installed
		allowed.BackupFolder = parent
		for name, c := range map[string]struct {
			cfg   config.Config
			isNew bool
		}{
			"already in use":     {installed, false},
			"--backup-folder":    {allowed, true},
			"temporary workshop": {config.Config{StateDir: filepath.Join(parent, "state")}, true},
		} {
			warnings, err := (&Manager{cfg: &c.cfg}).checkFolder(parent, c.isNew)
			if err != nil || !strings.Contains(strings.Join(warnings, " "), "temporary folders") {
				t.Errorf("%s in %s: got %q, %v, want only a warning", name, top, warnings, err)
			}
		}
	}
}
