package packs

import (
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestAPackSharesAnEnvironmentWheneverTheRequirementsResolve(t *testing.T) {
	video := operations.Pack{Pin: operations.Pin{Name: "video"}, Requirements: []string{"av"}}
	faces := operations.Pack{Pin: operations.Pin{Name: "faces"}, Requirements: []string{"onnx"}}
	pack := operations.Pack{Pin: operations.Pin{Name: "new"}, State: operations.Asked, Requirements: []string{"mss"}}
	s := operations.Software{
		Packs:        []operations.Pack{video, faces, pack},
		Environments: []operations.Environment{{Name: "faces", Packs: []operations.Pin{faces.Pin}}, {Name: common, Packs: []operations.Pin{video.Pin}}},
	}
	ready := func(lines ...string) operations.Progress {
		return operations.Progress{Phase: operations.Ready, Lines: lines}
	}
	conflict := operations.Progress{Phase: operations.Libraries, Failed: true, Blames: "its requirements", Lines: []string{"no solution"}}
	const (
		warning   = "|A changed version applies to every node pack in the environment. To avoid that, enter a new environment name when you approve."
		conflicts = "gpu reports that this node pack's requirements conflict with other node packs in the common environment:|no solution|"
	)
	type previews = map[string]operations.Progress // by their requirements
	for name, c := range map[string]struct {
		previews      previews
		into, changes string
	}{
		"it changes one of ComfyUI's libraries": {
			previews{"av": ready("adds av 14"), "mss av": ready("changes numpy 2 to 1", "adds av 14, mss 10")},
			common, "gpu reports:|changes numpy 2 to 1 (used by ComfyUI)|adds mss 10" + warning,
		},
		"it changes a neighbour's library": {
			previews{"av": ready("adds av 14"), "mss av": ready("adds av 12, mss 10")},
			common, "gpu reports:|changes av 14 to 12 (used by approved node packs)|adds mss 10" + warning,
		},
		"it undoes a neighbour's change": {
			previews{"av": ready("changes numpy 2 to 1"), "mss av": ready()},
			common, "gpu reports:|changes numpy 1 to 2 (used by approved node packs)" + warning,
		},
		"only the neighbour changes a library": {
			previews{"av": ready("changes numpy 2 to 1"), "mss av": ready("changes numpy 2 to 1", "adds mss 10")}, common, "gpu reports:|adds mss 10",
		},
		"the neighbour's libraries are not known yet": {
			previews{"mss": ready(), "mss av": ready("adds av 12")}, common, "waiting for a GPU machine to check which Python libraries would change",
		},
		"it fits another environment": {
			previews{"mss av": conflict, "onnx": ready(), "mss onnx": ready("adds mss 10")}, "faces", conflicts + "gpu reports:|adds mss 10",
		},
		"it fits none": {
			previews{"mss": ready("changes numpy 2 to 1"), "mss av": conflict, "mss onnx": conflict}, "new", conflicts + "gpu reports:|changes numpy 2 to 1 (used by ComfyUI)",
		},
		"it can't be installed": {previews{"mss": conflict}, "new", "gpu reports that this node pack's requirements can't be installed:|no solution"},
	} {
		tasks := previews{}
		for needs, progress := range c.previews {
			tasks[previewKey(strings.Fields(needs))] = progress
		}
		d := deskWith(tasks)
		if got := d.shown(s, pack); got.Into != c.into || strings.Join(got.Changes, "|") != c.changes {
			t.Errorf("%s: proposed %s with %q, want %s with %q", name, got.Into, got.Changes, c.into, c.changes)
		}
		for needs := range c.previews {
			if !slices.ContainsFunc(d.place(s, pack).previews, func(asked []string) bool { return strings.Join(asked, " ") == needs }) {
				t.Errorf("%s: machines are not asked to resolve %q", name, needs)
			}
		}
	}

	faces.State = operations.Asked
	if got := deskWith(previews{previewKey(faces.Requirements): ready()}).shown(s, faces).Into; got != "faces" {
		t.Errorf("an update moves a pack to %s", got)
	}
}

func TestAPreviewDoesNotDifferFromItself(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	words := []string{"changes ", "adds ", "to ", ", ", " ", "numpy ", "1 ", "2 "}
	for range 2000 {
		line := ""
		for range random.IntN(8) {
			line += words[random.IntN(len(words))]
		}
		libraries, _ := parsePreview([]string{line})
		if changed, added := compareLibraries([]string{line}, []string{line}); len(added) > 0 || len(changed) > 0 && len(libraries) < 2 {
			t.Fatalf("%q: changes %q and adds %q", line, changed, added)
		}
	}
}
