package installer

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/cluster"
)

// machine is a fake host: its system files are in a temporary folder, and it runs no programs.
type machine struct {
	t               *testing.T
	system          systemd.Manager
	binary, state   string
	agentAddress    string
	hasUser, active bool
	failed          bool
	starts          int
	failsWith       string // the agent exits if its unit contains this
	rootOnly        string // a folder that only root can read
	commands        []string
	output          bytes.Buffer
}

func newMachine(t *testing.T) *machine {
	m := &machine{t: t, binary: filepath.Join(t.TempDir(), "agent"), state: filepath.Join(t.TempDir(), "state")}
	m.system = systemd.Manager{Root: t.TempDir(), Run: m.run}
	write(t, m.binary, "build 1")
	agent := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) { _, _ = fmt.Fprint(w, `{"ready":true}`) }))
	t.Cleanup(agent.Close)
	m.agentAddress = agent.Listener.Addr().String()
	return m
}

func write(t *testing.T, path, text string) {
	t.Helper()
	if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o600)); err != nil {
		t.Fatal(err)
	}
}

func (m *machine) read(path string) string {
	raw, _ := os.ReadFile(m.system.Path(path))
	return string(raw)
}

func (m *machine) run(_ context.Context, program string, args ...string) (string, error) {
	line := program + " " + strings.Join(args, " ")
	m.commands = append(m.commands, line)
	switch {
	case program == "id" && !m.hasUser && !strings.HasSuffix(line, " root"),
		program == "runuser" && m.rootOnly != "" && strings.Contains(line, m.rootOnly),
		program == "launchctl" && args[0] == "print":
		return "", errors.New("exit status 1")
	case program == "useradd":
		m.hasUser = true
	case program == "journalctl":
		return "comfyume-agent: it broke\ncomfyume.service: Failed with result 'exit-code'.\n", nil
	case line == "systemctl stop "+systemd.Name:
		m.active = false
		return "", os.RemoveAll(filepath.Join(m.state, "site"))
	case strings.HasPrefix(line, "systemctl start --no-block"), strings.HasPrefix(line, "launchctl bootstrap"):
		m.starts++
		m.failed = m.failsWith != "" && strings.Contains(m.read(systemd.UnitPath), m.failsWith)
		if m.active = !m.failed; m.active {
			write(m.t, filepath.Join(m.state, "site"), m.agentAddress)
		}
	case args[0] == "show" && m.active:
		return "ActiveState=active\n", nil
	case args[0] == "show" && m.failed:
		return "ActiveState=activating\nSubState=auto-restart\nResult=exit-code\n", nil
	case args[0] == "show":
		return "ActiveState=inactive\nResult=success\n", nil
	}
	return "", nil
}

func (m *machine) installer(flags string, environ ...string) *Installer {
	given := systemd.ParseFlags(append(strings.Fields(flags), "--state-dir="+m.state))
	return &Installer{System: m.system, Binary: m.binary, Flags: given, Environ: environ, Progress: &m.output}
}

func (m *machine) stop() {
	m.t.Helper()
	if err := m.system.Stop(m.t.Context()); err != nil {
		m.t.Fatal(err)
	}
}

func (m *machine) mustRun(in *Installer) Result {
	m.t.Helper()
	result, err := in.Systemd(m.t.Context())
	if err != nil {
		m.t.Fatalf("%v\n%s", err, &m.output)
	}
	return result
}

// settings returns what the installed service would start with.
func (m *machine) settings() *config.Values {
	m.t.Helper()
	unit, err := m.system.Installed()
	if err != nil {
		m.t.Fatal(err)
	}
	values, err := m.system.Settings(unit)
	if err != nil {
		m.t.Fatal(err)
	}
	return values
}

func (m *machine) files() map[string]string {
	all := map[string]string{}
	_ = fs.WalkDir(os.DirFS(m.system.Root), ".", func(path string, _ fs.DirEntry, _ error) error {
		all[path] = m.read(path)
		return nil
	})
	return all
}

