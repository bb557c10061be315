package doctor

import (
	"crypto/ed25519"
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

// expect checks that there is a sign with a fault and a text, and that none is OK unless that was expected.
func expect(t *testing.T, signs []sign, want fault, text string) {
	t.Helper()
	found := false
	for _, s := range signs {
		found = found || s.Fault == want && strings.Contains(s.What, text)
		if s.Fault == "" && want != "" {
			t.Errorf("a false OK: %+v", s)
		}
	}
	if !found {
		t.Errorf("got %+v, want %q with %q", signs, want, text)
	}
}

func answering(code int, body string) *httptest.Server {
	return httptest.NewUnstartedServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		w.WriteHeader(code)
		_, _ = fmt.Fprint(w, body)
	}))
}

func gatewayAt(address string, state AgentState) *patient {
	return &patient{Config: &config.Config{Roles: []cluster.Role{cluster.Gateway}, GatewayListen: address}, agent: state}
}

func TestControlServerMustAnswerWith200(t *testing.T) {
	server := answering(http.StatusServiceUnavailable, "")
	server.Start()
	defer server.Close()
	signs := (&patient{Config: &config.Config{ControlURL: server.URL}}).control(t.Context())
	expect(t, signs, "control", "503")
	expect(t, signs, faultUnchecked, "clock")
	if got := faultKinds()["control"].Level; got != status.Fail {
		t.Errorf("its level is %s", got)
	}
}

func TestPortsAreTestedByConnecting(t *testing.T) {
	for _, c := range []struct {
		state AgentState
		body  string
		want  fault
		text  string
	}{
		{Running, `{"ready":true}`, "", "is responding"},
		{Running, `{"ready":false}`, "closed", "not ready"},
		{Running, "nginx", "not-serving", "HTTP 200"},
		{Down, "nginx", "port", "another program"},
		{Down, `{"ready":true}`, "port", "another agent"},
		{NotStarted, "nginx", "port", "another program"},
	} {
		server := answering(http.StatusOK, c.body)
		server.Start()
		expect(t, gatewayAt(server.Listener.Addr().String(), c.state).ports(t.Context()), c.want, c.text)
		server.Close()
	}
	expect(t, gatewayAt("127.0.0.1:1", Running).ports(t.Context()), "not-serving", "nothing is listening")
	expect(t, gatewayAt("127.0.0.1:1", Down).ports(t.Context()), "closed", "nothing is listening")
	expect(t, gatewayAt("127.0.0.1:0", Down).ports(t.Context()), faultUnchecked, "could not connect")
	expect(t, gatewayAt("127.0.0.1:0", NotStarted).ports(t.Context()), "", "available")
}

// publicDir returns a folder that every user can enter.
func publicDir(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := errors.Join(os.Chmod(filepath.Dir(dir), 0o755), os.Chmod(dir, 0o755)); err != nil {
		t.Fatal(err)
	}
	return dir
}

func selfSigned(t *testing.T) (cert, key string) {
	t.Helper()
	public, private, errKey := ed25519.GenerateKey(nil)
	form := &x509.Certificate{NotAfter: time.Now().AddDate(0, 2, 0), DNSNames: []string{"localhost"}}
	der, errCert := x509.CreateCertificate(rand.Reader, form, form, public, private)
	secret, errSecret := x509.MarshalPKCS8PrivateKey(private)
	dir := publicDir(t)
	cert, key = dir+"/cert.pem", dir+"/key.pem"
	if err := errors.Join(errKey, errCert, errSecret,
		os.WriteFile(cert, pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: der}), 0o644),
		os.WriteFile(key, pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: secret}), 0o600)); err != nil {
		t.Fatal(err)
	}
	return cert, key
}

