package importv1

import (
	"os"
	"testing"
)

func TestDocumentsAreConvertedOnlyIfBrowsersCannotReadThem(t *testing.T) {
	root, err := os.OpenRoot(t.TempDir())
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = root.Close() })
	for saved, want := range map[string]string{"\xff\xfe{\x00}\x00": "{}", "\"caf\xe9\"": `"café"`, "\ufeff{}\r\n": "\ufeff{}\r\n"} {
		if err := root.WriteFile("a.json", []byte(saved), 0o600); err != nil {
			t.Fatal(err)
		}
		f := found{root: root, rel: "a.json", File: File{Area: Document}}
		if err := f.digest(); err != nil || f.Ref != digestOf([]byte(want)) || f.Size != int64(len(want)) {
			t.Errorf("%q is not imported as %q: %v", saved, want, err)
		}
	}
}
