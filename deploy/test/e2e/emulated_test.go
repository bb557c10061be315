//go:build emulated

package e2e_test

import (
	"fmt"
	"os"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestEmulated runs one job on a binary of another CPU under an emulator.
func TestEmulated(t *testing.T) {
	emulator, bin := os.Getenv("COMFYUME_EMULATOR"), os.Getenv("COMFYUME_EMULATED_BIN")
	if emulator == "" || bin == "" {
		t.Skip("COMFYUME_EMULATOR and COMFYUME_EMULATED_BIN name nothing to run; `make test-all` sets them")
	}
	a := e2e.Start(t, e2e.Options{Binary: bin, Wrap: []string{emulator}})
	c := a.Client("user001")
	e, _ := run(t, c, e2e.Inverted(0x654321, 24, "emulated"), "emulated")
	if err := e2e.Uniform(c.Fetch(t, e, "9"), e2e.Invert(0x654321), 24); err != nil {
		t.Fatal(err)
	}
	fmt.Println("dist emulated_job=done")
}
