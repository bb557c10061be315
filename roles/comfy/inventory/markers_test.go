package inventory_test

import (
	"fmt"
	"math/rand/v2"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
	"github.com/ahelme/comfyume/roles/comfy/private"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func siftMarkers(t *testing.T, inputs string) *inventory.Description {
	t.Helper()
	info, err := workflow.ParseObjectInfo(fmt.Appendf(nil, `{"Load": {"input": {"required": {%s}}, "python_module": "custom_nodes.p"}}`, inputs))
	if err != nil {
		t.Fatal(err)
	}
	d := &inventory.Description{Capabilities: &inventory.Capabilities{}}
	d.Info = d.Sift(info, func(_, name string) bool { return private.Named(name) })
	if raw := d.Info.Marshal(); rawjson.Check(raw) != nil || private.Named(string(raw)) {
		t.Fatalf("the sifted classes are %s", raw)
	}
	return d
}

// Whatever way a node lists a folder, the markers must predict its list for other files.
func TestMarkersPredictANodesList(t *testing.T) {
	r := rand.New(rand.NewPCG(28, 4))
	userFiles := []string{"input/a.mp4", "input/b.png", "input/c.xyz", "input/sub/d.mp4", "output/e.mp4", "output/shot/f.png"}
	for range 200 {
		area := []string{"input", "output"}[r.IntN(2)]
		extensions := [][]string{nil, {".mp4"}, {".png", ".wav"}}[r.IntN(3)]
		recursive, format := r.IntN(2) == 0, []string{"%s", area + "/%s", "%s [" + area + "]"}[r.IntN(3)]
		list := func(paths []string) (out []string) {
			for _, p := range paths {
				name, ok := strings.CutPrefix(p, area+"/")
				if ok && !strings.HasSuffix(p, "/") && (recursive || !strings.Contains(name, "/")) && (extensions == nil || slices.Contains(extensions, path.Ext(p))) {
					out = append(out, fmt.Sprintf(format, name))
				}
			}
			return out
		}
		sources := siftMarkers(t, fmt.Sprintf(`"file": [%s]`, rawjson.Encode(list(inventory.Markers())))).FileLists.Of("Load", "file")
		var got []string
		for _, p := range userFiles {
			for _, s := range sources {
				name, inArea := strings.CutPrefix(p, s.Area+"/")
				if option, ok := s.Option(name); ok && inArea && s.ModelFolder == "" {
					got = append(got, option)
				}
			}
		}
		if want := list(userFiles); !slices.Equal(got, want) {
			t.Fatalf("%s %v, recursive %v, as %q: got %q, want %q", area, extensions, recursive, format, got, want)
		}
	}
}

func TestMarkersLeaveDefaultsAndDynamicLists(t *testing.T) {
	marker := path.Base(inventory.Markers()[0])
	d := siftMarkers(t, fmt.Sprintf(`"file": [["none", %[1]q], {"default": %[1]q}],
		"mode": ["COMFY_DYNAMICCOMBO_V3", {"options": [{"key": "file", "inputs": {"required": {"name": [[%[1]q, "kept"]]}}}]}]`, marker))
	if raw := string(d.Info.Marshal()); !strings.Contains(raw, `["none"]`) || !strings.Contains(raw, `["kept"]`) {
		t.Errorf("the other options are gone: %s", raw)
	}
}

func TestOneGPUWithWorkspacesIsEnough(t *testing.T) {
	attached := siftMarkers(t, `"file": [[]]`)
	started := siftMarkers(t, fmt.Sprintf(`"file": [[%q]]`, path.Base(inventory.Markers()[0])))
	started.Workspaces = true
	voice := func(d *inventory.Description) inventory.Voice {
		return inventory.Voice{Says: []*inventory.Description{d}}
	}
	if mixed := inventory.Agree([]inventory.Voice{voice(attached), voice(started)}); !mixed.Workspaces || len(mixed.FileLists) != 1 {
		t.Errorf("mixed GPUs: workspaces %v, lists %v", mixed.Workspaces, mixed.FileLists)
	}
	if alone := inventory.Agree([]inventory.Voice{voice(attached)}); alone.Workspaces || len(alone.FileLists) != 0 {
		t.Errorf("an attached GPU: workspaces %v, lists %v", alone.Workspaces, alone.FileLists)
	}
}
