//go:build compat

// Package compat checks today's build against the released ones, which it builds from this
// repository's history: their stored data opens whole, and their commands, flags, environment
// keys, JSON fields, routes, metrics and exported Go names still work. Sentences are not compared.
//
//	go test -tags nodynamic,compat ./deploy/test/compat
//
// To add a release, append it to releases. Accepted differences are listed in exceptions.
package compat

import (
	"archive/tar"
	"bytes"
	"errors"
	"flag"
	"fmt"
	"io"
	"os"
	"os/exec"
	"path/filepath"
	"runtime"
	"sync"
	"testing"
)

func TestMain(m *testing.M) {
	// The scenarios spend much of their time waiting for agents, so run more of them than there are
	// cores. A -parallel flag still wins, because m.Run parses the flags.
	if err := flag.Set("test.parallel", "8"); err != nil {
		panic(err)
	}
	os.Exit(m.Run())
}

// repository is the root of the checkout, relative to this package.
const repository = "../../.."

// releases are ordered from oldest to newest.
var releases = []*release{
	newRelease("a23c8c2f125d366decd224898117d265e1c024f5"),
	newRelease("43d700ed54a473e1da829256f867c1c24fc4a2db"),
}

// release is a released commit. Each part is loaded on first use.
type release struct {
	name     string
	files    func() (map[string][]byte, error)
	source   func() (source, error)
	binary   func() (string, error)
	commands func() (map[string]command, error)
}

func newRelease(commit string) *release {
	r := &release{name: commit[:7]}
	r.files = sync.OnceValues(func() (map[string][]byte, error) { return archive(commit) })
	r.source = sync.OnceValues(func() (source, error) {
		files, err := r.files()
		if err != nil {
			return nil, err
		}
		return parseSource(files)
	})
	r.binary = sync.OnceValues(func() (string, error) { return cached(commit, "comfyume-agent", r.build) })
	r.commands = sync.OnceValues(func() (map[string]command, error) {
		binary, err := r.binary()
		if err != nil {
			return nil, err
		}
		return readCommands(func(name string) ([]byte, error) { return helpPage(commit, binary, name) })
	})
	return r
}

// forEachRelease runs check as a parallel subtest for every release.
func forEachRelease(t *testing.T, check func(*testing.T, *release)) {
	t.Parallel()
	for _, r := range releases {
		t.Run(r.name, func(t *testing.T) {
			t.Parallel()
			check(t, r)
		})
	}
}

// need returns a lazily loaded value, or fails the test.
func need[T any](t *testing.T, load func() (T, error)) T {
	t.Helper()
	v, err := load()
	must(t, err)
	return v
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// archive returns the files of a commit by path.
func archive(commit string) (map[string][]byte, error) {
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

// cached returns the path of a file derived from a commit, calling create if it does not exist yet.
// The file is renamed into place, so concurrent or interrupted runs never see a partial one.
func cached(commit, name string, create func(path string) error) (path string, err error) {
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
func (r *release) build(output string) error {
	files, err := r.files()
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
	cmd := exec.Command("go", "build", "-trimpath", "-buildvcs=false", "-tags=nodynamic", "-ldflags=-s -w -X main.version="+r.name, "-o", output, "./agent/comfyume-agent")
	cmd.Dir, cmd.Env = dir, append(os.Environ(), "CGO_ENABLED=0", "GOFLAGS=", "GOWORK=off")
	if out, err := cmd.CombinedOutput(); err != nil {
		return fmt.Errorf("build release %s: %w\n%s", r.name, err, out)
	}
	return nil
}
