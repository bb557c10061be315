package disk

import (
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"testing/iotest"
)

func TestNamesStayInsideTheirFolder(t *testing.T) {
	random, parts, accepted := rand.New(rand.NewPCG(1, 2)), []string{"a", "/", "../", "..", ".", "input", "\x00"}, 0
	for range 3000 {
		name := ""
		for range 1 + random.IntN(5) {
			name += parts[random.IntN(len(parts))]
		}
		path, err := Folders{Root: "/comfy"}.Annotated(name + " [output]")
		if err != nil {
			continue
		}
		if accepted++; !strings.HasPrefix(filepath.Clean(path)+"/", "/comfy/output/") || strings.ContainsRune(path, 0) {
			t.Fatalf("%q resolves to %q", name, path)
		}
	}
	if accepted < 100 {
		t.Errorf("only %d names were accepted", accepted)
	}
}

func TestUploadIsRenamedOnlyIfItsContentDiffers(t *testing.T) {
	dir := t.TempDir()
	for _, step := range [][2]string{{"one", "a.mp4"}, {"two", "a (1).mp4"}, {"one", "a.mp4"}, {"two", "a (1).mp4"}, {"three", "a (2).mp4"}} {
		name, _, err := freeName(dir, "a.mp4", strings.NewReader(step[0]))
		if err = errors.Join(err, WriteFile(filepath.Join(dir, name), []byte(step[0]))); err != nil || name != step[1] {
			t.Errorf("%s: got %s, %v", step, name, err)
		}
	}
}

func TestFailedWriteLeavesOnlyTheOldFile(t *testing.T) {
	path := filepath.Join(t.TempDir(), "a.mp4")
	if err := WriteFile(path, []byte("old")); err != nil {
		t.Fatal(err)
	}
	if err := WriteFrom(path, iotest.TimeoutReader(strings.NewReader("new"))); !errors.Is(err, iotest.ErrTimeout) {
		t.Errorf("got %v", err)
	}
	content, readErr := os.ReadFile(path)
	entries, listErr := os.ReadDir(filepath.Dir(path))
	if err := errors.Join(readErr, listErr); err != nil || string(content) != "old" || len(entries) != 1 {
		t.Errorf("%q among %v: %v", content, entries, err)
	}
}
