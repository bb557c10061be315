package install

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestAddingAPackKeepsTheVersionsOfInstalledLibraries(t *testing.T) {
	in := &Installer{Dir: t.TempDir()}
	have := []string{"numpy==2.4.6", "tqdm==4.70.2"}
	packs := []operations.Pin{{Name: "a"}, {Name: "b"}, {Name: "c"}}
	dir := in.environmentDir(Base{}, have, packs[:1])
	for _, folder := range []string{"Color_Matcher-0.5.0.dist-info", "tqdm-4.66.1.dist-info"} {
		if err := os.MkdirAll(filepath.Join(dir, ".venv/lib/python3.13/site-packages", folder), 0o755); err != nil {
			t.Fatal(err)
		}
	}
	if got := in.preferredVersions(Base{}, have, packs); !slices.Equal(got, have) {
		t.Errorf("an unfinished environment was used: %q", got)
	}
	if err := os.WriteFile(filepath.Join(dir, whole), nil, 0o644); err != nil {
		t.Fatal(err)
	}
	want := []string{"numpy==2.4.6", "color-matcher==0.5.0", "tqdm==4.66.1"}
	if got := in.preferredVersions(Base{}, have, packs); !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
}
