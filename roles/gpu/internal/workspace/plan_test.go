package workspace_test

import (
	"fmt"
	"maps"
	"math/rand/v2"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

func (m *machine) keysOf(user cluster.User, prompt string, inputs map[string]string) (keys map[string]string) {
	m.t.Helper()
	m.run(user, prompt, inputs, func() { m.set(func() { keys = m.keys }) })
	return keys
}

// differing lists the nodes whose keys differ.
func differing(a, b map[string]string) string {
	return strings.Join(slices.DeleteFunc(slices.Sorted(maps.Keys(a)), func(id string) bool { return a[id] == b[id] }), " ")
}

func TestOnlyPlainLoadersOfSharedModelsAreShared(t *testing.T) {
	const prompt = `{
	"checkpoint": {"class_type": "Checkpoint", "inputs": {"ckpt_name": "wan_2.safetensors"}},
	"shared-lora": {"class_type": "Lora", "inputs": {"model": ["checkpoint", 0], "lora_name": "film.safetensors", "strength": 0.5}},
	"own-lora": {"class_type": "Lora", "inputs": {"model": ["checkpoint", 0], "lora_name": "wan.safetensors", "strength": 1}},
	"wired-lora": {"class_type": "Lora", "inputs": {"model": ["checkpoint", 0], "lora_name": ["text", 0], "strength": 1}},
	"nested": {"class_type": "PowerLora", "inputs": {"model": ["checkpoint", 0], "lora_1": {"lora": "a"}}},
	"free-text": {"class_type": "ModelByPath", "inputs": {"name": "a"}},
	"hidden": {"class_type": "Curious", "inputs": {"n": 1}},
	"unknown": {"class_type": "Unknown", "inputs": {}},
	"text": {"class_type": "Text", "inputs": {"value": "a"}}}`
	m := started(t)
	write(t, m.path("rooms/models/loras/"+savedFolder("alice")+"/wan.safetensors"), "alice's")
	got := differing(m.keysOf("alice", prompt, nil), m.keysOf("bob", prompt, nil))
	if want := "free-text hidden nested own-lora text unknown wired-lora"; got != want {
		t.Errorf("the private nodes are %q, want %q", got, want)
	}
}

func TestReplacedFileChangesTheKeysOfItsReaders(t *testing.T) {
	const prompt = `{
	"image": {"class_type": "LoadImage", "inputs": {"image": "A.png"}},
	"path": {"class_type": "LoadPath", "inputs": {"video": "input\\clip.mp4"}},
	"folder": {"class_type": "LoadPath", "inputs": {"video": "/proc/self/cwd/input/seq/"}},
	"pattern": {"class_type": "LoadPath", "inputs": {"video": "seq/f%04d.exr"}},
	"computed": {"class_type": "LoadPath", "inputs": {"video": ["text", 0]}},
	"text": {"class_type": "Text", "inputs": {"value": "a cat"}},
	"encode": {"class_type": "Encode", "inputs": {"text": ["text", 0]}}}`
	m := started(t)
	inputs := map[string]string{"A.png": "1", "clip.mp4": "1", "seq/f0001.exr": "1", "other.mov": "1"}
	before := m.keysOf("alice", prompt, inputs)
	for name, want := range map[string]string{"A.png": "computed image", "clip.mp4": "computed path", "seq/f0001.exr": "computed folder pattern", "other.mov": "computed"} {
		changed := maps.Clone(inputs)
		changed[name] = "2"
		if got := differing(before, m.keysOf("alice", prompt, changed)); got != want {
			t.Errorf("replacing %s changes %q, want %q", name, got, want)
		}
	}
	m.keysOf("bob", prompt, inputs)
	if got := differing(before, m.keysOf("alice", prompt, inputs)); got != "" {
		t.Errorf("another user's job changed the keys of %q", got)
	}
	m.run("alice", prompt, inputs, func() { m.set(func() { m.report = map[string]any{"prompts": 3} }) })
	if got := differing(before, m.keysOf("alice", prompt, inputs)); !strings.Contains(got, "text") {
		t.Errorf("after a job that queued more prompts, only %q have new keys", got)
	}
}

func TestOwnModelsAreStagedForTheirOwnerWhenNamed(t *testing.T) {
	const prompt = `{
	"1": {"class_type": "PowerLora", "inputs": {"lora_1": {"lora": "actor.safetensors"}}},
	"2": {"class_type": "Encode", "inputs": {"text": "(embedding:look:1.2), a tractor"}}}`
	m := started(t)
	for _, user := range []cluster.User{"alice", "bob"} {
		for kind, name := range map[string]string{"loras": "actor", "embeddings": "look", "vae": "act"} {
			write(t, m.path(filepath.Join("rooms/models", kind, savedFolder(user), name+".safetensors")), "of "+string(user))
		}
	}
	m.run("bob", prompt, nil, func() {
		want := []string{m.job("models/embeddings/look.safetensors"), m.job("models/loras/actor.safetensors")}
		if got := filesWith(t, m.JobDir(), "of "); !slices.Equal(got, want) || len(filesWith(t, m.JobDir(), "of bob")) != 2 {
			t.Errorf("the workspace holds %q, want bob's %q", got, want)
		}
	})
	must(t, m.Ready(t.Context()))
	if got := read(m.job("models/loras/" + savedFolder("alice") + "/gw-files-own-actor.safetensors")); !strings.HasSuffix(got, "{}") {
		t.Errorf("the idle workspace's placeholder holds %q, want a header without tensors", got)
	}
}

// The paths are those under which release 43d700e kept what users had saved.
func TestModelsSavedByAnEarlierReleaseStayUsable(t *testing.T) {
	const prompt = `{"1": {"class_type": "Lora", "inputs": {"lora_name": "mine_00001_.safetensors"}}, "2": {"class_type": "LoadPath", "inputs": {"video": "faces"}}}`
	m := newMachine(t, "")
	write(t, m.path("rooms/0/output/loras/"+savedFolder("alice")+"/mine_00001_.safetensors"), "saved")
	write(t, m.path("rooms/0/datasets/"+savedFolder("alice")+"/faces/metadata.json"), "saved")
	for range 2 {
		must(t, m.restart())
		m.run("alice", prompt, nil, func() {
			want := []string{m.job("output/datasets/faces/metadata.json"), m.job("output/loras/mine_00001_.safetensors")}
			if got := filesWith(t, m.JobDir(), "saved"); !slices.Equal(got, want) {
				t.Errorf("alice has %q, want %q", got, want)
			}
		})
		m.run("bob", prompt, nil, func() {
			if got := filesWith(t, m.JobDir(), "saved"); len(got) > 0 {
				t.Errorf("bob has %q", got)
			}
		})
		must(t, m.Close())
	}
}

func TestOutsidePathsAreRefusedOnlyWithoutLandlock(t *testing.T) {
	m := newMachine(t, "")
	m.launch.ModelDirs = []string{"/usr/share/models"}
	for _, landlock := range []bool{false, true} {
		m.launch.Landlock = landlock
		must(t, m.restart())
		for text, outside := range map[string]bool{
			"/tmp/frames": true, ` "/etc/passwd"`: true, "file:///tmp/a": true, "../0-store": true, "input/../../x": true, "a.png\n/tmp/b.png": true, "/t*/x": true,
			"/proc/self/cwd/../x": true, "/proc/self/root/tmp": true, "/usr/share/models-private": true,
			"input/clip.mp4": false, "/proc/self/cwd/output/%04d.exr": false, m.job("output/a"): false, "/usr/share/models/a.bin": false,
			"/imagine a cat": false, "/": false, "wait... what": false, "https://example.net/a.png": false,
		} {
			prompt := fmt.Sprintf(`{"1": {"class_type": "Text", "inputs": {"value": %q}}}`, text)
			if node, _ := m.prepare("alice", prompt, nil).OutsidePath(parse(t, prompt)); (node != nil) != (outside && !landlock) {
				t.Errorf("with Landlock %t, %q is refused: %t", landlock, text, node != nil)
			}
		}
	}
}

func TestInputPathStaysInItsFolder(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	pieces := []string{"..", ".", "/", `\`, "a", "é", " ", " [output]", " [temp]", "input"}
	for range 5000 {
		var value strings.Builder
		for range random.IntN(8) {
			value.WriteString(pieces[random.IntN(len(pieces))])
		}
		got := workspace.InputPath(value.String())
		area, _, _ := strings.Cut(got, "/")
		if !slices.Contains([]string{"input", "output", "temp"}, area) || slices.Contains(strings.Split(got, "/"), "..") {
			t.Fatalf("%q is placed at %q", value.String(), got)
		}
	}
}
