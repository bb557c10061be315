//go:build e2e

package verdamock_test

import (
	"os"
	"os/exec"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/internal/downloads"
	"github.com/ahelme/comfyume/deploy/test/verdamock"
)

func TestVerdaPythonSDKWorksAgainstTheMock(t *testing.T) {
	packages, err := downloads.PythonPackages("verda==1.25.0",
		"certifi==2026.10.19.post1", "charset-normalizer==3.5.3", "dataclasses-json==0.6.7", "idna==3.22",
		"marshmallow==3.26.2", "mypy_extensions==1.2.0", "packaging==26.4", "requests==2.34.2",
		"typing-inspect==0.9.0", "typing_extensions==4.16.0", "urllib3==2.8.1")
	if err != nil {
		t.Fatalf("install the SDK: %v", err)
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
