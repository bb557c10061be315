//go:build e2e

package e2e_test

import (
	"os"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	reader "github.com/ahelme/comfyume/roles/picture"
)

// Pictures are read in processes of their own, which are this binary again.
func TestMain(m *testing.M) {
	reader.Main()
	if os.Args[0] == "sketch" {
		standIn(os.Args[1], os.Args[2])
	}
	code := m.Run()
	e2e.Clean()
	os.Exit(code)
}
