package main

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/systemd"
)

func writeFiles(t *testing.T, files map[string]string) {
	t.Helper()
	for path, text := range files {
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
}

// doctorWithService runs doctor beside a fake service that systemd describes with show.
func doctorWithService(t *testing.T, stateDir, flags, show string) (int, string) {
	t.Helper()
	system := systemd.Manager{Root: t.TempDir(), Run: func(_ context.Context, program string, _ ...string) (string, error) {
		if program == "journalctl" {
			return "comfyume-agent: the key was refused\ncomfyume.service: Failed with result 'exit-code'.\n", nil
		}
		return strings.ReplaceAll(show, ";", "\n"), nil
	}}
	writeFiles(t, map[string]string{
		system.Path("/run/systemd/system/x"): "",
		system.Path(systemd.UnitPath):        "[Service]\nExecStart=/bin/agent run --network=loopback --gateway-listen=127.0.0.1:1 --state-dir=" + stateDir + " " + flags + "\n",
	})
	var out bytes.Buffer
	code := command(&terminal{args: []string{"doctor", "--state-dir=" + stateDir}, out: &out, err: &out, systemd: system})
	return code, out.String()
}

func TestDoctorFailsWhileTheServiceIsDown(t *testing.T) {
	for _, c := range []struct{ flags, show, want string }{
		{"--roles=gateway", "ActiveState=failed;Result=exit-code", `FAIL +service .*last error: the key was refused(?s).*FAIL +ports .*nothing is listening on 127.0.0.1:1`},
		{"--roles=queue", "ActiveState=activating;SubState=auto-restart;Result=exit-code", `FAIL +service .*being restarted; last error: the key was refused`},
		{"--roles=queue", "ActiveState=activating;StatusText=could not start: the secret is wrong", `FAIL +service .*could not start: the secret is wrong`},
		{"--roles=queue", "ActiveState=activating;StatusText=waiting for the control server", `FAIL +service .*waiting for the control server`},
		{"--roles=queue", "ActiveState=inactive;Result=success", `FAIL +service .*is stopped\n.*systemctl start`},
		{"--roles=queue", "ActiveState=active;StatusText=ready", `FAIL +service .*running, but`},
		{"--roles=queue --backup-to=dir:/mnt/backup", "ActiveState=failed;Result=exit-code", `FAIL +settings .*requires the gateway or backup role`},
	} {
		if code, out := doctorWithService(t, t.TempDir(), c.flags, c.show); code != exitFailed || !regexp.MustCompile(c.want).MatchString(out) {
			t.Errorf("%s: exit code %d, want 1 and %s:\n%s", c.show, code, c.want, out)
		}
	}
}

func TestDoctorAddsTheServiceToTheAgentsFindings(t *testing.T) {
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		_, _ = fmt.Fprint(w, `{"level":"ok","words":"Ready for class.","findings":[{"check":"rehearsal","level":"ok"}]}`)
	}))
	defer agent.Close()
	dir := t.TempDir()
	writeFiles(t, map[string]string{dir + "/site": agent.Listener.Addr().String(), dir + "/token": "t"})
	for show, want := range map[string]string{
		"ActiveState=active;UnitFileState=enabled":                                 `^0 OK +service (?s).*Ready for class.\n$`,
		"ActiveState=active;UnitFileState=disabled":                                `^3 WARN +service .*after a reboot`,
		"ActiveState=active;UnitFileState=enabled;NRestarts=2":                     `^3 WARN +service .*2 automatic restarts; last error`,
		"ActiveState=active;StatusText=serving pages, but not on the tailnet: 503": `^1 FAIL +service .*not on the tailnet`,
		"ActiveState=active;StatusText=not ready: no leader":                       `^1 FAIL +service .*no leader(?s).*Not ready for class`,
	} {
		if code, out := doctorWithService(t, dir, "--roles=queue", show); !regexp.MustCompile(want).MatchString(fmt.Sprint(code, " ", out)) {
			t.Errorf("%s: exit code %d, want %s:\n%s", show, code, want, out)
		}
	}
}

func TestRotatedLogStaysOpenForLaunchd(t *testing.T) {
	path := filepath.Join(t.TempDir(), "log")
	log, err := os.OpenFile(path, os.O_CREATE|os.O_APPEND|os.O_WRONLY, 0o600)
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = log.Close() }()
	for _, line := range []string{"a long line", "new"} {
		if _, err := log.WriteString(line); errors.Join(err, rotateLog(path, 5)) != nil {
			t.Fatal("could not write and rotate the log")
		}
	}
	for name, want := range map[string]string{path: "new", path + ".1": "a long line"} {
		if got, err := os.ReadFile(name); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", name, got, err, want)
		}
	}
}
