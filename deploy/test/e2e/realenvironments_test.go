//go:build real

package e2e_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

func TestRealPackAddsASamplerAndFindsSharedModels(t *testing.T) {
	fixture := e2e.NewPackFixture(t)
	fixture.AddPack(t, "testdata/packs/sampler_pack")
	write(t, fixture.Models, map[string]string{"depth/readme.txt": "shared", "depth/small.bin": "shared"})
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{})
	first, second := workshop.Client("user001"), workshop.Client("user002")

	onlyCoreNodes := withPreview(samplingGraph("red", 1))
	onlyCoreNodes["sampler"].Inputs["sampler_name"] = "added"
	runSuccessfully(t, first, onlyCoreNodes)

	models := filepath.Join(workshop.Share, "models")
	write(t, models, map[string]string{"arrived/later.bin": "shared"})
	for _, name := range []string{"depth/small.bin", "arrived/later.bin"} {
		graph := e2e.Graph{"1": graphNode("RewriteModel", nodeInputs{"name": name})}
		for _, user := range []*e2e.Client{first, second} {
			if got := runSuccessfully(t, user, graph).text("1"); got != "shared" {
				t.Errorf("the pack read %q from %s", got, name)
			}
		}
	}
	for _, name := range []string{"depth/readme.txt", "depth/small.bin", "arrived/later.bin"} {
		if got, err := os.ReadFile(filepath.Join(models, name)); err != nil || string(got) != "shared" {
			t.Errorf("the shared %s now holds %q (%v)", name, got, err)
		}
	}
}
