package downloads

import (
	"errors"
	"os"
	"path/filepath"
	"testing"
)

func TestCachedKeepsTheFirstCompleteDownload(t *testing.T) {
	t.Setenv("HOME", t.TempDir())
	t.Setenv("XDG_CACHE_HOME", t.TempDir())
	save := func(content string) func(string) error {
		return func(dir string) error { return os.WriteFile(filepath.Join(dir, "file"), []byte(content), 0o600) }
	}
	expect := func(key, want string, fill func(string) error) string {
		t.Helper()
		dir, err := Cached(key, fill)
		if err != nil {
			t.Fatal(err)
		}
		if got, err := os.ReadFile(filepath.Join(dir, "file")); string(got) != want {
			t.Fatalf("%s holds %q (%v), want %q", key, got, err, want)
		}
		return dir
	}
	offline := errors.New("offline")
	fail := func(dir string) error { return errors.Join(save("partial")(dir), offline) }

	if _, err := Cached("a==1", fail); !errors.Is(err, offline) {
		t.Fatalf("a failed download returned %v", err)
	}
	expect("a==1", "complete", save("complete"))
	expect("a==1", "complete", fail)
	dir := expect("a==2", "faster", func(dir string) error {
		expect("a==2", "faster", save("faster"))
		return save("slower")(dir)
	})
	if all, err := os.ReadDir(filepath.Dir(dir)); len(all) != 2 {
		t.Errorf("the cache holds %v (%v), want one folder for each key", all, err)
	}
}
