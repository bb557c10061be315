// Package released builds the released versions from this repository's history, for tests in the
// packages directly below deploy/test.
package released

import (
	"archive/tar"
	"bytes"
	"errors"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
)

// The released commits.
const (
	First   = "a23c8c2f125d366decd224898117d265e1c024f5"
	Second  = "43d700ed54a473e1da829256f867c1c24fc4a2db"
	Third   = "33311a837d6b5eed92e4b6b105f8628144ae6ae4"
	Fourth  = "d3902208d51f175e386968968d1bbb800131e998"
	Fifth   = "3fa7a0d7a5dd4b8b0615a40d11714d08f689166d"
	Sixth   = "972dcad38437f307d1b45ea451d42e7940f9d02b"
	Seventh = "b4701f082e46464219245bc68b144321311461f3"
	Eighth  = "64aa9e043724b99d6c441509813f27fe9a08daba"
	Ninth   = "bffe0758b30d7ff64553215e076476c1882e81a8"

	Newest = Ninth
)

// DataFormat is the highest command level of each released commit. First reports that it is ready
// before a new workshop has reached that level.
var DataFormat = map[string]int{First: 3, Second: 7, Third: 12, Fourth: 13, Fifth: 14, Sixth: 15, Seventh: 16, Eighth: 17, Ninth: 18}

// repository is the root of the checkout, relative to the calling test's package.
const repository = "../../.."

// ErrNotBuilt is the reason to skip a test that needs an older release than Newest.
var ErrNotBuilt = errors.New("optional: needs an older release, which isn't built with COMFYUME_TEST_RELEASES=newest")

// Binary returns the path of a release's agent, which is built on first use. It may return ErrNotBuilt.
func Binary(commit string) (string, error) {
	if os.Getenv("COMFYUME_TEST_RELEASES") == "newest" && commit != Newest {
		return "", ErrNotBuilt
	}
	return Cached(commit, "comfyume-agent", func(path string) error { return build(commit, path) })
}

// Files returns the files of a commit by path.
func Files(commit string) (map[string][]byte, error) {
	var stderr bytes.Buffer
	cmd := exec.Command("git", "archive", "--format=tar", commit)
	cmd.Dir, cmd.Stderr = repository, &stderr
	raw, err := cmd.Output()
	if err != nil {
		return nil, fmt.Errorf("cannot read release %s from the git history; this test needs a full clone (git fetch --unshallow): %w\n%s", commit[:7], err, &stderr)
	}
	files := map[string][]byte{}
	for entries := tar.NewReader(bytes.NewReader(raw)); ; {
		header, err := entries.Next()
		if errors.Is(err, io.EOF) {
			return files, nil
		}
		if err == nil && header.Typeflag == tar.TypeReg {
			files[header.Name], err = io.ReadAll(entries)
		}
		if err != nil {
			return nil, fmt.Errorf("read the archive of %s: %w", commit[:7], err)
		}
	}
}

// Cached returns the path of a file derived from a commit, calling create if it does not exist yet.
// The file is renamed into place, so concurrent or interrupted runs never see a partial one.
func Cached(commit, name string, create func(path string) error) (path string, err error) {
	root, err := os.UserCacheDir()
	if err != nil {
		return "", err
	}
	dir := filepath.Join(root, "comfyume", "releases", fmt.Sprintf("%s-%s-%s-%s", commit, runtime.Version(), runtime.GOOS, runtime.GOARCH))
	path = filepath.Join(dir, name)
	if _, err := os.Stat(path); err == nil {
		return path, nil
	}
	if err := os.MkdirAll(dir, 0o755); err != nil {
		return "", err
	}
	scratch, err := os.MkdirTemp(dir, "partial-")
	if err != nil {
		return "", err
	}
	defer func() { err = errors.Join(err, os.RemoveAll(scratch)) }()
	partial := filepath.Join(scratch, name)
	if err := create(partial); err != nil {
		return "", err
	}
	return path, os.Rename(partial, path)
}

// build compiles the release as its Makefile did. It unpacks the source beside output.
func build(commit, output string) error {
	files, err := Files(commit)
	if err != nil {
		return err
	}
	dir := output + "-source"
	for name, content := range files {
		path := filepath.Join(dir, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o755); err != nil {
			return err
		}
		if err := os.WriteFile(path, content, 0o644); err != nil {
			return err
		}
	}
	cmd := exec.Command("go", "build", "-trimpath", "-gcflags=all=-dwarf=false", "-buildvcs=false", "-tags=nodynamic", "-ldflags=-s -w -X main.version="+commit[:7], "-o", output, "./agent/comfyume-agent")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off", "GOGC=400", "GOMEMLIMIT=1GiB")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build release %s: %w\n%s", commit[:7], err, out)
	}
	return nil
}
