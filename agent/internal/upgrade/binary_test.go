package upgrade

import (
	"errors"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"runtime"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/systemd"
	"github.com/ahelme/comfyume/agent/site"
)

func TestUpgradeReplacesTheInstallersCopy(t *testing.T) {
	installed := filepath.Join(t.TempDir(), binaryName)
	installer := installed + "-linux-" + runtime.GOARCH
	if err := errors.Join(os.WriteFile(installed, []byte("new"), 0o755), os.WriteFile(installer, []byte("old"), 0o755)); err != nil {
		t.Fatal(err)
	}
	u := &upgrader{unit: &systemd.Unit{Binary: installed}}
	u.replaceInstaller()
	if got, err := os.ReadFile(installer); err != nil || string(got) != "new" || len(u.notes) > 0 {
		t.Errorf("the installer is %q, %v; notes %q", got, err, u.notes)
	}
	if err := os.WriteFile(installer, []byte("next"), 0o755); err != nil {
		t.Fatal(err)
	}
	if got, err := os.ReadFile(installed); err != nil || string(got) != "new" {
		t.Errorf("after overwriting the installer, the service's binary is %q, %v", got, err)
	}
}

func TestHealthReportIgnoresALinkedToken(t *testing.T) {
	server := httptest.NewServer(http.HandlerFunc(func(http.ResponseWriter, *http.Request) {
		t.Error("a file from outside the state folder was sent as the token")
	}))
	defer server.Close()
	state, secret := t.TempDir(), filepath.Join(t.TempDir(), "secret")
	if err := errors.Join(
		os.WriteFile(secret, []byte("secret"), 0o600),
		os.Symlink(secret, filepath.Join(state, site.TokenFile)),
		os.WriteFile(filepath.Join(state, site.AddressFile), []byte(server.Listener.Addr().String()), 0o600),
	); err != nil {
		t.Fatal(err)
	}
	if _, err := healthReport(t.Context(), state); err == nil {
		t.Error("healthReport followed the link")
	}
}
