package sandbox_test

import (
	"bytes"
	"errors"
	"io/fs"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"syscall"
	"testing"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// As root, this reads as another user. Otherwise, it reads as the test's own.
func TestCheckReadUsesTheProgramsPermissions(t *testing.T) {
	users, err := sandbox.FindUsers("")
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	model := filepath.Join(dir, "model")
	if err := errors.Join(os.WriteFile(model, []byte("x"), 0o644), os.Chmod(filepath.Dir(dir), 0o755)); err != nil {
		t.Fatal(err)
	}
	private := fs.FileMode(0o700)
	if users.Ours() {
		private = 0
	}
	for _, c := range []struct {
		folder, file fs.FileMode
		want         error
	}{{0o755, private, fs.ErrPermission}, {private, 0o644, fs.ErrPermission}, {0o755, 0o644, nil}} {
		if err := errors.Join(os.Chmod(dir, 0o755), os.Chmod(model, c.file), os.Chmod(dir, c.folder)); err != nil {
			t.Fatal(err)
		}
		if users.Ours() { // root may read anything
			c.want = errors.Unwrap(func() error { _, err := os.ReadFile(model); return err }())
		}
		if err := users.CheckRead(model); !errors.Is(err, c.want) {
			t.Errorf("folder %o, file %o: got %v, want %v", c.folder, c.file, err, c.want)
		}
	}
	if again, err := sandbox.FindUsers(""); err != nil || again.Each != users.Each {
		t.Errorf("the check changed this process's rights: %v", err)
	}
}

func TestProgramHasSeparateStderrAndManyOpenFiles(t *testing.T) {
	var out, complaints bytes.Buffer
	// Many shells and systemd start programs with a soft limit of 1024.
	var before syscall.Rlimit
	if err := syscall.Getrlimit(syscall.RLIMIT_NOFILE, &before); err != nil {
		t.Fatal(err)
	}
	if err := syscall.Setrlimit(syscall.RLIMIT_NOFILE, &syscall.Rlimit{Cur: min(1024, before.Cur), Max: before.Max}); err != nil {
		t.Fatal(err)
	}
	p, err := sandbox.Start(sandbox.Config{Name: "t", Args: []string{"/bin/sh", "-c", "echo warning >&2; ulimit -n"}, Home: t.TempDir(), Out: &out, Err: &complaints})
	if err := errors.Join(err, syscall.Setrlimit(syscall.RLIMIT_NOFILE, &before)); err != nil {
		t.Fatal(err)
	}
	if err := p.Wait(); err != nil || complaints.String() != "warning\n" {
		t.Fatalf("stderr is %q: %v", complaints.String(), err)
	}
	if got, err := strconv.ParseUint(strings.TrimSpace(out.String()), 10, 64); err != nil || got < min(8192, before.Max-1) {
		t.Errorf("the limit of open files is %q with a hard limit of %d", out.String(), before.Max)
	}
}
