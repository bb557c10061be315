package service_test

import (
	"encoding/xml"
	"errors"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/config/service"
)

func unit(t *testing.T, flags map[string]string, env []string, u service.Unit) service.Written {
	t.Helper()
	v, err := config.Load(flags, env)
	if err != nil {
		t.Fatal(err)
	}
	if u.Binary == "" {
		u.Binary = "/usr/local/bin/comfyume-agent"
	}
	w, err := service.Systemd(v, u)
	if err != nil {
		t.Fatal(err)
	}
	return w
}

// TestUnitOfEachNode: what each kind of node needs stands in its unit, and what it
// does not need is closed.
func TestUnitOfEachNode(t *testing.T) {
	for name, c := range map[string]struct {
		flags     map[string]string
		unit      service.Unit
		user      string
		has, lack []string
	}{
		"core": {
			map[string]string{"roles": "gateway,queue"},
			service.Unit{Memory: "2GiB"},
			service.User,
			[]string{"StateDirectory=comfyume", "StateDirectoryMode=0700", "CapabilityBoundingSet=CAP_NET_BIND_SERVICE", "AmbientCapabilities=CAP_NET_BIND_SERVICE", "ProtectHome=yes", "PrivateTmp=yes", "PrivateDevices=yes", "ProtectControlGroups=yes", "MemoryMax=2048M", "TimeoutStopSec=45", "KillMode=mixed", "Type=notify", "WatchdogSec=90", "Restart=always", "RestartPreventExitStatus=0", "StartLimitIntervalSec=0", "SystemCallFilter=landlock_create_ruleset landlock_add_rule landlock_restrict_self", "OOMPolicy=continue", "Wants=modprobe@tcp_bbr.service"},
			[]string{"Delegate", "ReadWritePaths"},
		},
		"queue alone listens nowhere": {
			map[string]string{"roles": "queue", "grace": "2m"},
			service.Unit{Memory: "none"},
			service.User,
			[]string{"CapabilityBoundingSet=", "MemoryMax=infinity", "TimeoutStopSec=135"},
			[]string{"OOMPolicy", "Wants=modprobe"},
		},
		"starts ComfyUI as another user": {
			map[string]string{"roles": "gpu", "comfyui-dir": "/opt/ComfyUI", "models-dir": "/mnt/sfs/models,/mnt/more"},
			service.Unit{},
			"root",
			[]string{"StateDirectory=comfyume comfyume-comfyui", "StateDirectoryMode=0711", "CapabilityBoundingSet=CAP_SETUID CAP_SETGID CAP_CHOWN CAP_DAC_OVERRIDE CAP_KILL", "OOMPolicy=continue", "Delegate=yes", "TasksMax=infinity", "ProtectHome=read-only", "  --models-dir=/mnt/sfs/models,/mnt/more"},
			[]string{"PrivateDevices", "SystemCallFilter", "UMask", "AmbientCapabilities", "ProtectControlGroups", "RestrictSUIDSGID"},
		},
		"starts ComfyUI as itself": {
			map[string]string{"roles": "gpu", "comfyui-dir": "/opt/ComfyUI"},
			service.Unit{User: "comfyui"},
			"comfyui",
			[]string{"CapabilityBoundingSet=", "AmbientCapabilities="},
			nil,
		},
		"drives a ComfyUI": {
			map[string]string{"roles": "gpu", "comfyui-url": "http://127.0.0.1:8188"},
			service.Unit{},
			service.User,
			[]string{"SystemCallFilter=@system-service", "RestrictSUIDSGID=yes"},
			[]string{"PrivateDevices", "OOMPolicy"},
		},
		"a folder for the page's backups": {
			map[string]string{"roles": "gateway,queue", "backup-folder": "/home/ann/my backups"},
			service.Unit{},
			service.User,
			[]string{`ReadWritePaths="/home/ann/my backups"`, `  "--backup-folder=/home/ann/my backups"`, "ProtectHome=read-only"},
			[]string{"--backup-to"},
		},
		"folders elsewhere": {
			map[string]string{"roles": "gateway,queue", "state-dir": "/srv/work shop", "backup-to": "dir:/mnt/backup", "templates": "/home/ann/flows", "wheel-dir": "/tmp/wheels"},
			service.Unit{},
			service.User,
			[]string{`ReadWritePaths="/srv/work shop"`, "ReadWritePaths=/mnt/backup", "ProtectHome=read-only"},
			[]string{"StateDirectory", "PrivateTmp"},
		},
	} {
		t.Run(name, func(t *testing.T) {
			w := unit(t, c.flags, nil, c.unit)
			if w.User != c.user {
				t.Errorf("it runs as %s, want %s", w.User, c.user)
			}
			lines := strings.Split(strings.ReplaceAll(w.Text, " \\\n", "\n"), "\n")
			for _, want := range append(c.has, "User="+c.user, "NoNewPrivileges=yes", "ProtectSystem=strict", "EnvironmentFile=-"+service.SecretsFile) {
				if !slices.Contains(lines, want) {
					t.Errorf("it lacks the line %s", want)
				}
			}
			for _, bad := range c.lack {
				if strings.Contains(w.Text, bad) {
					t.Errorf("it has %s", bad)
				}
			}
			if t.Failed() {
				t.Log(w.Text)
			}
		})
	}
}

