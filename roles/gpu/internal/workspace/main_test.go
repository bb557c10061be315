package workspace_test

import (
	"os"
	"testing"

	"github.com/ahelme/comfyume/roles/picture"
)

// TestMain lets sketch decode images, which it does in a copy of this binary.
func TestMain(m *testing.M) {
	picture.Main()
	os.Exit(m.Run())
}
