package problems

import (
	"net/http"
	"testing"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/roles/gateway/media"
)

func TestAnInterruptedUploadIsNotCalledAnInvalidRequest(t *testing.T) {
	if got := cureOf(http.StatusBadRequest, media.ErrInterrupted); got != cure.UseUploadsPage {
		t.Errorf("the instructor is told %q", got)
	}
}
