package workspace_test

import (
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
)

// modelsDir lists what a pack finds under folder_paths.models_dir, as "path=content".
func (m *machine) modelsDir() (found []string) {
	m.t.Helper()
	root := m.home("ComfyUI/models")
	must(m.t, fs.WalkDir(os.DirFS(root), ".", func(name string, entry fs.DirEntry, err error) error {
		if err == nil && !entry.IsDir() {
			found = append(found, name+"="+read(filepath.Join(root, name)))
		}
		return err
	}))
	return found
}

func (m *machine) wantModels(when string, want ...string) {
	m.t.Helper()
	if got := m.modelsDir(); !slices.Equal(got, want) {
		m.t.Errorf("%s: packs find %q, want %q", when, got, want)
	}
}

const installedModel = "LLM/words.bin=ComfyUI/models/LLM/words.bin"

func TestPacksFindSharedModelsInTheModelsFolder(t *testing.T) {
	m := newMachine(t, "")
	m.launch.ModelDirs = []string{m.path("ComfyUI/models"), m.path("shared"), m.path("library")}
	for name, content := range map[string]string{
		"shared/depth/small.safetensors": "small", "shared/LLM/words.bin": "hidden by ComfyUI's own", "elsewhere/film.safetensors": "film",
		"shared/depth/large.safetensors.part": "unfinished", "shared/depth/large.safetensors.part.map": "unfinished", "shared/.cache/lock": "",
		"shared/depth/" + savedFolder("bob") + "/face.safetensors": "private", "rooms/models/depth/" + savedFolder("alice") + "/mine.safetensors": "private",
	} {
		write(t, m.path(name), content)
	}
	for link, target := range map[string]string{"shared/loras": "elsewhere", "shared/depth/loop": "shared", "shared/bobs": "shared/depth/" + savedFolder("bob")} {
		must(t, os.Symlink(m.path(target), m.path(link)))
	}
	must(t, m.restart())
	atStart := []string{installedModel, "depth/small.safetensors=small", "loras/film.safetensors=film"}
	m.wantModels("while they load", atStart...)
	m.run("alice", `{"1": {"class_type": "ModelByPath", "inputs": {"name": "mine.safetensors"}}}`, nil, func() { m.wantModels("in a job", atStart...) })

	write(t, m.path("library/sams/v2/new.pt"), "new")
	must(t, os.Remove(m.path("shared/depth/small.safetensors")))
	later := []string{installedModel, "loras/film.safetensors=film", "sams/v2/new.pt=new"}
	m.run("alice", `{}`, nil, func() { m.wantModels("in a home from before the change", later...) })
	must(t, m.Ready(t.Context()))
	m.wantModels("while ComfyUI's lists are read", later...)
	m.run("bob", `{}`, nil, func() { m.wantModels("in a new home", later...) })
}

func TestAPacksChangesToTheModelsFolderStayInItsHome(t *testing.T) {
	m := newMachine(t, "")
	m.launch.ModelDirs = []string{m.path("shared")}
	write(t, m.path("shared/depth/a.pt"), "a")
	write(t, m.path("elsewhere/b.pt"), "b")
	must(t, os.Symlink(m.path("elsewhere"), m.path("shared/linked")))
	must(t, m.restart())
	m.run("alice", `{}`, nil, func() {
		write(t, m.home("ComfyUI/models/linked/notes.txt"), "alice's")
		must(t, os.Rename(m.home("ComfyUI/models/linked/notes.txt"), m.home("ComfyUI/models/linked/b.pt")))
		must(t, os.RemoveAll(m.home("ComfyUI/models/depth")))
		must(t, os.Symlink(m.path("elsewhere"), m.home("ComfyUI/models/depth")))
	})
	write(t, m.path("shared/depth/c.pt"), "c")
	m.run("alice", `{}`, nil, func() {})
	if entries, err := os.ReadDir(m.path("elsewhere")); err != nil || len(entries) != 1 {
		t.Errorf("a shared folder now holds %v (%v)", entries, err)
	}
	m.run("bob", `{}`, nil, func() {
		m.wantModels("for the next user", installedModel, "depth/a.pt=a", "depth/c.pt=c", "linked/b.pt=b")
	})
}

func TestComfyUIWithoutPacksReadsItsOwnKindsOfModelInPlace(t *testing.T) {
	m := newMachine(t, "")
	m.launch.PackDir, m.launch.ModelDirs = "", []string{m.path("shared")}
	write(t, m.path("ComfyUI/custom_nodes/websocket_image_save.py"), "")
	write(t, m.path("shared/loras/film.safetensors"), "film")
	must(t, m.restart())
	m.wantModels("without packs", installedModel)
	write(t, m.path("ComfyUI/custom_nodes/Depth/__init__.py"), "")
	must(t, m.restart())
	if got := strings.Join(m.modelsDir(), " "); !strings.Contains(got, "loras/film.safetensors=film") {
		t.Errorf("a pack in ComfyUI's own folder finds %s", got)
	}
}

func TestPacksFindV1SharedModelsButNotPersonalOnes(t *testing.T) {
	m := newMachine(t, "")
	m.launch.ModelDirs = []string{m.path("volume")}
	write(t, m.path("volume/shared/depth/a.pt"), "a")
	write(t, m.path("volume/user/user001/depth/b.pt"), "b")
	must(t, m.restart())
	m.wantModels("on v1's volume", installedModel, "depth/a.pt=a")
}
