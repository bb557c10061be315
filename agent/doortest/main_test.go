package doortest_test

import (
	"os"
	"testing"

	"github.com/ahelme/comfyume/agent/doortest"
	reader "github.com/ahelme/comfyume/roles/picture"
)

// Pictures are read in processes of their own, which are this binary again.
func TestMain(m *testing.M) {
	reader.Main()
	code := m.Run()
	doortest.Clean()
	os.Exit(code)
}
