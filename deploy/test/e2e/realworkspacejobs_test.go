//go:build real

package e2e_test

import (
	"bytes"
	"crypto/rand"
	"encoding/json"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// checkCaches runs after both users have sampled the checkpoint many times, and before any crash.
func (w *workspaceTest) checkCaches(t *testing.T) {
	counts := func(u *probeUser, graph e2e.Graph) (counts map[string]int) {
		job := runSuccessfully(t, u.Client, probeGraph(graph, "ProbeCounts", nodeInputs{"image": e2e.Link("image", 0), "attempt": w.attempt()}))
		if err := json.Unmarshal([]byte(job.text("show")), &counts); err != nil {
			t.Fatal(err)
		}
		return counts
	}
	first := counts(w.first, samplingGraph("a harbour", 77))
	second := counts(w.second, samplingGraph("a harbour", 77))
	counts(w.second, imageGraph("LoadImage", nodeInputs{"image": "plate.png"}))
	again := counts(w.first, samplingGraph("a harbour", 77))
	if again["tiny.safetensors"] != 1 {
		t.Errorf("the shared checkpoint was loaded %d times", again["tiny.safetensors"])
	}
	if second["samples"] != first["samples"]+1 {
		t.Errorf("the second user's job should sample once: the count went from %d to %d", first["samples"], second["samples"])
	}
	if again["samples"] != second["samples"] {
		t.Error("the first user's sampler ran again after the second user's turn")
	}
}

// filesNamed returns a user's results whose names begin with a prefix.
func (u *probeUser) filesNamed(t *testing.T, prefix string) []deliveredFile {
	t.Helper()
	return slices.DeleteFunc(deliveredFiles(t, u.Client), func(f deliveredFile) bool { return !strings.HasPrefix(f.Filename, prefix) })
}

func (w *workspaceTest) checkUnchangedSaver(t *testing.T) {
	graph := func(text string) e2e.Graph {
		g := withSaver(imageGraph("LoadImage", nodeInputs{"image": "plate.png"}), "SaveImage", "reported", nil)
		return withNode(g, "unreported", "ProbeSaveUnreported", nodeInputs{"filename_prefix": "unreported", "text": text})
	}
	for _, u := range []*probeUser{w.first, w.first, w.second, w.first} {
		job := runSuccessfully(t, u.Client, graph("the same text"))
		reported, unreported := u.filesNamed(t, "reported"), u.filesNamed(t, "unreported")
		if len(reported) != 1 || len(unreported) != 1 {
			t.Fatalf("%s should have one file from each saver, but has %v and %v", u.User, reported, unreported)
		}
		if !strings.Contains(fmt.Sprint(job.Outputs["save"]), reported[0].Filename) {
			t.Errorf("the job's outputs do not show %s: %v", reported[0].Filename, job.Outputs)
		}
		if text := viewFile(t, u.Client, unreported[0].Image); string(text) != "the same text" {
			t.Errorf("the unreported file contains %q", text)
		}
	}
	runSuccessfully(t, w.first.Client, graph("another text"))
	if files := w.first.filesNamed(t, "unreported"); len(files) != 2 {
		t.Errorf("a changed saver should add a take, but there are %v", files)
	}
}

func batchesGraph(name, text string, batches int, seconds float64) e2e.Graph {
	return e2e.Graph{"save": graphNode("ProbeBatches", nodeInputs{"name": name, "text": text, "batch": 0, "batches": batches, "seconds": seconds})}
}

func (w *workspaceTest) checkFollowOnPrompts(t *testing.T) {
	const batches, millisEach = 3, 500
	name := "batches" + rand.Text()
	for batch := range batches {
		w.gates.open(fmt.Sprint(name, "-", batch), "")
	}
	socket, clientID := openSocket(t, w.first.Client)
	id := mustSubmitJob(t, w.first.Client, batchesGraph(name, "frame", batches, millisEach/1000.0), clientID)
	var relayed []string
	for _, message := range socket.UntilEnd(t, id, jobDeadline) {
		if message.Type == "probe_batch" {
			relayed = append(relayed, message.Field("batch"))
		}
		if prompt := message.Field("prompt_id"); prompt != "" && prompt != id {
			t.Errorf("a %s message has the ID of a follow-on prompt", message.Type)
		}
	}
	if !slices.Equal(relayed, []string{"0", "1", "2"}) {
		t.Errorf("the events of batches %v arrived before the job's end", relayed)
	}
	if shown := awaitSuccess(t, w.first.Client, id).text("save"); !strings.Contains(shown, "batch 2") {
		t.Errorf("the job's history shows %q", shown)
	}
	files := w.first.filesNamed(t, name)
	if len(files) != 1 || files[0].job != id {
		t.Fatalf("job %s delivered %v", id, files)
	}
	if text := viewFile(t, w.first.Client, files[0].Image); string(text) != "frame 0;frame 1;frame 2;" {
		t.Errorf("the encoder wrote %q", text)
	}
	if files[0].gpuMillis < batches*millisEach {
		t.Errorf("the job was charged %d ms, although its prompts took at least %d ms", files[0].gpuMillis, batches*millisEach)
	}
}

// checkCancelledFollowOnPrompts cancels a job in its second prompt, when the third is already queued.
// If the encoder survived, the next user's job would make it write into that user's output.
func (w *workspaceTest) checkCancelledFollowOnPrompts(t *testing.T) {
	cancelled, next := "cancelled"+rand.Text(), "next"+rand.Text()
	w.gates.open(cancelled+"-0", "")
	w.gates.open(cancelled+"-2", "")
	id := mustSubmitJob(t, w.first.Client, batchesGraph(cancelled, w.first.marker, 3, 0), "")
	w.gates.awaitReached(t, cancelled+"-1")
	w.endJob(t, id, "", "cancelled")

	w.gates.open(next+"-0", "")
	runSuccessfully(t, w.second.Client, batchesGraph(next, w.second.marker, 1, 0))
	if w.gates.wasReached(cancelled + "-2") {
		t.Error("a follow-on prompt ran after its job was cancelled")
	}
	w.audit.record(t, len(w.second.filesNamed(t, cancelled)) > 0, "the cancelled job's encoder wrote into the second user's output")
	files := w.second.filesNamed(t, next)
	if len(files) != 1 {
		t.Fatalf("the second user's job delivered %v", files)
	}
	if text := viewFile(t, w.second.Client, files[0].Image); string(text) != w.second.marker+" 0;" {
		t.Errorf("the second user's encoder wrote %q", text)
	}
}

// checkDownloads replaces the workshop's GPU machine, so it runs last.
func (w *workspaceTest) checkDownloads(t *testing.T, fixture *e2e.PackFixture, workshop *e2e.PackWorkshop) {
	weights, before := map[string][]byte{}, map[string]int{}
	for i, name := range []string{"pack.pth", "models.pth", "cache.pth"} {
		weights[name], before[name] = weightstest.Noise(byte(10+i), 3<<20), fixture.Downloads(name)
		if err := os.WriteFile(fixture.DownloadPath(name), weights[name], 0o600); err != nil {
			t.Fatal(err)
		}
	}
	use := func(u *probeUser, who string) {
		for name, content := range weights {
			job := runSuccessfully(t, u.Client, probeGraph(e2e.Graph{}, "DownloadWeights", nodeInputs{"weights": name, "attempt": w.attempt()}))
			if got := job.text("show"); got != "defaults "+weightstest.Sum(content) {
				t.Errorf("%s got the wrong settings or weights for %s: %s", who, name, got)
			}
			if n := fixture.Downloads(name) - before[name]; n != 1 {
				t.Errorf("after the job of %s, %s has been downloaded %d times", who, name, n)
			}
		}
	}
	use(w.first, "the first user")
	use(w.second, "the second user")
	if t.Failed() {
		return
	}
	for name, content := range weights {
		e2e.Until(t, jobDeadline, name+" is on the shared volume", func() bool { return folderHasFile(workshop.Share, name, content) })
	}
	workshop.GPU.Stop(t)
	workshop.StartGPU(t, "gpu-2")
	use(w.second, "a second machine")

	// A new machine must not inherit the first user's files from the shared volume either.
	copies := strings.Join(w.findCopies(t), "\n")
	w.gates.open("second-machine", copies)
	search := e2e.Graph{"gate": graphNode("ProbeGate", nodeInputs{"gate": "second-machine", "after": ""})}
	job := runSuccessfully(t, w.second.Client, probeGraph(search, "ProbeLoadPath", nodeInputs{"path": e2e.Link("gate", 0)}))
	w.recordLines(t, "second machine", job.text("show"))
}

func folderHasFile(dir, name string, content []byte) (found bool) {
	err := filepath.WalkDir(dir, func(path string, entry fs.DirEntry, err error) error {
		if err == nil && entry.Name() == name {
			stored, err := os.ReadFile(path)
			found = found || err == nil && bytes.Equal(stored, content)
		}
		return nil
	})
	return found && err == nil
}
