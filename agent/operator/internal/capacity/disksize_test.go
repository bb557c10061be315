package capacity

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

func TestStoredDiskSizeIsRaisedToTheMinimum(t *testing.T) {
	if got := new(Controller).diskGB(operations.RentingSettings{DiskGB: 40}); got != 50 {
		t.Errorf("got %d GB, want 50", got)
	}
}