// TestUnitKeepsWhatWasSet: settings of flags and environment are in the command
// line, as systemd reads it, and secrets are not.
func TestUnitKeepsWhatWasSet(t *testing.T) {
	file := filepath.Join(t.TempDir(), "old.env")
	if err := os.WriteFile(file, []byte("DOMAIN=comfy.example.net\nUSER_CREDENTIALS_USER001=user001:topsecret\n"), 0o600); err != nil {
		t.Fatal(err)
	}
	w := unit(t, map[string]string{"roles": "gpu", "comfyui-url": "http://ann:topsecret@127.0.0.1:8188", "idle-hook": `echo "100%" $HOME`, "env-file": file},
		[]string{"ADMIN_PASSWORD=topsecret", "COMFYUME_TS_AUTHKEY=topsecret", "COMFYUME_HOSTNAME=verda-1", "COMFYUME_GRACE=5s"}, service.Unit{User: "gpu"})
	for _, want := range []string{"  --hostname=verda-1", "  --grace=5s", "  \"--idle-hook=echo \\\"100%%\\\" $$HOME\"", "  --env-file=" + file} {
		if !strings.Contains(w.Text, want) {
			t.Errorf("it lacks %s", want)
		}
	}
	if strings.Contains(w.Text, "topsecret") || strings.Contains(strings.Join(w.Notes, "\n"), "topsecret") {
		t.Error("a secret is told")
	}
	if strings.Contains(w.Text, "example.net") {
		t.Error("what stands in the env file stands in the unit as well")
	}
	for _, key := range []string{"ADMIN_PASSWORD", "COMFYUME_TS_AUTHKEY", "COMFYUME_COMFYUI_URL"} {
		if !slices.ContainsFunc(w.Notes, func(n string) bool { return strings.HasPrefix(n, key+" is a secret and was left out") }) {
			t.Errorf("no note says that %s must be brought otherwise: %q", key, w.Notes)
		}
	}
	v, err := config.Load(map[string]string{"roles": "queue"}, nil)
	if err != nil {
		t.Fatal(err)
	}
	for _, bad := range []string{"lots", "1MiB", "-1"} {
		if _, err := service.Systemd(v, service.Unit{Memory: bad}); err == nil || !strings.Contains(err.Error(), "--memory-max="+bad) {
			t.Errorf("memory %q: %v", bad, err)
		}
	}
}

// TestSystemdReadsTheUnit: where systemd is installed it finds nothing wrong.
func TestSystemdReadsTheUnit(t *testing.T) {
	tool, err := exec.LookPath("systemd-analyze")
	if err != nil {
		t.Skip("systemd-analyze is not installed: left out")
	}
	binary, err := os.Executable()
	if err != nil {
		t.Fatal(err)
	}
	check := func(text string) (string, error) {
		path := filepath.Join(t.TempDir(), "comfyume.service")
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		out, err := exec.Command(tool, "verify", "--man=no", path).CombinedOutput()
		return string(out), err
	}
	for _, flags := range []map[string]string{
		{"roles": "gateway,queue", "backup-to": "dir:/mnt/backup", "state-dir": "/srv/work shop"},
		{"roles": "gpu", "comfyui-dir": "/opt/ComfyUI", "idle-hook": `echo "100%" $HOME; shutdown -h now`},
	} {
		w := unit(t, flags, nil, service.Unit{Binary: binary})
		if out, err := check(w.Text); err != nil || out != "" {
			t.Errorf("%v: %v\n%s\n%s", flags, err, out, w.Text)
		}
		if out, err := check(strings.Replace(w.Text, "WatchdogSec=90", "WatchdogSec=soon", 1)); err == nil && out == "" {
			t.Error("systemd-analyze finds nothing wrong with a unit that is wrong")
		}
	}
}

func TestLaunchd(t *testing.T) {
	v, _ := config.Load(map[string]string{"roles": "queue,backup", "backup-to": "dir:/Volumes/A & <B>"}, []string{"COMFYUME_TS_AUTHKEY=topsecret"})
	w, err := service.Launchd(v, "/usr/local/bin/comfyume-agent", "/Users/me")
	if !strings.Contains(w.Text, "<key>PATH</key><string>/usr/bin:/bin:/usr/sbin:/sbin:/opt/homebrew/bin:") {
		t.Errorf("the job would not find Homebrew's ffmpeg:\n%s", w.Text)
	}
	var list struct {
		Words []string `xml:"dict>array>string"`
	}
	if err = errors.Join(err, xml.Unmarshal([]byte(w.Text), &list)); err != nil || !slices.Contains(list.Words, "--backup-to=dir:/Volumes/A & <B>") || strings.Contains(w.Text, "topsecret") || len(w.Notes) != 1 {
		t.Errorf("%v: %+v", err, w)
	}
}
