package gateway_test

import (
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/models"
)

func TestLoadedDefinitionsAreThoseInObjectInfo(t *testing.T) {
	w := open(t, options{visited: true, noGPU: true})
	if got := w.gw.LoadedDefinitions(); got == nil || len(got) > 0 || w.gw.LoadingDefinitions() {
		t.Errorf("without workers: loaded %#v, loading %v; want an empty list and false", got, w.gw.LoadingDefinitions())
	}

	// A description whose file is unavailable must not keep the gateway loading forever.
	missing := cluster.Ref(strings.Repeat("a", 64))
	w.do(&models.PutWorker{Worker: models.Worker{ID: "away/0", Node: "away", Caps: missing}})
	w.gw.LoadDefinitions(t.Context())
	if got := w.gw.LoadedDefinitions(); len(got) > 0 || w.gw.LoadingDefinitions() {
		t.Errorf("with an unavailable description: loaded %v, loading %v", got, w.gw.LoadingDefinitions())
	}

	w.worker("gpu/0", abilities())
	w.gw.LoadDefinitions(t.Context())
	if got := w.gw.LoadedDefinitions(); len(got) != 1 || slices.Contains(got, missing) {
		t.Errorf("loaded %v, want only the description of gpu/0", got)
	}
	if body := w.get(ann, "/object_info/Seeded").body; !strings.Contains(body, "Seeded") {
		t.Errorf("the description is loaded, but /object_info/Seeded is %s", body)
	}
}
