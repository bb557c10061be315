package invite

import (
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

// The command runs against a stand-in for the agent, which prints its arguments and its key file.
func TestStandbyCommandOnAMac(t *testing.T) {
	const agent = "#!/bin/sh\n[ \"$1\" = install ] || exit 0\necho \"$@\"\ncat \"${2#*=}\"\n"
	sum := weightstest.Sum([]byte(agent))
	for _, c := range []struct{ machine, download, installed, want string }{
		{macMachine, agent, "", "--default-template=it's $(one)\nCOMFYUME_TS_AUTHKEY=tskey-auth-1\n"},
		{macMachine, agent, "--roles=gateway,queue --voter=never", "--voter=never"},
		{macMachine, agent, "--roles=gateway,queue", "already a web server"},
		{macMachine, agent + "\n", "", "corrupt"},
		{"x86_64", agent, "", "no ComfyuME binary for this computer (Darwin arm64)"},
	} {
		home := t.TempDir()
		for name, text := range map[string]string{
			"workshop/agent/" + sum:                            c.download,
			"Library/LaunchAgents/" + service.Label + ".plist": c.installed,
			"uname": "#!/bin/sh\n[ $1 = -s ] && echo Darwin || echo Darwin arm64",
		} {
			path := filepath.Join(home, name)
			if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o700), os.WriteFile(path, []byte(text), 0o700)); err != nil {
				t.Fatal(err)
			}
		}
		made, err := standbyCommand(offer{"file://" + home, map[string]string{c.machine: sum}}, "tskey-auth-1", map[string]string{"default-template": "it's $(one)"})
		if err != nil || strings.Contains(made.Command, "\n") || strings.Contains(made.Notes[0], "Macs") == (c.machine == macMachine) {
			t.Fatalf("got %+v, %v", made, err)
		}
		cmd := exec.Command("bash", "-c", strings.ReplaceAll(made.Command, "/etc/systemd", home))
		cmd.Env = []string{"HOME=" + home, "PATH=" + home + ":" + os.Getenv("PATH")}
		out, err := cmd.CombinedOutput()
		if !strings.Contains(string(out), c.want) || (err == nil) != strings.HasPrefix(c.want, "--") {
			t.Errorf("want %q, got %v:\n%s", c.want, err, out)
		}
	}
}
