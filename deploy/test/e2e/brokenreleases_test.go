//go:build e2e || real

package e2e_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

// releaseFault is a shell command that breaks a real ComfyUI, and the reason that its check should give.
type releaseFault struct{ edit, reason string }

var (
	brokenVideoImport = releaseFault{
		`echo 'import a_missing_codec' >>comfy_extras/nodes_video.py`,
		"could not import its own nodes in nodes_video.py: No module named 'a_missing_codec'",
	}
	bypassedExecute = releaseFault{
		`sed -i 's/await execute(/await execute_node(/' execution.py; printf '\nexecute_node = execute\n' >>execution.py`,
		"bypassed the agent's patch of execution.execute",
	}
	leakedName = releaseFault{
		`cat >>nodes.py <<'END'

class LoraGallery(ImageInvert):
    @classmethod
    def INPUT_TYPES(cls):
        titles = [os.path.basename(name).replace("-", " ").title() for name in folder_paths.get_filename_list("loras")]
        return {"required": {"title": (titles,)}}

NODE_CLASS_MAPPINGS["LoraGallery"] = LoraGallery
END`,
		"private model appears in another user's LoraGallery node",
	}
	missingEvent = releaseFault{
		`sed -i 's/send_sync("executed"/send_sync("node_output"/' execution.py`,
		"did not send the test job's executed event",
	}
)

// Edits that leave a real ComfyUI's results unchanged.
const (
	renameCacheFunction = `sed -i 's/get_immediate_node_signature/own_signature/' comfy_execution/caching.py`
	respellThreshold    = `grep -qF 'args.cache_ram[1]' main.py; sed -i 's/args.cache_ram\[1\]/args.cache_ram[-1]/' main.py`
	ignoreThreshold     = `sed -i 's/args.cache_ram\[1\]/1e6/' main.py`
)

// releaseSeries is a repository of releases that are cheap to install. Real ones use the libraries of
// COMFYUI_DIR instead of their own.
type releaseSeries struct {
	t   *testing.T
	dir string
}

func newReleaseSeries(t *testing.T) releaseSeries {
	r := releaseSeries{t, releases(t)}
	shell(t, r.dir, "git tag -d $(git tag)")
	release(t, r.dir, "v"+install.Tested, map[string]string{"requirements.txt": "tqdm"})
	return r
}

// add tags a copy of the tested version. A real one is changed by a shell command.
func (r releaseSeries) add(version, edit string) {
	shell(r.t, r.dir, "git reset -q --hard v"+install.Tested)
	if realComfyUI() != "" {
		shell(r.t, r.dir, edit)
	}
	release(r.t, r.dir, "v"+version, nil)
}

// addBroken returns the reason that the release's check should give. The stand-in has only one fault.
func (r releaseSeries) addBroken(version string, fault releaseFault) (reason string) {
	if realComfyUI() != "" {
		r.add(version, fault.edit)
		return fault.reason
	}
	release(r.t, r.dir, "v"+version, map[string]string{"broken": ""})
	return "this release is broken"
}

func (r releaseSeries) startMachine(s modelShop) *e2e.Agent {
	var env []string
	if realComfyUI() != "" {
		python := filepath.Join(realComfyUI(), ".venv", "bin", "python")
		libraries := shell(r.t, ".", fmt.Sprintf(`%q -c 'import site; print(site.getsitepackages()[0])'`, python))
		env = []string{"PYTHONPATH=" + libraries, "PATH=" + filepath.Dir(python) + ":" + os.Getenv("PATH")}
		// The libraries may have no bytecode, so the first start compiles them. HF_HOME makes the folder writable.
		bytecode := r.t.TempDir()
		env = append(env, "PYTHONPYCACHEPREFIX="+bytecode, "PYTHONDONTWRITEBYTECODE=", "HF_HOME="+bytecode)
	}
	return machineWithoutSettings(r.t, s, "verda", r.dir, r.t.TempDir(), env...)
}

// wantRejected checks that a fallback's output gives each of these releases its reason, and names no other.
func wantRejected(t *testing.T, lines []string, reasons map[string]string) {
	t.Helper()
	output := strings.Join(lines, "\n")
	t.Log(output)
	for version, reason := range reasons {
		_, after, _ := strings.Cut(output, "ComfyUI "+version+" failed its self-check:\n")
		if line, _, _ := strings.Cut(after, "\n"); !strings.Contains(line, reason) {
			t.Errorf("%s was rejected with %q, want %q", version, line, reason)
		}
	}
	if n := strings.Count(output, "failed its self-check:"); n != len(reasons) {
		t.Errorf("%d releases were rejected, want %d", n, len(reasons))
	}
}

