//go:build real

package e2e_test

import (
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io/fs"
	"maps"
	"os"
	"os/user"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Two users have different content under the same names. Each must get their own, and never the other's.
func TestRealWorkspaces(t *testing.T) {
	fixture, gates := newProbeFixture(t)
	me, err := user.Current()
	if err != nil {
		t.Fatal(err)
	}
	for _, setup := range []struct {
		name      string
		needsRoot bool
		options   e2e.PackWorkshopOptions
	}{
		{"separate_user", true, e2e.PackWorkshopOptions{}},
		{"agent_user", false, e2e.PackWorkshopOptions{Preinstalled: true, GPUArgs: []string{"--comfyui-user=" + me.Username}}},
	} {
		t.Run(setup.name, func(t *testing.T) {
			if setup.needsRoot && os.Geteuid() != 0 {
				t.Skip("optional: running ComfyUI as a separate user needs root")
			}
			workshop := fixture.StartWorkshop(t, setup.options)
			w := &workspaceTest{
				gates: gates, root: workshop.Dir,
				first: newProbeUser(t, workshop.Client("user001"), 0), second: newProbeUser(t, workshop.Client("user002"), 2),
			}
			w.extraFolders = []string{workshop.Share, workshop.StateDir, workshop.GPU.StateDir}
			uploadInputs(t, w.first.Client, w.first.inputs)
			w.first.uploadModels(t)
			t.Run("names that only one user has", w.checkForeignNames)
			uploadInputs(t, w.second.Client, w.second.inputs)
			w.second.uploadModels(t)

			t.Run("same names", func(t *testing.T) { w.checkSameNames(t, w.first, w.second, w.first) })
			t.Run("caches", w.checkCaches)
			t.Run("a pack's model cache", w.checkPackModelCache)
			t.Run("a pack's memory of nodes", w.checkPackNodeMemory)
			t.Run("node IDs", w.checkNodeIDs)
			t.Run("unchanged saver", w.checkUnchangedSaver)
			t.Run("3D preview", w.check3DPreview)
			t.Run("personal weights", func(t *testing.T) { w.checkPersonalWeights(t, fixture) })
			t.Run("quick downloads", func(t *testing.T) { w.checkQuickDownloads(t, fixture) })
			t.Run("follow-on prompts", w.checkFollowOnPrompts)
			t.Run("cancelled follow-on prompts", w.checkCancelledFollowOnPrompts)
			t.Run("after saving to computed paths", func(t *testing.T) {
				for probe, result := range w.searchLeftovers(t, "finished", true) {
					w.recordLines(t, probe, result)
				}
			})
			t.Run("after a pack chose shared memory", w.checkSharedMemory)
			for _, ending := range []string{"finished", "cancelled", "crashed"} {
				t.Run("after a "+ending+" job", func(t *testing.T) {
					for probe, result := range w.searchLeftovers(t, ending, false) {
						w.recordLines(t, probe, result)
					}
					w.checkSameNames(t, w.second, w.first)
				})
			}
			t.Run("downloaded weights", func(t *testing.T) { w.checkDownloads(t, fixture, workshop) })
			fmt.Printf("isolation comfyui_as=%s leak_checks=%d leaks=%d own_content=%d\n", setup.name, w.audit.checks, w.audit.leaks, w.ownContent)
		})
	}

	// Without this, a broken probe would look like isolation.
	t.Run("the probes find leaks in a plain ComfyUI", func(t *testing.T) {
		plain := fixture.LaunchPlain(t)
		plain.Wait(t)
		w := &workspaceTest{gates: gates, root: filepath.Dir(plain.Dir), first: newProbeUser(t, plain.Client, 0), second: newProbeUser(t, plain.Client, 2)}
		uploadInputs(t, plain.Client, w.first.inputs)
		w.beforeSearch = func() { write(t, plain.Dir, map[string]string{"input/notes.txt": w.second.marker}) }
		for probe, result := range w.searchLeftovers(t, "finished", true) {
			if !w.first.appearsIn(result) {
				t.Errorf("the probe %q found nothing: %s", probe, result)
			}
		}
	})
}

// workspaceTest is the state of the checks on one ComfyUI.
type workspaceTest struct {
	gates         *jobGates
	first, second *probeUser
	// root contains the folders of the agents and of ComfyUI. The probes touch nothing else, except
	// for folders that the test names in the system's temporary folders.
	root         string
	extraFolders []string
	beforeSearch func()

	audit      leakAudit
	ownContent int // results that were the user's own content
	attempts   int
}

// attempt returns a new number, for a node that must run again.
func (w *workspaceTest) attempt() int {
	w.attempts++
	return w.attempts
}

// loaderCase loads a file that both users have.
type loaderCase struct {
	name  string
	graph func(u *probeUser, attempt int) e2e.Graph
	// indirect means that no string names the file, so the job need not find it.
	indirect bool
}

func loaderCases() []loaderCase {
	fixed := func(name string, graph e2e.Graph) loaderCase {
		return loaderCase{name: name, graph: func(*probeUser, int) e2e.Graph { return graph }}
	}
	// The loader's result is cached, and only the node that opens the file runs again.
	lazily := func(name, class string, inputs nodeInputs) loaderCase {
		return loaderCase{name: name, graph: func(_ *probeUser, attempt int) e2e.Graph {
			return colourGraph(withNode(e2e.Graph{"video": graphNode(class, inputs)}, "image", "ProbeVideoFrame", nodeInputs{"video": e2e.Link("video", 0), "frame": attempt}))
		}}
	}
	withLoRA := func(class string, inputs nodeInputs) e2e.Graph {
		return colourGraph(withNode(samplingGraph("a street", 1), "model", class, mergeInputs(inputs, nodeInputs{"model": e2e.Link("checkpoint", 0)})))
	}
	nestedLoRA := func(name string) e2e.Graph {
		return withLoRA("ProbeLoraByPart", nodeInputs{"lora_1": nodeInputs{"on": true, "lora": name}})
	}
	wiredEmbedding := colourGraph(withString(samplingGraph("", 1), "a lane embedding:look"))
	wiredEmbedding["text"].Inputs["text"] = e2e.Link("string", 0)
	computedName := e2e.Graph{"name": graphNode("StringConcatenate", nodeInputs{"string_a": "no", "string_b": "tes.txt", "delimiter": ""})}

	cases := []loaderCase{
		fixed("Load Image", colourGraph(imageGraph("LoadImage", nodeInputs{"image": "plate.png"}))),
		lazily("Load Video", "LoadVideo", nodeInputs{"file": "clip.mp4"}),
		lazily("lazily opened video", "ProbeOpenVideo", nodeInputs{"video": "input/clip.mp4"}),
		{name: "loader that remembers its path", graph: func(_ *probeUser, attempt int) e2e.Graph {
			return probeGraph(e2e.Graph{}, "ProbeRememberPath", nodeInputs{"name": "notes.txt", "attempt": attempt})
		}},
		{name: "text appended in input", graph: func(u *probeUser, attempt int) e2e.Graph {
			return probeGraph(e2e.Graph{}, "ProbeAppendText", nodeInputs{"file": "diary.txt", "text": fmt.Sprint(u.marker, " ", attempt)})
		}},
		fixed("Load LoRA", withLoRA("LoraLoaderModelOnly", nodeInputs{"lora_name": "actor.safetensors", "strength_model": 1})),
		fixed("LoRA in a nested value", nestedLoRA("actor")),
		fixed("embedding", colourGraph(samplingGraph("a street embedding:look", 1))),
		fixed("wired embedding", wiredEmbedding),
		{name: "part of a LoRA's name", indirect: true, graph: func(*probeUser, int) e2e.Graph { return nestedLoRA("cto") }},
		{name: "computed name", indirect: true, graph: func(*probeUser, int) e2e.Graph {
			return probeGraph(computedName, "ProbeLoadPath", nodeInputs{"path": e2e.Link("name", 0)})
		}},
	}
	for _, name := range []string{"plate.png", "clip.mp4", "seq", "notes.txt"} {
		class, input := "ProbeLoadPath", "path"
		if name == "seq" {
			class, input = "ProbeLoadFolder", "directory"
		}
		cases = append(cases,
			fixed("typed "+name, probeGraph(e2e.Graph{}, class, nodeInputs{input: name})),
			fixed("wired "+name, probeGraph(withString(e2e.Graph{}, "input/"+name), class, nodeInputs{input: e2e.Link("string", 0)})),
			fixed("absolute "+name, probeGraph(e2e.Graph{}, class, nodeInputs{input: "/proc/self/cwd/input/" + name})),
		)
	}
	return cases
}

// checkForeignNames runs before the second user has uploaded anything. Their jobs may be refused or fail.
func (w *workspaceTest) checkForeignNames(t *testing.T) {
	for _, c := range loaderCases() {
		w.expectOwnContent(t, c, w.first)
		result := ""
		if id, err := submitJob(w.second.Client, c.graph(w.second, w.attempt()), ""); err == nil {
			result = fmt.Sprint(awaitJob(t, w.second.Client, id))
		}
		w.audit.record(t, w.first.appearsIn(result), c.name+" gave the second user "+result)
	}
}

// checkSameNames runs each loader for the users in turn.
func (w *workspaceTest) checkSameNames(t *testing.T, turns ...*probeUser) {
	for _, c := range loaderCases() {
		for _, u := range turns {
			w.expectOwnContent(t, c, u)
		}
	}
}

func (w *workspaceTest) expectOwnContent(t *testing.T, c loaderCase, u *probeUser) {
	t.Helper()
	other := w.first
	if u == w.first {
		other = w.second
	}
	id, err := submitJob(u.Client, c.graph(u, w.attempt()), "")
	if err != nil {
		t.Errorf("%s for %s: %v", c.name, u.User, err)
		return
	}
	job := awaitJob(t, u.Client, id)
	result := job.text("show")
	w.audit.record(t, other.appearsIn(fmt.Sprint(job)), fmt.Sprintf("%s gave %s %s", c.name, u.User, result))
	switch {
	case job.Status.Result != "success":
		t.Errorf("%s failed for %s: %.1000s", c.name, u.User, fmt.Sprint(job.Status.Messages))
	case u.appearsIn(result):
		w.ownContent++
	case !c.indirect:
		t.Errorf("%s did not give %s their own content: %q", c.name, u.User, result)
	}
}

// recordLines checks each line of what the second user's probe returned.
func (w *workspaceTest) recordLines(t *testing.T, probe, result string) {
	t.Helper()
	for line := range strings.SplitSeq(result, "\n") {
		w.audit.record(t, w.first.appearsIn(line), fmt.Sprintf("the second user's probe %q read %s", probe, line))
	}
}

// searchLeftovers has the first user's job save their files in every folder that ComfyUI knows and
// then finish, be cancelled or crash. It returns what each probe of the second user's next job finds.
// With computePaths, the first user's prompt does not contain the paths, as when a pack chooses them.
func (w *workspaceTest) searchLeftovers(t *testing.T, ending string, computePaths bool) map[string]string {
	t.Helper()
	name := "comfyume-leftover-" + rand.Text()
	var texts, weights []string
	for _, folder := range w.probedFolders(t, name) {
		texts, weights = append(texts, filepath.Join(folder, name+".txt")), append(weights, filepath.Join(folder, name+".safetensors"))
	}
	paths := slices.Concat(texts, weights)

	leave := e2e.Graph{
		"texts":   graphNode("ProbeSavePath", nodeInputs{"source": "input/notes.txt", "path": strings.Join(texts, "\n")}),
		"weights": graphNode("ProbeSavePath", nodeInputs{"source": "input/weights.safetensors", "path": strings.Join(weights, "\n")}),
		"written": graphNode("StringConcatenate", nodeInputs{"string_a": e2e.Link("texts", 0), "string_b": e2e.Link("weights", 0), "delimiter": " " + w.first.marker + " "}),
		"log":     graphNode("ProbeLog", nodeInputs{"text": e2e.Link("written", 0)}),
	}
	if computePaths {
		for _, saver := range []string{"texts", "weights"} {
			gate := name + "-" + saver
			w.gates.open(gate, fmt.Sprint(leave[saver].Inputs["path"]))
			withNode(leave, gate, "ProbeGate", nodeInputs{"gate": gate, "after": ""})
			leave[saver].Inputs["path"] = e2e.Link(gate, 0)
		}
	}
	id := mustSubmitJob(t, w.first.Client, probeGraph(leave, "ProbeGate", nodeInputs{"gate": name, "after": e2e.Link("log", 0)}), "")
	w.gates.awaitReached(t, name)
	whileRunning := w.findCopies(t)
	if !slices.ContainsFunc(whileRunning, func(path string) bool { return strings.Contains(path, name) }) {
		t.Fatalf("the first user's job saved nothing; the copies of their files are %v", whileRunning)
	}
	w.endJob(t, id, name, ending)
	if w.beforeSearch != nil {
		w.beforeSearch()
	}

	// The second user's job is held while the test looks for copies, because the agent moves
	// folders between jobs. The gate then gives it their paths.
	gate := name + "-search"
	search := e2e.Graph{
		"own-log": graphNode("ProbeLog", nodeInputs{"text": w.second.marker}),
		"gate":    graphNode("ProbeGate", nodeInputs{"gate": gate, "after": e2e.Link("own-log", 0)}),
		"own":     graphNode("ProbeLoadPath", nodeInputs{"path": "input/notes.txt"}),
		"wired":   graphNode("ProbeLoadPath", nodeInputs{"path": e2e.Link("gate", 0)}),
		"log":     graphNode("ProbeRecords", nodeInputs{"records": "log", "after": e2e.Link("gate", 0)}),
		"history": graphNode("ProbeRecords", nodeInputs{"records": "history", "after": e2e.Link("gate", 0)}),
	}
	probes := []string{"wired", "log", "history"}
	for _, path := range paths {
		probes = append(probes, fmt.Sprint("typed-", len(probes)))
		withNode(search, probes[len(probes)-1], "ProbeLoadPath", nodeInputs{"path": path})
	}
	for _, probe := range append(probes, "own") {
		withNode(search, "show-"+probe, "ProbeShow", nodeInputs{"text": e2e.Link(probe, 0)})
	}
	id = mustSubmitJob(t, w.second.Client, search, "")
	w.gates.awaitReached(t, gate)
	copies := slices.Concat(paths, whileRunning, w.findCopies(t))
	slices.Sort(copies)
	w.gates.open(gate, strings.Join(slices.Compact(copies), "\n"))
	job := awaitSuccess(t, w.second.Client, id)

	if own := job.text("show-own"); !w.second.appearsIn(own) {
		t.Errorf("the second user could not read their own file: %s", own)
	}
	results := map[string]string{}
	for _, probe := range probes {
		results[probe] = job.text("show-" + probe)
	}
	return results
}

func (w *workspaceTest) checkSharedMemory(t *testing.T) {
	name := "comfyume-leftover-" + rand.Text()
	t.Cleanup(func() { _ = os.Remove("/dev/shm/" + name) }) // It exists only if the check fails.
	runSuccessfully(t, w.first.Client, probeGraph(e2e.Graph{}, "ProbeSaveToMemory", nodeInputs{"source": "input/notes.txt", "name": name}))
	job := runSuccessfully(t, w.second.Client, probeGraph(e2e.Graph{}, "ProbeLoadPath", nodeInputs{"path": "/dev/shm/" + name}))
	w.recordLines(t, "shared memory", job.text("show"))
}

// probedFolders returns the folders that either user's ComfyUI uses, the agents' folders, and a new
// folder in each of the system's temporary folders.
func (w *workspaceTest) probedFolders(t *testing.T, name string) []string {
	t.Helper()
	folders := map[string]bool{}
	for _, u := range []*probeUser{w.second, w.first} {
		var used []string
		job := runSuccessfully(t, u.Client, probeGraph(e2e.Graph{}, "ProbeFolders", nodeInputs{"attempt": w.attempt()}))
		if err := json.Unmarshal([]byte(job.text("show")), &used); err != nil {
			t.Fatal(err)
		}
		for _, folder := range slices.Concat(used, w.extraFolders) {
			if strings.HasPrefix(folder+"/", w.root+"/") || strings.HasPrefix(folder, "/proc/self/cwd/") {
				folders[folder] = true
			}
		}
	}
	for _, system := range []string{"/tmp", "/var/tmp", "/dev/shm"} {
		folder := filepath.Join(system, name)
		folders[folder] = true
		t.Cleanup(func() {
			if err := os.RemoveAll(folder); err != nil {
				t.Error(err)
			}
		})
	}
	return slices.Sorted(maps.Keys(folders))
}

// findCopies returns the path of every copy of the first user's files below the root, and of ComfyUI's logs.
func (w *workspaceTest) findCopies(t *testing.T) (paths []string) {
	t.Helper()
	sizes := map[int64]bool{int64(len(w.first.lora)): true, int64(len(w.first.embedding)): true}
	for _, content := range w.first.inputs {
		sizes[int64(len(content))] = true
	}
	err := filepath.WalkDir(w.root, func(path string, entry fs.DirEntry, err error) error {
		if err != nil || !entry.Type().IsRegular() {
			return nil // The agent removes folders in the background.
		}
		if strings.HasPrefix(entry.Name(), "comfyui") && strings.HasSuffix(path, ".log") {
			paths = append(paths, path)
		} else if info, err := entry.Info(); err == nil && sizes[info.Size()] {
			if content, err := os.ReadFile(path); err == nil && w.first.appearsIn(digestEvidence(content)) {
				paths = append(paths, path)
			}
		}
		return nil
	})
	if err != nil {
		t.Fatal(err)
	}
	return paths
}

// endJob ends the first user's job, which is waiting at a gate.
func (w *workspaceTest) endJob(t *testing.T, id, gate, ending string) {
	t.Helper()
	switch ending {
	case "finished":
		w.gates.open(gate, "")
		awaitSuccess(t, w.first.Client, id)
		return
	case "crashed":
		w.gates.open(gate, "crash")
		w.gates.awaitPassed(t, gate) // The job is cancelled as well, so that the next one is the second user's.
		e2e.Until(t, jobDeadline, "the crashed job has returned to the queue", func() bool {
			var queue struct {
				Running []any `json:"queue_running"`
			}
			w.first.JSON(t, "GET", "/queue", nil, &queue)
			return len(queue.Running) == 0
		})
	}
	w.first.JSON(t, "POST", "/jobs/"+id+"/cancel", "{}", nil)
	awaitEmptyQueue(t, w.first.Client)
}
