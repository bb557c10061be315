package dispatch

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/roles/library"
)

// model returns a linked model whose name and digest come from one hexadecimal digit.
func model(digit string, wanted int64) catalogue.Model {
	return catalogue.Model{
		ID:    catalogue.ID{Folder: "vae", Name: digit + ".safetensors"},
		Facts: catalogue.Facts{Size: 1000, SHA256: cluster.Ref(strings.Repeat(digit, 64))},
		Link:  "https://example.net/" + digit, Wanted: wanted, Version: 1,
	}
}

type fixture struct {
	Dispatcher
	t     *testing.T
	world World
}

// run calls test once a new leader has listened long enough to order downloads.
func run(t *testing.T, models []catalogue.Model, test func(*testing.T, *fixture)) {
	synctest.Test(t, func(t *testing.T) {
		f := &fixture{t: t, world: World{
			Table: catalogue.Restore(catalogue.Snapshot{Models: models}), Names: map[cluster.NodeID]string{"one": "gpu-1", "two": "gpu-2"},
		}}
		f.wantSources("one", library.Report{})
		time.Sleep(gather)
		test(t, f)
	})
}

// wantSources reports for a machine and checks from where it must download now. It returns the models' names.
func (f *fixture) wantSources(node cluster.NodeID, report library.Report, want ...cluster.NodeID) (names []string) {
	f.t.Helper()
	if report.Holding == nil {
		report.Holding = &catalogue.Holding{}
	}
	orders, err := f.Hear(f.world, node, report)
	var got []cluster.NodeID
	for _, fetch := range orders.Fetch {
		if fetch.From != "" {
			got, names = append(got, fetch.From), append(names, fetch.ID.Name)
		}
	}
	if err != nil || !slices.Equal(got, want) {
		f.t.Errorf("%s downloads from %v (%v), want %v", node, got, err, want)
	}
	return names
}

func quarterDownloaded(m catalogue.Model) library.Report {
	return library.Report{Fetches: []library.Progress{{ID: m.ID, From: library.Outside, Have: 250, Size: 1000, Speed: 10, Try: m.Wanted}}}
}

func holding(c catalogue.Copy) library.Report {
	return library.Report{Holding: &catalogue.Holding{Copies: []catalogue.Copy{c}}}
}

func TestOnlyOneMachineUsesTheLink(t *testing.T) {
	m := model("a", 1)
	run(t, []catalogue.Model{m}, func(_ *testing.T, f *fixture) {
		f.wantSources("one", library.Report{}, library.Outside)
		f.wantSources("two", library.Report{})
		f.wantSources("one", quarterDownloaded(m), library.Outside)
		f.wantSources("two", library.Report{}, "one")
		time.Sleep(goneAfter + time.Second)
		f.wantSources("two", library.Report{}, library.Outside)
	})
}

func TestUrgentModelsAndThoseOfWaitingJobsComeFirst(t *testing.T) {
	run(t, []catalogue.Model{model("a", 1), model("b", 2), model("c", -1)}, func(t *testing.T, f *fixture) {
		f.world.Awaited = map[string]bool{"b.safetensors": true}
		if got := f.wantSources("one", library.Report{}, library.Outside, library.Outside); !slices.Equal(got, []string{"c.safetensors", "b.safetensors"}) {
			t.Errorf("downloads %v", got)
		}
	})
}

func TestPrivateModelIsNotASourceForOthers(t *testing.T) {
	m, private := model("a", 1), model("a", 0)
	private.Owner = "bob"
	for asker, source := range map[cluster.User]cluster.NodeID{"ann": library.Outside, "bob": "one"} {
		m.AskedBy = asker
		run(t, []catalogue.Model{m, private}, func(_ *testing.T, f *fixture) {
			f.wantSources("one", holding(catalogue.Copy{ID: private.ID, Size: m.Size, SHA256: m.SHA256}), source)
		})
	}
}

func TestArrivalExplainsWhyAJobWaits(t *testing.T) {
	coming, unlinked, damaged := model("a", 1), model("b", 2), model("c", 0)
	unlinked.Link = ""
	run(t, []catalogue.Model{coming, unlinked, damaged}, func(t *testing.T, f *fixture) {
		f.wantSources("one", quarterDownloaded(coming), library.Outside)
		f.wantSources("two", holding(catalogue.Copy{ID: damaged.ID, Trouble: catalogue.Empty}), "one")
		if text, at := f.Arrival(f.world, coming.Name); !strings.Contains(text, "gpu-1 has downloaded 25%") || time.Until(at) != 76*time.Second {
			t.Errorf("%q, ready in %v", text, time.Until(at))
		}
		for name, want := range map[string]string{unlinked.Name: "no download link", damaged.Name: "can't be used on gpu-2 (the file is empty)"} {
			if text, at := f.Arrival(f.world, name); !strings.Contains(text, want) || !at.IsZero() {
				t.Errorf("%s: %q at %v, want %q and no time", name, text, at, want)
			}
		}
	})
}