const server = "--roles=gateway,queue --gateway-listen=127.0.0.1:0 "

func TestInstallingTwiceChangesNothing(t *testing.T) {
	m := newMachine(t)
	templates := filepath.Join(t.TempDir(), "new", "templates")
	write(t, filepath.Join(filepath.Dir(m.binary), "comfyume-agent-linux-arm64"), "for other machines")
	if !m.mustRun(m.installer(server+"--templates="+templates, "ADMIN_PASSWORD=secret")).Changed {
		t.Error("the first run reported no change")
	}
	if !m.hasUser || !exists(templates) || !exists(m.state) || m.read(linuxBinary) != "build 1" || m.read(linuxBinary+"-linux-arm64") == "" {
		t.Errorf("something is missing: %q\n%s", slices.Collect(maps.Keys(m.files())), &m.output)
	}
	before := m.files()
	for _, flags := range []string{server + "--templates=" + templates, ""} {
		if m.mustRun(m.installer(flags)).Changed || m.starts != 1 || !maps.Equal(m.files(), before) {
			t.Errorf("running again with %q changed something:\n%s", flags, &m.output)
		}
	}
}

func TestSecretsGoOnlyIntoTheSecretsFile(t *testing.T) {
	m := newMachine(t)
	const password, hook = `it's $ecret "#1"`, "https://hooks.example.net/ecret"
	write(t, m.system.Path(service.SecretsFile), "# mine\nHF_TOKEN=kept\nADMIN_PASSWORD_FILE=/nowhere\nCOMFYUME_NUM_USERS=7")
	secretFile, envFile := filepath.Join(t.TempDir(), "secret"), filepath.Join(t.TempDir(), "env")
	write(t, secretFile, "tskey-client-ecret\n")
	write(t, envFile, "COMFYUME_WAKE=start --token ecret\nR2_ACCESS_KEY_ID=ecret\nPROVIDER_TOKEN=ecret\nDOMAIN=comfy.example.net\n")
	m.mustRun(m.installer(server+"--notify="+hook+" --env-file="+envFile, "ADMIN_PASSWORD="+password, "COMFYUME_TS_CLIENT_SECRET_FILE="+secretFile, "UNRELATED=1"))

	values := m.settings()
	for name, want := range map[string]string{
		"admin-password": password, "notify": hook, "ts-client-secret": "tskey-client-ecret", "hf-token": "kept", "num-users": "7",
		"backup-key-id": "ecret", "wake": "start --token ecret", "domain": "comfy.example.net",
	} {
		if got := values.Text(name); got != want {
			t.Errorf("%s: got %q, want %q", name, got, want)
		}
	}
	if file := m.read(service.SecretsFile); !strings.HasPrefix(file, "# mine\n") || !strings.Contains(file, "PROVIDER_TOKEN=") || strings.Contains(file, "UNRELATED") {
		t.Errorf("the secrets file is:\n%s", file)
	}
	if info, err := os.Stat(m.system.Path(service.SecretsFile)); err != nil || info.Mode().Perm() != 0o600 {
		t.Errorf("the secrets file: %v, %v", info, err)
	}
	public := m.read(systemd.UnitPath) + m.output.String() + strings.Join(m.commands, "\n")
	if strings.Contains(strings.ReplaceAll(public, "Secret", ""), "ecret") || strings.Contains(public, "num-users") {
		t.Errorf("the secrets file's content leaked:\n%s", public)
	}
}

