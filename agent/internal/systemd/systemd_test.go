package systemd_test

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
)

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
		t.Fatal(err)
	}
}

func randomText(r *rand.Rand) string {
	alphabet := []rune("ab \t\n\"'\\$%#;=`{}é")
	text := make([]rune, r.IntN(10))
	for i := range text {
		text[i] = alphabet[r.IntN(len(alphabet))]
	}
	return string(text)
}

func TestQuotedTextIsReadBack(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 2000 {
		a, b := randomText(r), randomText(r)
		unit := systemd.Directives("ExecStart=" + systemd.QuoteWord(a) + " \\\n  " + systemd.QuoteWord(b) + "\n")
		if got := systemd.Words(unit[0].Value); !slices.Equal(got, []string{a, b}) {
			t.Fatalf("words: got %q, want %q and %q", got, a, b)
		}
		got := systemd.Variables("A=" + systemd.QuoteValue(a) + "\n# C=1\nB=" + systemd.QuoteValue(b))
		if len(got) != 2 || got[0].Value != a || got[1].Value != b {
			t.Fatalf("variables: got %+v, want %q and %q", got, a, b)
		}
	}
}

func TestVariablesFollowSystemdRules(t *testing.T) {
	for line, want := range map[string]string{
		"A=pa$word #1 \r\n": "pa$word #1",
		" A = it's":         "it's",
		`A="a\nb\$" 'c'`:    `a\nb$c`,
		"A=one\\\ntwo":      "onetwo",
		"A=":                "",
	} {
		if got := systemd.Variables(line); len(got) != 1 || got[0].Value != want {
			t.Errorf("%q: got %+v, want %q", line, got, want)
		}
	}
}

func TestInstalledSettingsGenerateTheSameUnit(t *testing.T) {
	m := systemd.Manager{Root: t.TempDir()}
	if _, err := m.Installed(); !errors.Is(err, systemd.ErrNotInstalled) {
		t.Fatalf("got %v, want ErrNotInstalled", err)
	}
	generate := func(v *config.Values, err error) string {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
		unit, err := service.Systemd(v, service.Unit{Binary: "/opt/my agent"})
		if err != nil {
			t.Fatal(err)
		}
		return unit.Text
	}
	text := generate(config.Load(map[string]string{"roles": "queue", "wake": `echo "100%" $HOME; \ 'x'`}, nil))
	write(t, m.Path(systemd.UnitPath), text)
	write(t, m.Path(service.SecretsFile), "ADMIN_PASSWORD=a#b\nCOMFYUME_NUM_USERS=7\n")
	u, err := m.Installed()
	if err != nil {
		t.Fatal(err)
	}
	if u.Binary != "/opt/my agent" || u.User != service.User || u.StateDir() != "/var/lib/comfyume" || u.Override != "" {
		t.Errorf("got %+v", u)
	}
	v, err := m.Settings(u)
	if got := generate(v, err); got != text {
		t.Errorf("got\n%s\nwant\n%s", got, text)
	}
	if v.Text("admin-password") != "a#b" || v.Text("num-users") != "7" {
		t.Error("the environment file was not read")
	}

	write(t, m.Path(systemd.UnitPath+".d/override.conf"), "[Service]\nUser=\nExecStart=\nExecStart=/bin/a --dev --roles queue --roles=gateway --state-dir /srv/s\n")
	if u, err = m.Installed(); err != nil || u.User != "root" || u.Flags["dev"] != "true" || u.Flags["roles"] != "queue,gateway" || u.StateDir() != "/srv/s" || u.Override == "" {
		t.Errorf("with a drop-in: got %+v, %v", u, err)
	}
}

func fake(show, journal string) systemd.Manager {
	return systemd.Manager{Run: func(_ context.Context, program string, _ ...string) (string, error) {
		if program == "journalctl" {
			return journal, nil
		}
		return show, nil
	}}
}

const start = "Starting comfyume.service - ComfyuME agent (queue)...\n"

func failure(result string) string {
	return "comfyume.service: Main process exited, code=killed, status=9/KILL\ncomfyume.service: Failed with result '" + result + "'.\n"
}

func TestLastErrorIsThatOfTheLatestFailedRun(t *testing.T) {
	earlier := start + "comfyume-agent: an old error\n" + failure("exit-code")
	for journal, want := range map[string]string{
		start + "comfyume-agent: bad key\n" + failure("exit-code") + start: "bad key",
		start + failure("exit-code") + "comfyume-agent: logged late\n":     "logged late",
		start + "panic: boom\ngoroutine 1\n" + failure("signal"):           "crashed (panic: boom)",
		start + "SIGABRT: abort\n" + failure("watchdog"):                   "watchdog",
		start + failure("signal"):                                          "status=9/KILL",
	} {
		if got := fake("", earlier+journal).LastError(t.Context()); !strings.Contains(got, want) {
			t.Errorf("%q: got %q, want %q", journal, got, want)
		}
	}
}

