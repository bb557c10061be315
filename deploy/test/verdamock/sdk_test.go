//go:build e2e

package verdamock_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestVerdaPythonSDKWorksAgainstTheMock(t *testing.T) {
	packages := t.TempDir()
	install := exec.CommandContext(t.Context(), "python3", "-m", "pip", "install", "--quiet", "--no-compile",
		"--disable-pip-version-check", "--target", packages, "verda==1.25.0")
	if out, err := install.CombinedOutput(); err != nil {
		t.Fatalf("install the SDK: %v\n%s", err, out)
	}
	m := verdamock.New(verdamock.Config{BootTime: 200 * time.Millisecond})
	m.AddSharedVolume("models", "FIN-02", 200)
	m.AddDeployment(verdamock.Deployment{Name: "class"})
	m.SetStock("1H200.141S.44V", "", true, false)

	script := exec.CommandContext(t.Context(), "python3", "testdata/sdk.py", m.Serve(t))
	script.Env = append(os.Environ(), "PYTHONPATH="+packages, "no_proxy=127.0.0.1")
	if out, err := script.CombinedOutput(); err != nil {
		t.Fatalf("%v\n%s", err, out)
	}
	if all := m.Instances(); len(all) != 1 || all[0].Script != "echo hello" || all[0].Ended.IsZero() {
		t.Errorf("instances: got %+v, want one deleted instance with the script", all)
	}
	// The replicas of the paused deployment are still in their grace period.
	left := slices.DeleteFunc(m.Leftovers(), func(s string) bool { return strings.HasPrefix(s, "replica") })
	if len(left) > 0 || len(m.Violations()) > 0 {
		t.Errorf("leftovers %v, violations %v", left, m.Violations())
	}
}