func TestChangedFlagsAreAppliedAndOthersKept(t *testing.T) {
	m := newMachine(t)
	first := m.installer(server + "--num-users=5 --grace=9s --notify=ntfy://ntfy.example.net/topic")
	first.User, first.Memory = "studio", "300MiB"
	m.mustRun(first)
	m.mustRun(m.installer("--num-users=6 --grace= --notify="))
	if v := m.settings(); v.Text("num-users") != "6" || v.Given("grace") || v.Given("notify") || v.Text("roles") != "gateway,queue" || m.starts != 2 {
		t.Errorf("after %d starts, the unit is:\n%s", m.starts, m.read(systemd.UnitPath))
	}
	if unit := systemd.ParseUnit(m.read(systemd.UnitPath)); unit.User != "studio" || unit.MemoryMax != "300M" {
		t.Errorf("got the user %s and the limit %s", unit.User, unit.MemoryMax)
	}
	reset := m.installer("--roles=queue")
	reset.Reset = true
	if m.mustRun(reset); m.settings().Given("num-users") {
		t.Error("--reset kept a flag")
	}
}

func TestBucketWithTheOnlyCopyIsNotDisconnected(t *testing.T) {
	m := newMachine(t)
	m.mustRun(m.installer(server, "ADMIN_PASSWORD=secret"))
	write(t, filepath.Join(m.state, "offloaded.json"), `{"buckets":{"id":"https://bucket.test/films/"},"files":{"`+strings.Repeat("ab", 32)+`":5}}`)
	before, in := m.files(), m.installer("--backup-to=dir:"+t.TempDir())
	if _, err := in.Systemd(t.Context()); cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), "the only copy of 1 file") || !maps.Equal(before, m.files()) {
		t.Fatalf("got %v", err)
	}
	in.AbandonFiles = 1
	m.mustRun(in)
}

func TestLoopbackFolderIsPrivate(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "hall")
	m := newMachine(t)
	m.mustRun(m.installer("--roles=queue --network=loopback --loopback-dir=" + dir))
	if info, err := os.Stat(dir); err != nil || info.Mode().Perm() != 0o700 {
		t.Errorf("got %v, %v", info, err)
	}
}

func TestEditedSecretsFileRestartsTheService(t *testing.T) {
	m := newMachine(t)
	m.mustRun(m.installer(server))
	if err := os.Chtimes(m.system.Path(service.SecretsFile), time.Time{}, time.Now().Add(time.Hour)); err != nil {
		t.Fatal(err)
	}
	if m.mustRun(m.installer("")); m.starts != 2 {
		t.Errorf("got %d starts, want 2", m.starts)
	}
}

func TestFailingSettingsAreRolledBack(t *testing.T) {
	m := newMachine(t)
	m.failsWith = "--num-users=13"
	m.mustRun(m.installer(server, "HF_TOKEN=old"))
	before := m.files()
	_, err := m.installer(m.failsWith, "HF_TOKEN=new").Systemd(t.Context())
	if err == nil || !strings.Contains(err.Error(), "it broke") || !strings.Contains(err.Error(), "were restored") {
		t.Errorf("got %v", err)
	}
	if !m.active || !maps.Equal(m.files(), before) {
		t.Errorf("the service was not restored:\n%s", &m.output)
	}
}

func writeCertificate(t *testing.T, dir string) (flags string) {
	t.Helper()
	key := ed25519.NewKeyFromSeed(make([]byte, ed25519.SeedSize))
	form := &x509.Certificate{NotAfter: time.Now().Add(time.Hour), DNSNames: []string{"comfy.example.net"}}
	der, errCert := x509.CreateCertificate(rand.Reader, form, form, key.Public(), key)
	private, errKey := x509.MarshalPKCS8PrivateKey(key)
	if err := errors.Join(errCert, errKey); err != nil {
		t.Fatal(err)
	}
	write(t, dir+"/cert.pem", string(pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der})))
	write(t, dir+"/key.pem", string(pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: private})))
	return "--tls-cert=" + dir + "/cert.pem --tls-key=" + dir + "/key.pem "
}

