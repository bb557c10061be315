package gateway_test

import (
	"os"
	"testing"

	"github.com/ahelme/comfyume/roles/gpu/sandbox"
	reader "github.com/ahelme/comfyume/roles/picture"
)

// TestMain lets this binary read pictures and run ffmpeg.
func TestMain(m *testing.M) {
	sandbox.Main()
	reader.Main()
	os.Exit(m.Run())
}
