package backups

import (
	"io/fs"
	"runtime"
	"strings"
	"syscall"
	"testing"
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
