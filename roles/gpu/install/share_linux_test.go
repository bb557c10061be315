package install

import (
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"testing"
)

func TestPublishToleratesFilesThatChangeWhileArchived(t *testing.T) {
	tar, err := exec.LookPath("tar")
	if err != nil {
		t.Fatal(err)
	}
	for status, published := range map[int]bool{0: true, 1: true, 2: false} {
		t.Run(fmt.Sprint("tar exits with ", status), func(t *testing.T) {
			bin, in := t.TempDir(), &Installer{Share: t.TempDir()}
			script := fmt.Sprintf("#!/bin/sh\n%q \"$@\"\nexit %d\n", tar, status)
			if err := errors.Join(os.WriteFile(filepath.Join(bin, "tar"), []byte(script), 0o700), os.WriteFile(filepath.Join(in.Share, ".comfyume-share"), nil, 0o600)); err != nil {
				t.Fatal(err)
			}
			t.Setenv("PATH", bin)
			dir := t.TempDir()
			err := in.Publish(t.Context(), dir)
			_, missing := os.Stat(in.archive(dir))
			if (err == nil) != published || (missing == nil) != published {
				t.Errorf("Publish returned %v and the archive's status is %v; want published = %v", err, missing, published)
			}
		})
	}
}
