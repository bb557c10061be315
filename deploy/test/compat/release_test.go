//go:build compat

// Package compat checks today's build against the released ones, which it builds from this
// repository's history: their stored data opens whole, and their commands, flags, environment
// keys, JSON fields, routes and metrics still work, and the same requests
// get the same answers. Sentences are not compared.
//
//	go test -tags nodynamic,compat ./deploy/test/compat
//
// To add a release, append it to releases and make it released.Newest.
// With COMFYUME_TEST_RELEASES=newest, tests are skipped if they would build any other release.
// Accepted differences are listed in exceptions.
package compat

import (
	"errors"
	"os"
	"sync"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/internal/released"
)

func TestMain(m *testing.M) {
	actAsSystemctl()
	os.Exit(m.Run())
}

// repository is the root of the checkout, relative to this package.
const repository = "../../.."

// releases are ordered from oldest to newest.
var releases = []*release{
	newRelease(released.First),
	newRelease(released.Second),
	newRelease(released.Third),
	newRelease(released.Fourth),
	newRelease(released.Fifth),
	newRelease(released.Sixth),
	newRelease(released.Seventh),
	newRelease(released.Eighth),
	newRelease(released.Ninth),
}

// release is a released commit. Each part is loaded on first use.
type release struct {
	name     string
	commit   string
	format   int // the data format that it writes
	files    func() (map[string][]byte, error)
	source   func() (source, error)
	binary   func() (string, error)
	commands func() (map[string]command, error)
}

func newRelease(commit string) *release {
	r := &release{name: commit[:7], commit: commit, format: released.DataFormat[commit]}
	r.files = sync.OnceValues(func() (map[string][]byte, error) { return released.Files(commit) })
	r.source = sync.OnceValues(func() (source, error) {
		files, err := r.files()
		if err != nil {
			return nil, err
		}
		return parseSource(files)
	})
	r.binary = sync.OnceValues(func() (string, error) { return released.Binary(commit) })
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

// need returns a lazily loaded value, or fails the test. It skips the test if that release isn't built.
func need[T any](t *testing.T, load func() (T, error)) T {
	t.Helper()
	v, err := load()
	if errors.Is(err, released.ErrNotBuilt) {
		t.Skip(err)
	}
	must(t, err)
	return v
}

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}
