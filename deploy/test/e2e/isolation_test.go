//go:build e2e

package e2e_test

import (
	"runtime"
	"testing"
)

// A server and the GPU machine itself report what the machine's agent is doing.
func TestDoctorReportsThatLandlockIsTurnedOff(t *testing.T) {
	t.Parallel()
	s := shopWith(t, map[string]string{"invert.json": chain(`"ImageInvert"`)})
	gpu := s.starter(t, "verda", "--comfyui-version=1.0.0", "--comfyui-source=file://"+releases(t), "--comfyui-landlock=false")
	value, words := "landlock-off", "GPU verda/0: jobs run in private workspaces, but Landlock is turned off"
	if runtime.GOOS != "linux" {
		value, words = "not-linux", "GPU verda/0: jobs run in private workspaces, but Landlock isn't available"
	}
	s.says(t, value, "worker", "ls", "--json")
	s.says(t, words, "doctor")
	modelShop{Agent: gpu}.says(t, words, "doctor")
}