func TestRootOnlyCertificateIsCopiedAndWatched(t *testing.T) {
	m := newMachine(t)
	m.rootOnly = t.TempDir()
	m.mustRun(m.installer(server + writeCertificate(t, m.rootOnly)))
	m.mustRun(m.installer("--num-users=3")) // It must still know the originals.
	if got := m.settings().Text("tls-key"); got != copiedKey {
		t.Errorf("the service reads %s", got)
	}
	if !strings.Contains(m.read(copyUnitPath("service")), m.rootOnly+`/key.pem" `+copiedKey) || !strings.Contains(m.read(copyUnitPath("path")), "PathChanged="+m.rootOnly+"\n") {
		t.Errorf("the units are:\n%s%s", m.read(copyUnitPath("service")), m.read(copyUnitPath("path")))
	}

	write(t, m.system.Path(copiedKey), "the old key")
	readable := t.TempDir()
	m.mustRun(m.installer(writeCertificate(t, readable)))
	if m.settings().Text("tls-key") != readable+"/key.pem" || m.read(copyUnitPath("timer"))+m.read(copiedKey) != "" {
		t.Errorf("a readable certificate is still copied:\n%s", &m.output)
	}
}

func TestCertbotHooksAreWrittenOnlyIfTheAgentUsesPort80(t *testing.T) {
	m := newMachine(t)
	write(t, m.system.Path(certbotDir+"/renewal/x.conf"), "[renewalparams]\nauthenticator = nginx\n")
	for redirect, want := range map[string]bool{"": true, "0.0.0.0:80": true, "off": false, ":8080": false} {
		cfg := &config.Config{Roles: []cluster.Role{cluster.Gateway}, TLSCert: certbotDir + "/live/x/fullchain.pem", GatewayListen: ":443", RedirectListen: redirect}
		in := m.installer("")
		if hooks, note := in.certbotHooks(cfg), in.renewalNote(cfg); (hooks[0].content != nil) != want || (note != "") != want {
			t.Errorf("--redirect-listen=%s: got %q and the note %q", redirect, hooks[0].content, note)
		}
	}
}

func TestProblemsAreFoundBeforeAnythingChanges(t *testing.T) {
	busy, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = busy.Close() }()
	private, certificate := t.TempDir(), writeCertificate(t, t.TempDir())
	write(t, private+"/old-backup", "")
	for flags, want := range map[string]string{
		"": "specify this machine's roles",
		"--roles=queue --backup-to=dir:/mnt/backup":                "requires the gateway or backup role",
		"--roles=gateway --gateway-listen=" + busy.Addr().String(): "another program is listening",
		server + "--tls-cert=/nowhere --tls-key=/nowhere":          "cannot read the certificate file",
		server + certificate + "--domain=other.example.net":        "not other.example.net",
		server + "--templates=" + private:                          "can't read",
		server + "--backup-to=dir:" + private:                      "is not empty",
		server + "--htpasswd=/nowhere --templates=" + private:      "2 problems",
	} {
		m := newMachine(t)
		m.rootOnly = private
		_, err := m.installer(flags).Systemd(t.Context())
		if cluster.CodeOf(err) != cluster.Invalid || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", flags, err, want)
		}
		if len(m.files()) != 1 || m.hasUser || exists(m.state) {
			t.Errorf("%s: something was changed:\n%s", flags, &m.output)
		}
	}
}

func TestAnotherBuildReplacesNeitherAWorkingOneNorOneWithData(t *testing.T) {
	m := newMachine(t)
	m.mustRun(m.installer(server))
	write(t, m.binary, "build 2")
	if _, err := m.installer("").Systemd(t.Context()); err == nil || !strings.Contains(err.Error(), "upgrade") || m.read(linuxBinary) != "build 1" {
		t.Errorf("a healthy service: got %v", err)
	}
	m.stop()
	if m.mustRun(m.installer("")); m.read(linuxBinary) != "build 2" || m.starts != 2 {
		t.Error("without data, the new build was not started")
	}
	write(t, filepath.Join(m.state, "raft", "log"), "")
	write(t, m.binary, "build 3")
	m.stop()
	if _, err := m.installer("").Systemd(t.Context()); err == nil || !strings.Contains(err.Error(), "upgrade") || m.read(linuxBinary) != "build 2" {
		t.Errorf("got %v", err)
	}
}

