package gateway_test

import (
	"encoding/json"
	"fmt"
	"path"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/models"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/inventory"
)

// samplerComfyUI describes a ComfyUI whose core Sampler offers more than euler. Each node is "pack.Class".
func samplerComfyUI(samplers []string, packNodes ...string) *inventory.Capabilities {
	options, _ := json.Marshal(append([]string{"euler", "ddim", "lcm", "heun"}, samplers...)) // Strings always encode.
	info := fmt.Sprintf(`{"Sampler": {"input": {"required": {"sampler_name": [%s]}}, "output": [], "output_node": true, "python_module": "nodes"}`, options)
	for _, node := range packNodes {
		pack, class, _ := strings.Cut(node, ".")
		info += fmt.Sprintf(`, %q: {"input": {}, "output": [], "output_node": true, "python_module": "custom_nodes.%s"}`, class, pack)
	}
	c := abilities()
	c.ObjectInfo = json.RawMessage(info + "}")
	return c
}

// comfyUI registers a worker or an environment of the machine that its ID names.
func (w *world) comfyUI(id cluster.WorkerID, c *inventory.Capabilities) {
	w.t.Helper()
	raw, err := c.Encode()
	if err != nil {
		w.t.Fatal(err)
	}
	w.do(&models.PutWorker{Worker: models.Worker{ID: id, Node: cluster.NodeID(path.Dir(string(id))), Caps: w.put(raw), CapsSize: int64(len(raw))}})
	w.gw.LoadDefinitions(w.t.Context())
}

// approve replaces the environments. Each is "name pack pack". Every pack gets the signs that are listed for it.
func (w *world) approve(signs map[string][]string, environments ...string) {
	w.t.Helper()
	s := operations.Software{Revision: w.machine.Operations().Software.Revision}
	for n, line := range environments {
		words := strings.Fields(line)
		e := operations.Environment{Name: words[0], Number: n}
		for _, name := range words[1:] {
			pin := operations.Pin{Name: name, Link: "https://example.net/" + name, Commit: strings.Repeat("a", 40)}
			e.Packs, s.Packs = append(e.Packs, pin), append(s.Packs, operations.Pack{Pin: pin, State: operations.Approved, Signs: signs[name]})
		}
		s.Environments = append(s.Environments, e)
	}
	w.do(&state.SetLevel{Level: state.Level}, &operations.SetSoftware{Software: s})
}

func samplerPrompt(id, sampler string, classes ...string) string {
	nodes := fmt.Sprintf(`"s": {"class_type": "Sampler", "inputs": {"sampler_name": %q}}`, sampler)
	for _, class := range classes {
		nodes += fmt.Sprintf(`, %q: {"class_type": %[1]q, "inputs": {}}`, class)
	}
	return fmt.Sprintf(`{"prompt_id": %q, "client_id": "tab", "prompt": {%s}}`, id, nodes)
}

func TestJobGoesToAComfyUIThatOffersItsOptions(t *testing.T) {
	w := open(t, options{visited: true, noGPU: true, machine: rented})
	w.approve(nil, "common Samplers", "tweaks Schedules")
	w.comfyUI("mello/0", samplerComfyUI(nil))
	w.comfyUI("other/0", samplerComfyUI([]string{"newer"}, "own.Installed"))
	w.comfyUI("rented/0", samplerComfyUI([]string{"local"}))
	w.comfyUI(models.EnvironmentID("rented", 0), samplerComfyUI([]string{"local", "res_2s"}, "Samplers.Noise"))
	w.comfyUI(models.EnvironmentID("rented", 1), samplerComfyUI([]string{"local", "beta57"}))
	if offered := w.get(ann, "/object_info/Sampler").body; !strings.Contains(offered, "res_2s") || !strings.Contains(offered, "beta57") || strings.Contains(offered, "newer") {
		t.Errorf("pages should offer what most machines have, and what packs add: %s", offered)
	}

	// These are the classes that each ComfyUI claims. Earlier releases claim no environment.
	claims := map[string][]string{
		"plain": {"Sampler"}, "own installation": {"Sampler", "Installed"}, "common, earlier release": {"Sampler", "Noise"},
		"tweaks": {"Sampler", operations.Environment{Name: "tweaks"}.Class()},
	}
	everyone := []string{"common, earlier release", "own installation", "plain", "tweaks"}
	for sampler, want := range map[string][]string{
		"euler": everyone, "res_2s": {"common, earlier release"}, "beta57": {"tweaks"}, "newer": {"own installation"},
		"local": everyone, // No class tells that machine from the others, and its environments must not get the job instead.
	} {
		w.post(ann, "/prompt", samplerPrompt(sampler, sampler)).want(t, 200)
		job := w.job(ann, sampler)
		var got []string
		for _, name := range everyone {
			claim := jobs.Claim{Classes: map[string]bool{}}
			for _, class := range claims[name] {
				claim.Classes[class] = true
			}
			if claim.Can(&job) {
				got = append(got, name)
			}
		}
		if !slices.Equal(got, want) {
			t.Errorf("%s: the job requires %q, so it may run in %q; want %q", sampler, job.Classes, got, want)
		}
	}
}

func TestWorkflowThatNeedsTwoEnvironmentsIsRefusedWithTheirNames(t *testing.T) {
	w := open(t, options{visited: true, noGPU: true})
	w.approve(nil, "common Video Samplers", "faces Impact")
	w.comfyUI("gpu/0", samplerComfyUI(nil))
	w.comfyUI(models.EnvironmentID("gpu", 0), samplerComfyUI([]string{"res_2s"}, "Video.LoadClip"))
	w.comfyUI(models.EnvironmentID("gpu", 1), samplerComfyUI(nil, "Impact.Detailer"))
	for prompt, want := range map[string]string{
		samplerPrompt("a", "euler", "LoadClip", "Detailer"): "only one: common (for Video) and faces (for Impact).",
		samplerPrompt("b", "res_2s", "Detailer"):            "only one: common (for the sampler_name res_2s, from Video or Samplers) and faces (for Impact).",
	} {
		if got := w.post(ann, "/prompt", prompt).want(t, 400).problem(t).Error.Message; !strings.Contains(got, want) {
			t.Errorf("got %q, want %q in it", got, want)
		}
	}
	w.approve(nil, "common Video Samplers Impact", "faces")
	w.post(ann, "/prompt", samplerPrompt("c", "euler", "LoadClip", "Detailer")).want(t, 200) // It waits for the rebuild.
}

func TestModelLibraryListsALinkedModelOnce(t *testing.T) {
	c := abilities()
	c.ExperimentModels["checkpoints"] = json.RawMessage(`[{"name": "a.safetensors", "pathIndex": 0}, {"name": "b.safetensors", "pathIndex": 2}, {"name": "a.safetensors", "pathIndex": 2}]`)
	var listed []struct{ Name string }
	open(t, options{visited: true, caps: c}).get(ann, "/experiment/models/checkpoints").json(t, &listed)
	if got := fmt.Sprint(listed); got != "[{a.safetensors} {b.safetensors}]" {
		t.Errorf("got %s", got)
	}
}
