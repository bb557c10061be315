package dashboard

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestPacksNameGPUsThatCommandsAccept(t *testing.T) {
	reported := []cluster.WorkerID{models.EnvironmentID("verda", 0), models.EnvironmentID("verda", 1), "own/1"}
	packs := []status.Pack{{Name: "grain", Forms: []status.PackForm{{Workers: reported}}}}
	gpus := []status.Worker{{ID: "own/0"}, {ID: "own/1"}, {ID: "verda/0"}, {ID: "verda/1"}}
	if got, want := withGPUIDs(packs, gpus)[0].Forms[0].Workers, []cluster.WorkerID{"own/1", "verda/0", "verda/1"}; !slices.Equal(got, want) {
		t.Errorf("got %q, want %q", got, want)
	}
	if got := packs[0].Forms[0].Workers; got[0] != models.EnvironmentID("verda", 0) {
		t.Errorf("the report was changed to %q", got)
	}
}