func TestThreeBrokenReleasesLeadToTheTestedVersion(t *testing.T) {
	t.Parallel()
	needsNewest := strings.Replace(chain(), `{"nodes"`, `{"extra":{"minComfyUIVersion":"1.3.0"},"nodes"`, 1)
	s, source := shopWith(t, map[string]string{"new_model.json": needsNewest}), newReleaseSeries(t)
	source.add("1.0.0", "true") // It would pass, but only two earlier series are tried.
	reasons := map[string]string{}
	for i, fault := range []releaseFault{leakedName, bypassedExecute, brokenVideoImport} {
		version := fmt.Sprintf("1.%d.0", i+1)
		reasons[version] = source.addBroken(version, fault)
	}
	source.startMachine(s)
	pinned := awaitPin(t, s)
	wantRejected(t, pinned.Lines, reasons)
	if pinned.Version != install.Tested {
		t.Fatalf("pinned %+v", pinned)
	}
	s.says(t, "the newest release, 1.3.0, failed its self-check", "status", "--json")
	entry, _ := run(t, s.Client("user001"), e2e.Inverted(0x102030, 8, "fallback"), "tab")
	s.Client("user001").Fetch(t, entry, "9")
	if realComfyUI() != "" { // The stand-in has no release number to compare with.
		s.says(t, `The template "New Model" needs a newer version.`, "comfyui", "ls")
	}
	t.Log(does(t, s.Agent, "comfyui", "ls"))
	fmt.Printf("fallback real=%t rejected=%d pinned=%s\n", realComfyUI() != "", len(reasons), pinned.Version)
}

// runColour runs a participant's job, and reports whether its first node's result was cached.
func runColour(t *testing.T, s modelShop, user string, colour int) (cached bool) {
	t.Helper()
	participant := s.Client(user)
	events := participant.Socket(t, "tab")
	var accepted struct {
		PromptID string `json:"prompt_id"`
	}
	participant.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(colour, 8, "fallback"), "client_id": "tab"}, &accepted)
	if seen := e2e.Types(events.UntilEnd(t, accepted.PromptID, installLimit())); !strings.Contains(seen, "execution_success") {
		t.Fatalf("the participant's job ended with %s", seen)
	}
	var history json.RawMessage
	participant.JSON(t, "GET", "/history/"+accepted.PromptID, nil, &history)
	return regexp.MustCompile(`"nodes": ?\[[^]]*"1"`).Match(history)
}

// The earlier release's main.py is written differently, which must not affect its cache.
func TestABrokenNewestReleaseLeadsToTheOneBefore(t *testing.T) {
	t.Parallel()
	s, source := shopWith(t, map[string]string{"invert.json": chain(`"ImageInvert"`)}), newReleaseSeries(t)
	source.add("1.1.0", respellThreshold)
	reason := source.addBroken("1.2.0", missingEvent)
	gpu := source.startMachine(s)
	pinned := awaitPin(t, s)
	wantRejected(t, pinned.Lines, map[string]string{"1.2.0": reason})
	if pinned.Version != "1.1.0" {
		t.Fatalf("pinned %+v", pinned)
	}
	s.says(t, "1.1.0    ready", "comfyui", "ls")
	for i := range 6 {
		if cached := runColour(t, s, "user001", 1+i%2); cached != (i >= 2) {
			t.Errorf("alternating job %d was cached: %t", i+1, cached)
		}
	}

	s.fails(t, reason, "comfyui", "update", "1.2.0")
	if got := planOf(t, s.Agent).Release; got.Version != "1.1.0" || got.Fallback == "" {
		t.Errorf("after a failed update: %+v", got)
	}
	does(t, s.Agent, "comfyui", "rollback") // cancels the update
	gpu.Stop(t)
	does(t, s.Agent, "comfyui", "rollback")
	gpu.Launch(t)
	awaitVersion(t, s, install.Tested)
	fmt.Printf("fallback real=%t rejected=1 pinned=%s\n", realComfyUI() != "", pinned.Version)
}

func awaitVersion(t *testing.T, s modelShop, version string) {
	t.Helper()
	if got := awaitPin(t, s).Version; got != version {
		t.Fatalf("the workshop runs %s, want %s", got, version)
	}
}

func TestReleasesThatReloadModelsAreRejectedUnlessForced(t *testing.T) {
	t.Parallel()
	s, source := shopWith(t, nil), newReleaseSeries(t)
	const reloads = "models are reloaded whenever jobs alternate"
	reasons := map[string]string{"0.99.0": reloads}
	if realComfyUI() != "" {
		source.add("0.98.0", ignoreThreshold)
		source.add("0.99.0", renameCacheFunction)
		reasons = map[string]string{"0.99.0": "needs strict mode"}
	} else {
		release(t, source.dir, "v0.99.0", map[string]string{"comfy/cli_args.py": ""})
	}
	source.startMachine(s)
	wantRejected(t, awaitPin(t, s).Lines, reasons)
	s.says(t, "uses ComfyUI "+install.Tested+", the tested version, because", "comfyui", "ls")
	s.says(t, "comfyui update 0.99.0 --force", "comfyui", "ls")
	if realComfyUI() != "" {
		s.fails(t, reloads, "comfyui", "update", "0.98.0")
		does(t, s.Agent, "comfyui", "rollback") // cancels the update
	}

	does(t, s.Agent, "comfyui", "update", "0.99.0", "--force")
	awaitVersion(t, s, "0.99.0")
	starts := func() int {
		return strings.Count(does(t, s.Agent, "worker", "log", "verda/0", "--lines=2000"), "[comfyume] starting ")
	}
	runColour(t, s, "user001", 1)
	before := starts()
	runColour(t, s, "user002", 1)
	if strict := starts() > before; strict != (realComfyUI() != "") {
		t.Errorf("ComfyUI restarted between users: %t", strict)
	}
	does(t, s.Agent, "comfyui", "rollback", "--tested")
	awaitVersion(t, s, install.Tested)
}
