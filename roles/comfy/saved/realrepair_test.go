//go:build real

package saved_test

import (
	"fmt"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// Every workflow in COMFYUME_TEMPLATES is either unchanged or repaired without changing what Run sends.
func TestRepairOfRealTemplates(t *testing.T) {
	dir := e2e.RequireTemplates(t)
	files, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil || len(files) == 0 {
		t.Fatalf("no templates in %s: %v", dir, err)
	}
	var repaired []string
	for _, file := range files {
		before, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		after, problems := saved.Repair(before)
		if problems != nil {
			t.Errorf("%s: %q", filepath.Base(file), problems)
		}
		if slices.Equal(after, before) {
			continue
		}
		repaired = append(repaired, filepath.Base(file))
		if none := workflow.NewObjectInfo(); promptOf(t, after, none) != promptOf(t, before, none) {
			t.Errorf("%s: the repair changes the prompt", filepath.Base(file))
		}
	}
	fmt.Printf("repair files=%d repaired=%q\n", len(files), repaired)
}
