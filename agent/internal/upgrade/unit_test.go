package upgrade

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/systemd"
)

// oldUnit is shortened from one that a23c8c2 generates.
const oldUnit = `[Service]
Type=notify
ExecStart=/usr/local/bin/comfyume-agent \
  run \
  --state-dir=/var/lib/comfyume \
  --roles=queue,gateway \
  "--keep=dir:/mnt/my backup"
User=teacher
MemoryMax=777M
ProtectClock=yes
`

func TestRegenerateLosesNoSetting(t *testing.T) {
	for name, c := range map[string]struct {
		from, to     string // an edit of the unit
		discardEdits bool
		want, reason string
	}{
		"renamed flag":      {want: `"--backup-to=dir:/mnt/my backup"`},
		"user":              {want: "\nUser=teacher\n"},
		"own memory limit":  {from: "777M", to: "3G", want: "\nMemoryMax=3072M\n"},
		"no memory limit":   {from: "777M", to: "infinity", want: "\nMemoryMax=infinity\n"},
		"added flag":        {from: "  run ", to: "  run --domain comfy.example.net ", want: "--domain=comfy.example.net"},
		"added directive":   {from: "Type=", to: "Nice=5\nType=", reason: "(Nice)"},
		"removed directive": {from: "ProtectClock=yes\n", reason: "(ProtectClock)"},
		"discarded edit":    {from: "Type=", to: "Nice=5\nType=", discardEdits: true, want: "--roles=queue,gateway"},
		"secret in a flag":  {from: "  run ", to: "  run --package-index=https://a:b@example.net ", discardEdits: true, reason: "leave out --package-index"},
	} {
		current := systemd.ParseUnit(strings.Replace(oldUnit, c.from, c.to, 1))
		text, reason := regenerate(current, systemd.ParseUnit(oldUnit), []string{"ADMIN_PASSWORD=hunter2", "DOMAIN=from.the.environment"}, c.discardEdits)
		if !strings.Contains(text, c.want) || !strings.Contains(reason, c.reason) || (reason == "") != (c.reason == "") {
			t.Errorf("%s: reason %q and unit:\n%s", name, reason, text)
		}
		for _, stale := range []string{"hunter2", "from.the.environment", "777M", "Nice"} {
			if strings.Contains(text, stale) {
				t.Errorf("%s: the unit contains %s", name, stale)
			}
		}
		// An interrupted upgrade finds the new unit installed already.
		if reason == "" {
			if again, why := regenerate(systemd.ParseUnit(text), systemd.ParseUnit(oldUnit), nil, false); again != text {
				t.Errorf("%s: regenerating again gives %q and:\n%s", name, why, again)
			}
		}
	}
}

func TestSnapshotHasTheLogAndKeysButNoMedia(t *testing.T) {
	state, to := t.TempDir(), filepath.Join(t.TempDir(), "state")
	files := map[string]bool{"raft/log/store.db": true, "raft/identity.json": true, "signing-key": true, "tailnet/state": true, "blobs/blobs/ab/abcd": false, "raft/ballast": false, "lock": false}
	for name := range files {
		path := filepath.Join(state, name)
		if err := os.MkdirAll(filepath.Dir(path), 0o700); err != nil {
			t.Fatal(err)
		}
		if err := os.WriteFile(path, []byte(name), 0o600); err != nil {
			t.Fatal(err)
		}
	}
	files["link"] = false
	if err := os.Symlink(filepath.Join(state, "signing-key"), filepath.Join(state, "link")); err != nil {
		t.Fatal(err)
	}
	if err := copyState(state, to); err != nil {
		t.Fatal(err)
	}
	for name, want := range files {
		if raw, err := os.ReadFile(filepath.Join(to, name)); (err == nil) != want || want && string(raw) != name {
			t.Errorf("%s: read %q (%v), want it copied: %v", name, raw, err, want)
		}
	}
}

func TestOtherFilesAreNotTakenForTheAgent(t *testing.T) {
	self, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	page := filepath.Join(t.TempDir(), "download")
	if err := os.WriteFile(page, []byte("<html>Not found</html>"), 0o600); err != nil {
		t.Fatal(err)
	}
	for path, want := range map[string]string{self: "not a ComfyuME binary", page: "not a ComfyuME binary", page + "-missing": "no such file"} {
		if err := CheckSuccessor(t.Context(), path); err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("%s: got %v, want %q", path, err, want)
		}
	}
}
