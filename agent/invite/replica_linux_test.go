package invite

import (
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/rental/naming"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

const echoAgent = "#!/bin/sh\nprintf '%s\\n' \"key=$COMFYUME_TS_AUTHKEY $*\"\n"

// runReplica runs the start command as if without root, so that it only writes to a temporary folder.
// The workshop's usual and spare addresses serve the given agents.
func runReplica(t *testing.T, usual, spare, idleHook string, env ...string) (string, error) {
	t.Helper()
	serve := func(agent string) string {
		server := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
			if _, err := w.Write([]byte(agent)); err != nil {
				t.Error(err)
			}
		}))
		t.Cleanup(server.Close)
		return server.URL
	}
	sum, dir := weightstest.Sum([]byte(echoAgent)), t.TempDir()
	s := script{offer: offer{serve(usual), map[string]string{"x86_64": sum, "aarch64": sum}}, OtherDoor: serve(spare)}
	command, err := s.replicaCommand("/data", map[string]string{"protect-key": "false", "idle-hook": idleHook})
	if err != nil {
		t.Fatal(err)
	}
	for _, argument := range command {
		if len(argument) > 253 || strings.Contains(argument, "$(") || strings.Contains(argument, "$$") {
			t.Fatalf("Verda would refuse or rewrite %q", argument)
		}
	}
	t.Logf("%d arguments", len(command))
	for name, body := range map[string]string{"id": "echo 1000", "sleep": "env"} {
		if err := os.WriteFile(filepath.Join(dir, name), []byte("#!/bin/sh\n"+body), 0o700); err != nil {
			t.Fatal(err)
		}
	}
	cmd := exec.CommandContext(t.Context(), command[0], command[1:]...)
	cmd.Env = []string{"PATH=" + dir + ":" + os.Getenv("PATH"), "TMPDIR=" + dir, ReplicaKeyVariable + "=tskey-test"}
	cmd.Env = append(cmd.Env, env...)
	out, err := cmd.CombinedOutput()
	return string(out), err
}

func TestReplicaFallsBackToTheSpareAddress(t *testing.T) {
	out, err := runReplica(t, "a parking page", echoAgent, "")
	want := regexp.MustCompile(`^key=tskey-test run --state-dir=\S+ --hostname=comfyume-replica-[0-9a-f]{8} --probe-listen=:8000 --protect-key=true --roles=gpu --share=/data\n$`)
	if err != nil || !want.MatchString(out) {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestReplicaGetsLongSettingsAndAFreshName(t *testing.T) {
	const characters = "abcdefXYZ0189 $()'\"`\\#%*;"
	random, names := rand.New(rand.NewPCG(1, 2)), map[string]bool{}
	hostname := regexp.MustCompile(`--hostname=comfyume-replica-abc1234-[0-9a-f]{8} `)
	for length := 0; length <= 4000; length += 500 {
		hook := []byte("echo $(PATH) $$")
		for range length {
			hook = append(hook, characters[random.IntN(len(characters))])
		}
		out, err := runReplica(t, echoAgent, "", string(hook), naming.ReplicaVariable+"=comfyume-replica-abc1234")
		name := hostname.FindString(out)
		if err != nil || name == "" || names[name] || !strings.Contains(out, " --idle-hook="+string(hook)+" --") {
			t.Fatalf("%v\n%s", err, out)
		}
		names[name] = true
	}
}

var cachedPackages = regexp.MustCompile(`(?ms)^cached_packages\(\) \{$.*?^\}$`).FindString(replicaScript)

func TestReplicasThatSaveTogetherLeaveOneWholeArchive(t *testing.T) {
	// Each replica's package repeats its own number, and none saves before all have installed.
	const script = `
		dpkg-query() { echo bash; }
		dpkg() { uniq -c "$4" | awk '{ print $1 }'; }
		packages() {
			yes $i | head -n 500000 >"$(dirname "$APT_CONFIG")/a.deb"
			touch ready$i
			until ls ready{1..6} &>/dev/null; do sleep 0.01; done
		}
		umask 022; cache=$PWD/software TMPDIR=$PWD; export TMPDIR
		for i in {1..6}; do cached_packages ffmpeg && cached_packages ffmpeg & done
		wait
		ls software | wc -l
	`
	cmd := exec.CommandContext(t.Context(), "bash", "-c", cachedPackages+script)
	cmd.Dir = t.TempDir()
	if out, err := cmd.Output(); err != nil || string(out) != strings.Repeat("500000\n", 6)+"1\n" {
		t.Errorf("got %q, %v", out, err)
	}
}

func TestReplicaGivesUpWithoutPassingOnItsKey(t *testing.T) {
	out, err := runReplica(t, echoAgent+"# altered", "", "")
	if err == nil || strings.Count(out, "Could not download") != 10 || strings.Contains(out, "tskey-test") {
		t.Errorf("%v\n%s", err, out)
	}
}

func TestReplicaReusesOnlyItsOwnPackages(t *testing.T) {
	const stubs = `
		dpkg-query() { echo bash; }
		dpkg() { cat "$4"; }
		packages() { echo apt; echo cached >"$(dirname "$APT_CONFIG")/a.deb"; }
		umask 022; cache=$PWD/software TMPDIR=$PWD; export TMPDIR
	`
	for change, want := range map[string]string{
		"true":                            "cached",
		"chmod 666 software/*":            "apt",
		"chmod 777 software":              "apt",
		"mv software x; ln -s x software": "apt",
		"truncate -s 514 software/*":      "apt",
		"dpkg-query() { echo newer; }":    "apt",
	} {
		cmd := exec.CommandContext(t.Context(), "bash", "-c", cachedPackages+stubs+"cached_packages ffmpeg; "+change+"; cached_packages ffmpeg")
		cmd.Dir = t.TempDir()
		if out, err := cmd.Output(); err != nil || string(out) != "apt\n"+want+"\n" {
			t.Errorf("after %s: got %q, %v; want %s", change, out, err, want)
		}
	}
}
