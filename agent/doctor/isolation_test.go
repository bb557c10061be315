package doctor

import (
	"runtime"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func lines(found []status.Finding) string {
	var all []string
	for _, f := range found {
		all = append(all, strings.Join([]string{string(f.Level), f.Check, f.Node, f.What, f.Cure}, "|"))
	}
	return strings.Join(all, "\n")
}

func TestEachKindOfIsolationIsExplained(t *testing.T) {
	for _, c := range []struct {
		name   string
		worker status.Worker
		level  status.Level // "" for no finding
		says   []string
	}{
		{"Landlock", status.Worker{State: "idle", Isolation: status.IsolationLandlock}, status.OK, []string{"GPU a/0: jobs run in private workspaces protected by Landlock"}},
		{"turned off", status.Worker{State: "idle", Isolation: status.IsolationTurnedOff}, status.Warn, []string{"turned off", "absolute paths", "remove --comfyui-landlock=false"}},
		{"old kernel", status.Worker{State: "idle", Isolation: status.IsolationNoLandlock}, status.Warn, []string{"kernel", "absolute paths", "Linux 5.19"}},
		{"Mac", status.Worker{State: "idle", Isolation: status.IsolationNotLinux}, status.Warn, []string{"macOS", "absolute paths"}},
		{"failed", status.Worker{State: "cordoned", Isolation: status.IsolationFailed}, status.Fail, []string{"self-check failed", "worker log a/0", "worker restart a/0"}},
		{"attached", status.Worker{State: "idle", Isolation: status.IsolationAttached}, status.Warn, []string{"can't isolate node packs", "--comfyui-dir"}},
		{"released agent", status.Worker{State: "idle", Ours: true}, status.Warn, []string{"doesn't report", "Upgrade"}},
		{"released agent with sketch", status.Worker{State: "idle", Device: "sketch CPU"}, "", nil},
		{"sketch", status.Worker{State: "idle", Isolation: status.IsolationSimulator}, "", nil},
		{"starting", status.Worker{State: "booting", Isolation: status.IsolationPending}, "", nil},
		{"being set up", status.Worker{State: reports.WorkerSetUp}, "", nil},
		{"silent", status.Worker{State: reports.WorkerSilent, Isolation: status.IsolationLandlock}, "", nil},
	} {
		c.worker.ID, c.worker.Node = "a/0", "a"
		found := isolationFindings("GPU", []status.Worker{c.worker})
		if c.level == "" && len(found) > 0 || c.level != "" && (len(found) != 1 || found[0].Level != c.level) {
			t.Errorf("%s: want level %q, got %s", c.name, c.level, lines(found))
		}
		for _, words := range c.says {
			if !strings.Contains(lines(found), words) {
				t.Errorf("%s: %q is missing from %s", c.name, words, lines(found))
			}
		}
	}
}

func TestIsolationIsReportedOncePerMachine(t *testing.T) {
	worker := func(node, number string) status.Worker {
		return status.Worker{ID: cluster.WorkerID(node + "/" + number), Node: node, State: "idle", Isolation: status.IsolationLandlock}
	}
	w := ward{View: status.View{
		Workers:     []status.Worker{worker("a", "0"), worker("a", "1"), worker("b", "0"), worker("drained", "0")},
		Nodes:       []status.Node{{Name: "drained", Drained: "admin"}},
		PaidWorkers: []status.Worker{worker("paid", "0")},
	}}
	w.isolation()
	const want = "ok|isolation|a|GPU a/0, a/1: jobs run in private workspaces protected by Landlock|\nok|isolation|b|GPU b/0: jobs run in private workspaces protected by Landlock|\n" +
		"ok|isolation|paid|worker paid/0: jobs run in private workspaces protected by Landlock|"
	if got := lines(w.found); got != want {
		t.Errorf("got:\n%s\nwant:\n%s", got, want)
	}
}

func TestIsolationWithoutAnAgentFollowsTheSettings(t *testing.T) {
	planned := func(flags map[string]string) string {
		t.Helper()
		flags["roles"], flags["network"], flags["loopback-dir"] = "gpu", "loopback", t.TempDir()
		cfg, err := Settings(t.TempDir(), flags, nil)
		if err != nil {
			t.Fatal(err)
		}
		return lines(plannedIsolation(&cfg, "here"))
	}
	if got := planned(map[string]string{"comfyui-url": "sketch"}); got != "" {
		t.Errorf("sketch: %s", got)
	}
	if got := planned(map[string]string{"comfyui-url": "http://127.0.0.1:1"}); !strings.Contains(got, "attached ComfyUI") {
		t.Errorf("attached: %s", got)
	}
	if got := planned(map[string]string{"comfyui-dir": t.TempDir()}); !strings.Contains(got, "private workspaces") || strings.Contains(got, "turned off") {
		t.Errorf("by default: %s", got)
	}
	if got := planned(map[string]string{"comfyui-dir": t.TempDir(), "comfyui-landlock": "false"}); runtime.GOOS == "linux" && !strings.Contains(got, "turned off") {
		t.Errorf("with Landlock turned off: %s", got)
	}
}
