package gpu_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/jobs"
)

func TestEventsCarryTheWholeJobsProgress(t *testing.T) {
	onBothBackends(t, func(t *testing.T, be backend) {
		b := startSketch(t, be).bench(nil)
		id := b.submit("p-1", `{"1":{"class_type":"EmptyImage","inputs":{"width":8,"height":8,"batch_size":1,"color":255}},
 "2":{"class_type":"SketchSlow","inputs":{"image":["1",0],"seconds":0,"steps":4}},
 "3":{"class_type":"SketchSlow","inputs":{"image":["2",0],"seconds":0,"steps":4}},
 "4":{"class_type":"SaveImage","inputs":{"images":["3",0],"filename_prefix":"twice"}}}`, nil)
		if row := b.ends(id); row.Phases.IsZero() {
			t.Error("the job's time was not measured")
		}
		started := b.queue.told(id, "executing")
		if len(started) != 4 {
			t.Fatalf("%d nodes started, want 4", len(started))
		}
		for i := 1; i < len(started); i++ {
			if before, now := started[i-1].Progress.Percent, started[i].Progress.Percent; now <= before {
				t.Errorf("node %d starts at %d%%, and the one before at %d%%", i+1, now, before)
			}
		}
		if got := *b.queue.told(id, "executed")[0].Progress; got != jobs.StoringProgress() {
			t.Errorf("the output arrives with %+v", got)
		}
	})
}