func TestWaitHealthy(t *testing.T) {
	agent := func(health string) (stateDir string) {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, health) }))
		t.Cleanup(server.Close)
		stateDir = t.TempDir()
		write(t, filepath.Join(stateDir, "site"), server.Listener.Addr().String()+"\n")
		return stateDir
	}
	active := fake("ActiveState=active\nSubState=running\n", "")
	if err := active.WaitHealthy(t.Context(), agent(`{"ready":true}`), nil); err != nil {
		t.Errorf("a healthy service: %v", err)
	}

	ctx, cancel := context.WithCancel(t.Context())
	defer cancel()
	waiting := agent(`{"degraded":["disk"],"checks":[{"name":"disk","detail":"filling"},{"name":"commit","detail":"no leader"}]}`)
	if err := active.WaitHealthy(ctx, waiting, func(error) { cancel() }); err == nil || !strings.HasSuffix(err.Error(), "no leader") {
		t.Errorf("a waiting service: got %v", err)
	}

	pausing := fake("ActiveState=activating\nSubState=start\nStatusText=could not start: bad key\n", "")
	if err := pausing.WaitHealthy(t.Context(), t.TempDir(), nil); err == nil || !strings.HasSuffix(err.Error(), "bad key") {
		t.Errorf("a service that pauses after a failed start: got %v", err)
	}

	crashing := fake("ActiveState=activating\nSubState=auto-restart\nResult=exit-code\n", start+"comfyume-agent: bad key\n"+failure("exit-code"))
	if err := crashing.WaitHealthy(t.Context(), agent(`{"ready":true}`), nil); err == nil || !strings.HasSuffix(err.Error(), "bad key") {
		t.Errorf("a restarting service: got %v", err)
	}
}

func TestHealthSaysWhatTheAgentIsWaitingFor(t *testing.T) {
	for check, want := range map[string]error{
		`{"name":"gateway","detail":"any wording","waiting":"startup"}`:                  systemd.ErrStarting,
		`{"name":"tailnet","detail":"any wording","cure":"open it","waiting":"sign-in"}`: systemd.ErrSignIn,
		`{"name":"opening","detail":"this machine is still starting"}`:                   systemd.ErrStarting,
		`{"name":"commit","detail":"not checked yet"}`:                                   systemd.ErrStarting,
	} {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprintf(w, `{"checks":[%s]}`, check) }))
		t.Cleanup(server.Close)
		stateDir := t.TempDir()
		write(t, filepath.Join(stateDir, "site"), server.Listener.Addr().String())
		if err := systemd.Health(t.Context(), stateDir); !errors.Is(err, want) {
			t.Errorf("%s: got %v, want %v", check, err, want)
		}
	}
}

func TestHealthDoesNotTrustTheStateFolder(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
		_, _ = fmt.Fprintf(w, `{"ready":%t}`, r.Header.Get("Authorization") == "")
	}))
	defer server.Close()
	stateDir, secret := t.TempDir(), filepath.Join(t.TempDir(), "secret")
	write(t, secret, "root's secret")
	write(t, filepath.Join(stateDir, "site"), server.Listener.Addr().String())
	if err := os.Symlink(secret, filepath.Join(stateDir, "token")); err != nil {
		t.Fatal(err)
	}
	if err := systemd.Health(t.Context(), stateDir); err != nil {
		t.Errorf("a file outside the folder was sent as the token: %v", err)
	}
	write(t, filepath.Join(stateDir, "site"), server.Listener.Addr().String()+"/other?")
	if err := systemd.Health(t.Context(), stateDir); err == nil || !strings.Contains(err.Error(), "address of this machine") {
		t.Errorf("got %v", err)
	}
}

func TestCopyFileNeverWritesIntoTheOldFile(t *testing.T) {
	dir := t.TempDir()
	from, to, running := filepath.Join(dir, "new"), filepath.Join(dir, "agent"), filepath.Join(dir, "running")
	write(t, from, "new")
	write(t, to, "old")
	if err := os.Link(to, running); err != nil {
		t.Fatal(err)
	}
	for _, want := range []bool{true, false} {
		if changed, err := systemd.CopyFile(from, to, 0o755); err != nil || changed != want {
			t.Fatalf("got changed = %t, %v; want %t", changed, err, want)
		}
	}
	for path, want := range map[string]string{to: "new", running: "old"} {
		if got, err := os.ReadFile(path); err != nil || string(got) != want {
			t.Errorf("%s: got %q, %v; want %q", path, got, err, want)
		}
	}
}
