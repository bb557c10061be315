package folder_test

import (
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/folder"
)

func TestNewerStateFolderIsRefused(t *testing.T) {
	dir := t.TempDir()
	if err := errors.Join(folder.CheckFormat(dir), folder.RecordFormat(dir), folder.CheckFormat(dir)); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "format")
	if raw, err := os.ReadFile(path); err != nil || string(raw) != "1\n" {
		t.Errorf("recorded %q: %v", raw, err)
	}
	for content, want := range map[string]string{"2\n": "newer version of ComfyuME (format 2", "two": "is corrupt"} {
		if err := errors.Join(os.WriteFile(path, []byte(content), 0o600), folder.RecordFormat(dir)); err != nil {
			t.Fatal(err)
		}
		if err := folder.CheckFormat(dir); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}
