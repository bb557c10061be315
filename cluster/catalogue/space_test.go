package catalogue_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
)

func TestSpaceCountsWhatANewMachineDownloads(t *testing.T) {
	model := func(name string, gb, wanted int64, templates ...string) catalogue.Model {
		return catalogue.Model{ID: catalogue.ID{Folder: "vae", Name: name}, Facts: catalogue.Facts{Size: gb * 1e9}, Link: "https://example.net/" + name, Wanted: wanted, Templates: templates}
	}
	copied := model("copied", 0, 0, "ltx")
	table := catalogue.Restore(catalogue.Snapshot{
		Models: []catalogue.Model{
			model("required", 100, 0, "ltx", "flux"), model("requested", 20, 1), copied, model("unsized", 0, 0, "ltx"),
			model("optional", 50, 0, catalogue.OptionalIn("ltx")), model("unused", 50, 0),
		},
		Holdings: []catalogue.Holding{{Node: "n1", Copies: []catalogue.Copy{{ID: copied.ID, Size: 3e9}}}},
	})
	s := table.Space()
	if got, want := s.String(), "the models (123 GB, plus 1 of unknown size)"; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
	if s.VolumeGB() != 148 || s.DiskGB() != 176 || s.RoomyDiskGB() != 216 {
		t.Errorf("got a volume of %d GB and a disk of %d or %d GB, want 148, 176 and 216", s.VolumeGB(), s.DiskGB(), s.RoomyDiskGB())
	}
}

func TestTheLastModelFitsAboveTheSpaceThatDownloadsKeepFree(t *testing.T) {
	for models := int64(0); models < 1000e9; models += 777e6 {
		volume := catalogue.Space{Bytes: models}.VolumeGB() * 1e9
		if spare := volume - min(volume/10, 20e9) - models - 10e9; spare < 0 || spare > 1e9 {
			t.Fatalf("%d bytes of models leave %d to spare on a volume of %d", models, spare, volume)
		}
	}
}
