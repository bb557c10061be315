package dispatch

import (
	"slices"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/roles/library"
)

func wantedModel(name string, gb int64, templates ...string) catalogue.Model {
	return catalogue.Model{
		ID: catalogue.ID{Folder: "checkpoints", Name: name + ".safetensors"}, Facts: catalogue.Facts{Size: gb * 1e9},
		Link: "https://example.net/" + name, Templates: templates, Wanted: 1, Version: 1,
	}
}

func worldWith(rows ...catalogue.Model) World {
	return World{Table: catalogue.Restore(catalogue.Snapshot{Models: rows}), Names: map[cluster.NodeID]string{"a": "a"}}
}

// settle repeats a report until the table has stopped changing, and returns the downloads that start.
func settle(t *testing.T, d *Dispatcher, w World, r library.Report) (started []string) {
	t.Helper()
	for range 10 {
		time.Sleep(time.Second)
		orders, err := d.Hear(w, "a", r)
		if err != nil {
			t.Fatal(err)
		}
		for _, f := range orders.Fetch {
			if entry := strings.TrimSuffix(f.ID.Name, ".safetensors") + string(f.From); f.From != "" && !slices.Contains(started, entry) {
				started = append(started, entry)
			}
		}
		for _, cmd := range d.Tidy(w) {
			apply, err := w.Plan(cmd)
			if err != nil {
				t.Fatal(err)
			}
			apply()
		}
	}
	if time.Sleep(time.Second); len(d.Tidy(w)) > 0 {
		t.Error("the leader keeps writing to the log")
	}
	return started
}

func TestTemplateThatDoesNotFitStartsNoDownload(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		w := worldWith(wantedModel("encoder", 20, "video"), wantedModel("main", 43, "video"), wantedModel("still", 8, "image"))
		d, r := &Dispatcher{}, library.Report{Holding: &catalogue.Holding{}, Volume: catalogue.Volume{Capacity: 220e9, Spare: 30e9}}
		if got := settle(t, d, w, r); !slices.Equal(got, []string{"still(link)"}) {
			t.Errorf("started %v", got)
		}
		if p := Attention(w); len(p) != 2 || !condition.ModelVolumeFull.Is(p[0]) || !strings.Contains(p[0].Advice, "41 GB more") {
			t.Errorf("the problems are %+v", p)
		}
		r.Volume.Spare = 71e9
		if got := settle(t, d, w, r); !slices.Equal(got, []string{"encoder(link)", "main(link)"}) || len(Attention(w)) > 0 {
			t.Errorf("on the enlarged volume, started %v with the problems %+v", got, Attention(w))
		}
	})
}

func TestOnlyTheChosenVolumeIsRecorded(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		row := wantedModel("main", 43)
		w, d := worldWith(row), &Dispatcher{}
		r := library.Report{
			Holding: &catalogue.Holding{Copies: []catalogue.Copy{{ID: row.ID, Size: row.Size, Protected: true, Modified: 5}}},
			Volume:  catalogue.Volume{Capacity: 220e9},
		}
		expect := func(when string, files int) {
			t.Helper()
			settle(t, d, w, r)
			if got := w.Holding(catalogue.SharedVolume); len(got.Copies) != files {
				t.Errorf("%s, the record is %+v", when, got)
			}
		}
		w.OldFormat = true
		expect("during an upgrade", 0)
		w.OldFormat, w.VolumeID = false, "first"
		expect("with her own machine", 0)
		w.Rented = map[cluster.NodeID]bool{"a": true}
		expect("with a rented machine", 1)
		r = library.Report{Holding: &catalogue.Holding{}}
		expect("before the next machine has mounted it", 1)
		w.VolumeID = "second"
		expect("after choosing another volume", 0)
	})
}

func TestOrderOfSources(t *testing.T) {
	row := wantedModel("main", 43)
	listed := Bucket{Endpoint: "https://bucket.example.net", Files: map[catalogue.ID]int64{row.ID: row.Size}}
	for name, c := range map[string]struct {
		bucket  Bucket
		copies  []catalogue.Copy
		earlier bool
		want    string
	}{
		"volume first":               {bucket: listed, copies: []catalogue.Copy{{ID: row.ID, Size: row.Size, Protected: true}}},
		"then the bucket":            {bucket: listed, want: "main(bucket)"},
		"links wait for the listing": {bucket: Bucket{Endpoint: listed.Endpoint}},
		"unless it fails":            {bucket: Bucket{Endpoint: listed.Endpoint, Failed: true}, want: "main(link)"},
		"earlier release":            {bucket: listed, earlier: true, want: "main(link)"},
	} {
		synctest.Test(t, func(t *testing.T) {
			w := worldWith(row)
			w.Bucket = c.bucket
			got := settle(t, &Dispatcher{}, w, library.Report{Holding: &catalogue.Holding{Copies: c.copies}, ReadsBucket: !c.earlier})
			if strings.Join(got, " ") != c.want {
				t.Errorf("%s: started %v, want %q", name, got, c.want)
			}
		})
	}
}
