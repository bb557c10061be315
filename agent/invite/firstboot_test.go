package invite

import (
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"
)

// runScriptFunctions runs a command with the setup script's shell functions. Each stub replaces a
// program, and the result lists the calls that they received.
func runScriptFunctions(t *testing.T, stubs map[string]string, command string) (calls string, err error) {
	t.Helper()
	text, err := (&script{NFS: "nfs.example.net:/models", Share: "/mnt/share"}).text()
	if err != nil {
		t.Fatal(err)
	}
	dir := t.TempDir()
	log := filepath.Join(dir, "calls")
	program := "set -eu\n"
	for name, body := range stubs {
		program += name + `() { echo "` + name + ` $*" >>"$CALLS"; ` + body + "; }\n"
	}
	program += strings.Join(regexp.MustCompile(`(?ms)^(pod_state|disable_updates|packages|steps|media|prepare)\(\) \{$.*?^\}$`).FindAllString(text, -1), "\n")
	cmd := exec.Command("bash", "-c", program+"\n"+command)
	cmd.Env = append(os.Environ(), "CALLS="+log)
	err = cmd.Run()
	raw, readErr := os.ReadFile(log)
	if readErr != nil {
		t.Fatal(readErr, err)
	}
	return string(raw), err
}

func TestFirstBootInstallsDespiteABrokenAptSource(t *testing.T) {
	stubs := map[string]string{"dpkg-query": "false", "dpkg": "true", "apt-get": `[ "$2" != update ]`}
	calls, err := runScriptFunctions(t, stubs, "packages git")
	if err != nil || !strings.Contains(calls, "install git\n") {
		t.Errorf("git was not installed: %v\n%s", err, calls)
	}
	stubs["apt-get"] = "false"
	if _, err := runScriptFunctions(t, stubs, "packages git"); err == nil {
		t.Error("a failed installation was reported as a success")
	}
}

func TestFirstBootLoadsTheDriverEvenWithoutPersistenceMode(t *testing.T) {
	stubs := map[string]string{"dpkg-query": "false", "dpkg": "true", "apt-get": "true", "timeout": `shift; "$@"`, "nvidia-smi": "false", "nvidia-modprobe": "true", "mountpoint": "true", "findmnt": "echo nfs", "systemctl": "true"}
	calls, err := runScriptFunctions(t, stubs, "steps")
	if err != nil || !strings.Contains(calls, "\nnvidia-smi -pm 1\n") || !strings.Contains(calls, "\nnvidia-modprobe -u") {
		t.Errorf("%v\n%s", err, calls)
	}
}

func TestFirstBootDisablesAutomaticUpdates(t *testing.T) {
	etc := t.TempDir()
	calls, err := runScriptFunctions(t, map[string]string{"systemctl": "false"}, "disable_updates '"+etc+"'")
	if err != nil || !strings.Contains(calls, "disable --now apt-daily-upgrade.timer") {
		t.Errorf("%v\n%s", err, calls)
	}
	for name, want := range map[string]string{
		"apt/apt.conf.d/99comfyume":        `APT::Periodic::Unattended-Upgrade "0";`,
		"needrestart/conf.d/comfyume.conf": `$nrconf{restart} = 'l';`,
	} {
		if got, err := os.ReadFile(filepath.Join(etc, name)); err != nil || !strings.Contains(string(got), want) {
			t.Errorf("%s = %q, %v; want %s", name, got, err, want)
		}
	}
}

// With --env-file, the unit would have no EnvironmentFile.
func TestFirstBootLetsSystemdLoadTheEnvironmentFile(t *testing.T) {
	for line := range strings.Lines(firstBoot) {
		if got, want := strings.Contains(line, "--env-file"), strings.HasPrefix(line, `exec "$agent" run`); got != want {
			t.Errorf("only the container's command should have --env-file: %s", line)
		}
	}
}

func TestFirstBootMasksRpcbindUnlessTheVolumeNeedsIt(t *testing.T) {
	for fsType, masked := range map[string]bool{"nfs4": true, "nfs": false} {
		stubs := map[string]string{"dpkg-query": "false", "dpkg": "true", "apt-get": "true", "timeout": "true", "mountpoint": "false", "findmnt": "echo " + fsType, "systemctl": "false"}
		calls, err := runScriptFunctions(t, stubs, "steps")
		if err != nil || strings.Contains(calls, "systemctl mask --now rpcbind.socket rpcbind.service") != masked {
			t.Errorf("%s: %v\n%s", fsType, err, calls)
		}
		stubs["timeout"] = "false"
		if _, err := runScriptFunctions(t, stubs, "steps || exit 1"); err == nil {
			t.Error("a failed mount was reported as a success")
		}
	}
}

func TestARunPodPodKeepsItsIdentityOnItsVolume(t *testing.T) {
	volume := t.TempDir()
	for name, tc := range map[string]struct{ pod, mounted, mode, want string }{
		"a pod":                        {"abc", "true", "700", volume + "/comfyume-abc"},
		"another provider":             {"", "true", "700", "local"},
		"no volume":                    {"abc", "false", "700", "local"},
		"a volume without permissions": {"abc", "true", "777", "local"},
	} {
		stubs := map[string]string{"mountpoint": tc.mounted, "stat": "echo " + tc.mode, "report": "true"}
		calls, err := runScriptFunctions(t, stubs, "state=local RUNPOD_POD_ID="+tc.pod+"; pod_state '"+volume+`'; report "$state"`)
		if err != nil || !strings.HasSuffix(calls, "report "+tc.want+"\n") {
			t.Errorf("%s: %v\n%s", name, err, calls)
		}
	}
}

func TestFirstBootMountsFirstAndInstallsFFmpegLast(t *testing.T) {
	stubs := map[string]string{
		"dpkg-query": "false", "dpkg": "true", "timeout": "true", "mountpoint": "false", "findmnt": "echo nfs",
		"apt-get": `case $* in *ffmpeg) echo "setup: $(tail -n 1 first), media: $(cat media)" >>"$CALLS" ;; esac`,
	}
	calls, err := runScriptFunctions(t, stubs, "cd '"+t.TempDir()+`'; echo '== done' >media; prepare first media; cat media >>"$CALLS"`)
	want := regexp.MustCompile(`(?s)install nfs-common\n.* mount -t nfs .* install git [^\n]*libgomp1\n.* install libgl1 ffmpeg\nsetup: == done, media: \n== done\n$`)
	if err != nil || !want.MatchString(calls) || strings.Count(calls, "apt-get -q update") != 1 {
		t.Errorf("%v\n%s", err, calls)
	}
}
