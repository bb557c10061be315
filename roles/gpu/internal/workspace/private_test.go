package workspace_test

import (
	"os"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

func TestUploadedLUTIsInTheModelFolderOnlyDuringItsJob(t *testing.T) {
	m := started(t)
	m.run("alice", `{"1": {"class_type": "Grade", "inputs": {"lut": "look.cube"}}}`, map[string]string{"look.cube": "warm"}, func() {
		if got := read(m.job("models/luts/look.cube")); got != "warm" {
			t.Errorf("the job's LUT holds %q", got)
		}
	})
	must(t, m.Ready(t.Context()))
	if _, err := os.Stat(m.job(inventory.LUTMarker)); err != nil || len(filesWith(t, m.JobDir(), "warm")) > 0 {
		t.Errorf("the idle workspace has the LUT, or lacks the marker: %v", err)
	}
}
