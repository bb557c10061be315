package gpus

import (
	"crypto/rand"
	"errors"
	"io/fs"
	"log/slog"
	"os"
	"os/exec"
	"os/user"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/roles/gpu/sandbox"
)

func TestComfyUIIsNotStartedAsTheUserWhoHoldsTheKey(t *testing.T) {
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	f := &Fleet{cfg: &config.Config{StateDir: t.TempDir() + "/state", ProtectKey: true, ComfyUIUser: me.Username}, log: slog.New(slog.DiscardHandler)}
	if _, _, err := f.survey(t.Context()); !errors.Is(err, errKeyExposed) {
		t.Errorf("got %v, want %v", err, errKeyExposed)
	}
}

func TestProtectKey(t *testing.T) {
	users, err := sandbox.FindUsers("")
	if err != nil || users.Ours() {
		t.Skip("needs root")
	}
	// Each script runs in a volume that everyone can write to, with the key in root's environment.
	for name, c := range map[string]struct{ script, want string }{
		"root's environment": {"true", ""},
		"a command line":     {`exec sh -c 'echo; read x' "$KEY"`, "/cmdline"},
		"a linked folder":    {"mkdir other; ln -s other pack-downloads", "pack-downloads must be"},
		"a writable folder":  {"mkdir -m 777 software", "software must be"},
		"another's folder":   {"mkdir software; chown 60800 software", "software must be"},
	} {
		t.Run(name, func(t *testing.T) {
			key, share := rand.Text(), t.TempDir()
			cmd := exec.CommandContext(t.Context(), "sh", "-ec", "chmod 777 .; "+c.script+"; echo; read x")
			cmd.Dir, cmd.Env = share, append(os.Environ(), "KEY="+key)
			_, errIn := cmd.StdinPipe()
			ready, errOut := cmd.StdoutPipe()
			if err := errors.Join(errIn, errOut, cmd.Start()); err != nil {
				t.Fatal(err)
			}
			t.Cleanup(func() { _ = cmd.Wait() }) // It has been killed.
			if _, err := ready.Read(make([]byte, 1)); err != nil {
				t.Fatal(err)
			}
			err := (&Fleet{cfg: &config.Config{AuthKey: config.Secret(key), Share: share}}).protectKey(users)
			if c.want != "" {
				if !errors.Is(err, errKeyExposed) || !strings.Contains(err.Error(), c.want) || strings.Contains(err.Error(), key) {
					t.Errorf("got %v, want %q without the key", err, c.want)
				}
			} else if info, errStat := os.Stat(share); err != nil || errStat != nil || info.Mode()&fs.ModeSticky == 0 {
				t.Errorf("got %v and %v, want a sticky volume", err, errStat)
			}
		})
	}
}