func TestPromptsReplaceAMistypedSecret(t *testing.T) {
	m := newMachine(t)
	install := func(answers ...string) error {
		in := m.installer(server)
		in.AskSecret = func(prompt string) (string, error) {
			if len(answers) == 0 {
				t.Fatalf("unexpected prompt: %s", prompt)
			}
			answer := answers[0]
			answers = answers[1:]
			return answer, nil
		}
		_, err := in.Systemd(t.Context())
		return err
	}
	if install("clientID") == nil || install("", "one", "two") == nil || len(m.files()) != 1 {
		t.Error("a client ID or a mistyped password was accepted")
	}
	m.failsWith = "ExecStart"
	if err := install("tskey-client-typo", "password", "password"); err == nil || !strings.Contains(err.Error(), "it broke") {
		t.Errorf("got %v, want the agent's error", err)
	}
	m.failsWith = ""
	if err := errors.Join(install(" tskey-client-right "), install()); err != nil {
		t.Fatal(err)
	}
	if v := m.settings(); v.Text("ts-client-secret") != "tskey-client-right" || v.Text("admin-password") != "password" {
		t.Errorf("the secrets file is:\n%s", m.read(service.SecretsFile))
	}
}

func TestFolderAdviceCreatesAMissingUser(t *testing.T) {
	dir := filepath.Join(t.TempDir(), "old backups")
	write(t, dir+"/manifest", "")
	chown := "sudo chown -R comfyume: '" + dir + "'"
	for hasUser, want := range map[bool]string{true: chown, false: "sudo useradd --system --shell /usr/sbin/nologin comfyume; " + chown} {
		m := newMachine(t)
		m.hasUser, m.rootOnly = hasUser, dir
		_, err := m.installer(server, "COMFYUME_BACKUP_FOLDER="+dir).Systemd(t.Context())
		if err == nil || !strings.Contains(err.Error(), "try again: "+want+"\n") {
			t.Errorf("got %v, want the command %s", err, want)
		}
	}
}

func TestRestoredServerIsNotAskedForANewPassword(t *testing.T) {
	m := newMachine(t)
	write(t, filepath.Join(m.state, "restore.table"), "")
	in := m.installer(server, "COMFYUME_TS_CLIENT_SECRET=tskey-client-secret")
	in.AskSecret = func(prompt string) (string, error) { return "", errors.New("unexpected prompt: " + prompt) }
	m.mustRun(in)
}

func TestLaunchdJob(t *testing.T) {
	m, home := newMachine(t), t.TempDir()
	m.system.Root = ""
	for _, in := range []*Installer{m.installer("--roles=queue", "COMFYUME_TS_AUTHKEY=topsecret"), m.installer(""), m.installer("--hostname=mac")} {
		if _, err := in.Launchd(t.Context(), home, 501); err != nil {
			t.Fatal(err)
		}
	}
	binary, flags := launchdJob(home)
	values, err := config.Load(flags, nil)
	if err != nil || values.Text("ts-authkey") != "topsecret" || flags["roles"] != "queue" || flags["hostname"] != "mac" || m.read(binary) != "build 1" || m.starts != 2 {
		t.Errorf("got %v after %d starts: %v", flags, m.starts, err)
	}
	if plist := m.read(plistPath(home)); strings.Contains(plist, "topsecret") || !strings.Contains(plist, "ThrottleInterval") {
		t.Errorf("the job is:\n%s", plist)
	}
	write(t, service.LaunchdLog(home), "comfyume-agent: it broke\n")
	if last, installed := LaunchdFailure(home, m.state); !installed || last != "it broke" {
		t.Errorf("got %q, %t", last, installed)
	}
}