func TestCertificateIsTheOneThatIsServed(t *testing.T) {
	cert, key := selfSigned(t)
	pair, err := tls.LoadX509KeyPair(cert, key)
	if err != nil {
		t.Fatal(err)
	}
	server := answering(http.StatusOK, `{"ready":true}`)
	server.TLS = &tls.Config{Certificates: []tls.Certificate{pair}}
	server.StartTLS()
	defer server.Close()
	p := gatewayAt(server.Listener.Addr().String(), Running)
	p.TLSCert, p.TLSKey = cert, key
	expect(t, p.ports(t.Context()), "", "is responding")
	expect(t, p.certificate(t.Context()), "untrusted", "doesn't trust")

	p.gateway.Domain = func() string { return "changed.example.net" }
	expect(t, p.certificate(t.Context()), "invalid", "not changed.example.net")

	p.gateway.Domain = nil
	p.TLSCert, p.TLSKey = selfSigned(t)
	expect(t, p.certificate(t.Context()), "not-serving", "not serving the certificate")

	p.GatewayListen = "127.0.0.1:1"
	expect(t, p.certificate(t.Context()), "not-serving", "handshake")
}

func TestKeyIsReadAsTheServicesUser(t *testing.T) {
	p := gatewayAt("127.0.0.1:0", Down)
	p.TLSCert, p.TLSKey = selfSigned(t)
	p.user = "nobody"
	if users, err := p.agentUsers(); err != nil {
		expect(t, p.certificate(t.Context()), faultUnchecked, "the user nobody")
	} else if !users.Ours() {
		expect(t, p.certificate(t.Context()), "key-access", "the user nobody can't read "+p.TLSKey)
	}
}

func TestModelsAreReadAsComfyUIsUser(t *testing.T) {
	dir := publicDir(t)
	folder := filepath.Join(dir, "loras")
	model := filepath.Join(folder, "a.safetensors")
	if err := errors.Join(os.Mkdir(folder, 0o755), os.WriteFile(model, weightstest.Noise(1, 999), 0o644)); err != nil {
		t.Fatal(err)
	}
	p := &patient{Config: &config.Config{ComfyUIDir: t.TempDir(), ModelDirs: []string{dir}}, agent: Running}
	private := os.FileMode(0o700) // The test's own user can read this, but ComfyUI's can't.
	if users, err := sandbox.FindUsers(""); err != nil || users.Ours() {
		if os.Geteuid() == 0 {
			t.Skip("optional: root can read everything, and can't switch users here")
		}
		private = 0
	}
	for _, path := range []string{model, folder} {
		if err := os.Chmod(path, private); err != nil {
			t.Fatal(err)
		}
		expect(t, p.models(t.Context()), "model-access", "ComfyUI's user can't read "+path)
		if err := os.Chmod(path, 0o755); err != nil {
			t.Fatal(err)
		}
	}
	expect(t, p.models(t.Context()), "", "ComfyUI's user can read 1 file")
}

func TestModelsOfAnAttachedComfyUIAreReadAsTheServicesUser(t *testing.T) {
	dir := publicDir(t)
	model := filepath.Join(dir, "loras", "a.safetensors")
	if err := errors.Join(os.Mkdir(filepath.Dir(model), 0o755), os.WriteFile(model, weightstest.Noise(1, 999), 0o600)); err != nil {
		t.Fatal(err)
	}
	p := &patient{Config: &config.Config{ModelDirs: []string{dir}}, agent: Down, user: "nobody"}
	if users, err := p.agentUsers(); err != nil {
		expect(t, p.models(t.Context()), faultUnchecked, "as the agent")
	} else if !users.Ours() {
		expect(t, p.models(t.Context()), "model-access", "the agent can't read "+model)
	}
}

func TestUncheckedIsNeverOK(t *testing.T) {
	share := filepath.Join(t.TempDir(), "unmounted")
	cfg, err := Settings(t.TempDir(), map[string]string{"roles": "gpu", "network": "loopback", "comfyui-version": "0.29.0", "comfyui-args": "--cpu", "share": share}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, f := range Alone(t.Context(), &cfg, "no agent is running", false).Findings {
		if f.Level == status.OK && (f.Check != "disk" || strings.Contains(f.What, share)) {
			t.Errorf("nothing has been started or mounted, but: %+v", f)
		}
	}
	got := sum([]status.Finding{{Check: "rehearsal", Level: status.OK}, {Check: "disk", Node: "a", Level: status.Warn, Unchecked: true}}, workshopReady, workshopNotReady)
	if got.Level != status.Warn || got.Words != "No problems found so far. Not checked: disk on a." {
		t.Errorf("got %s: %s", got.Level, got.Words)
	}
}
