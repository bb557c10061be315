package node

import (
	"testing"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/state"
)

// What a machine has said of its ComfyUIs goes with it; the last word of all stays a
// while, so that people can go on editing when the rented GPUs are given back.
func TestDescriptionsGoWithTheirMachine(t *testing.T) {
	const day = int64(24 * time.Hour / time.Millisecond)
	nodes := map[cluster.NodeID]state.Node{"here": {Joined: 1}, "gone": {Joined: 1, Left: 2 * day}, "back": {Joined: 3 * day}}
	nodes["paid"] = state.Node{Joined: 1, PaidOnly: []cluster.WorkerID{"paid/0"}}
	nodes["unpaid"] = state.Node{Joined: 1, Left: 2 * day, PaidOnly: []cluster.WorkerID{"unpaid/0"}}
	updated := models.Worker{ID: "paid/0", Node: "paid", Version: "0.40.0"}
	node := func(id cluster.NodeID) (state.Node, bool) { n, ok := nodes[id]; return n, ok }
	worker := func(id cluster.WorkerID, node cluster.NodeID, changed int64) models.Worker {
		return models.Worker{ID: id, Node: node, Changed: changed}
	}
	for name, c := range map[string]struct {
		workers []models.Worker
		now     int64
		want    []cluster.WorkerID
	}{
		"nobody has left":         {[]models.Worker{worker("here/0", "here", 1), worker("back/0", "back", 1)}, 9 * day, nil},
		"one has":                 {[]models.Worker{worker("here/0", "here", 1), worker("gone/0", "gone", 9), worker("gone/1", "gone", 8)}, 9 * day, []cluster.WorkerID{"gone/0", "gone/1"}},
		"its row is on its way":   {[]models.Worker{worker("here/0", "here", 1), worker("new/0", "new", 9*day)}, 9 * day, nil},
		"it never had a row":      {[]models.Worker{worker("here/0", "here", 1), worker("new/0", "new", 1*day)}, 9 * day, []cluster.WorkerID{"new/0"}},
		"the last one has":        {[]models.Worker{worker("gone/0", "gone", 9), worker("gone/1", "gone", 8)}, 9 * day, []cluster.WorkerID{"gone/1"}},
		"the last one, long ago":  {[]models.Worker{worker("gone/0", "gone", 9)}, 40 * day, []cluster.WorkerID{"gone/0"}},
		"there never was anybody": {nil, day, nil},

		"only a paid machine stays":  {[]models.Worker{worker("paid/0", "paid", 10), worker("gone/0", "gone", 9), worker("gone/1", "gone", 8)}, 9 * day, []cluster.WorkerID{"gone/1"}},
		"it has another version":     {[]models.Worker{updated, worker("gone/0", "gone", 9)}, 9 * day, []cluster.WorkerID{"gone/0"}},
		"the paid machine left last": {[]models.Worker{worker("unpaid/0", "unpaid", 10), worker("gone/0", "gone", 9)}, 9 * day, []cluster.WorkerID{"unpaid/0"}},
		"there only was a paid one":  {[]models.Worker{worker("unpaid/0", "unpaid", 10)}, 9 * day, nil},
		"another paid one stays":     {[]models.Worker{worker("unpaid/0", "unpaid", 10), worker("paid/0", "paid", 1)}, 9 * day, []cluster.WorkerID{"unpaid/0"}},
	} {
		if d := cmp.Diff(c.want, outlived(c.workers, node, c.now)); d != "" {
			t.Errorf("%s: %s", name, d)
		}
	}
}
