package workspace_test

import (
	"errors"
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gpu/internal/workspace"
)

const (
	packLoader  = `{"1": {"class_type": "ModelByPath", "inputs": {"name": %q}}}`
	coreLoader  = `{"1": {"class_type": "Lora", "inputs": {"lora_name": %q}}, "2": {"class_type": "LoadPath", "inputs": {"video": "clip.mp4"}}}`
	wiredLoader = `{"0": {"class_type": "Text", "inputs": {"value": %q}}, "1": {"class_type": "ModelByPath", "inputs": {"name": ["0", 0]}}}`
)

// forgetfulProcess plays a ComfyUI with a pack that caches models by name until the next restart.
type forgetfulProcess struct {
	*machine
	cache    map[string]string
	restarts int
}

func (p *forgetfulProcess) model(user cluster.User) string {
	return p.path("rooms/models/loras/" + savedFolder(user) + "/actor.safetensors")
}

func (p *forgetfulProcess) upload(user cluster.User, content string) {
	write(p.t, p.model(user), content)
}

// load runs a job as a worker does, and returns the model that the pack used.
func (p *forgetfulProcess) load(user cluster.User, graph, name string) string {
	p.t.Helper()
	j := p.prepare(user, fmt.Sprintf(graph, name), nil)
	err := j.Begin(p.t.Context())
	if errors.Is(err, workspace.ErrNeedsRestart) {
		p.cache, p.restarts = nil, p.restarts+1
		must(p.t, p.restart())
		j = p.prepare(user, fmt.Sprintf(graph, name), nil)
		err = j.Begin(p.t.Context())
	}
	must(p.t, err)
	defer func() { must(p.t, j.End(p.t.Context())) }()
	content := read(p.job("models/loras/actor.safetensors"))
	if graph == coreLoader || !strings.HasPrefix(name, "actor") {
		return content
	}
	if p.cache["actor"] == "" {
		p.cache = map[string]string{"actor": content}
	}
	return p.cache["actor"]
}

func TestAPackThatCachesModelsByNameGivesEachUserTheirOwn(t *testing.T) {
	for _, c := range []struct{ graph, name string }{{packLoader, "actor.safetensors"}, {packLoader, "actor"}, {wiredLoader, "actor.safetensors"}} {
		p := &forgetfulProcess{machine: started(t)}
		p.upload("alice", "Alice's")
		p.upload("bob", "Bob's")
		for i, step := range []struct {
			user     cluster.User
			want     string
			restarts int
		}{{"alice", "Alice's", 0}, {"alice", "Alice's", 0}, {"bob", "Bob's", 1}, {"alice", "Alice's", 2}, {"carol", "", 3}} {
			if got := p.load(step.user, c.graph, c.name); got != step.want || p.restarts != step.restarts {
				t.Errorf("%s, step %d: %s got %q after %d restarts", c.name, i, step.user, got, p.restarts)
			}
		}
	}
}

const comfyUID = 54321

// withIdenticalModels runs ComfyUI as an OS user, and gives alice and bob the same model.
func withIdenticalModels(t *testing.T, uid int) *forgetfulProcess {
	t.Helper()
	if os.Geteuid() != 0 {
		t.Skip("only root can run ComfyUI as another user")
	}
	p := &forgetfulProcess{machine: newMachine(t, "")}
	p.launch.UID = uid
	must(t, p.restart())
	p.upload("alice", "popular")
	p.upload("bob", "popular")
	return p
}

func TestOnlyModelsWithDifferentBytesCostARestart(t *testing.T) {
	p := withIdenticalModels(t, comfyUID)
	p.upload("carol", "Carol's") // of the same size
	for i, step := range []struct {
		user     cluster.User
		want     string
		restarts int
	}{{"alice", "popular", 0}, {"bob", "popular", 0}, {"alice", "popular", 0}, {"carol", "Carol's", 1}, {"bob", "popular", 2}, {"dave", "", 3}} {
		if got := p.load(step.user, packLoader, "actor.safetensors"); got != step.want || p.restarts != step.restarts {
			t.Errorf("step %d: %s got %q after %d restarts", i, step.user, got, p.restarts)
		}
	}
	p.load("alice", packLoader, "actor.safetensors")
	must(t, os.Remove(p.model("bob")))
	p.upload("bob", "changed")
	must(t, os.Chtimes(p.model("bob"), time.Time{}, time.Now().Add(time.Second)))
	if got := p.load("bob", packLoader, "actor.safetensors"); got != "changed" {
		t.Errorf("after a new upload, bob got %q", got)
	}
}

func TestAModelIsHashedOnce(t *testing.T) {
	p := withIdenticalModels(t, comfyUID)
	p.load("alice", packLoader, "actor.safetensors")
	p.load("bob", packLoader, "actor.safetensors")
	// Only the agent's user can do this, and only reading the file again would reveal it.
	info, err := os.Stat(p.model("alice"))
	must(t, err)
	p.upload("alice", "unknown")
	must(t, os.Chtimes(p.model("alice"), time.Time{}, info.ModTime()))
	if p.load("alice", packLoader, "actor.safetensors"); p.restarts != 0 {
		t.Error("the model was read again")
	}
}

func TestAModelThatComfyUICouldChangeIsNeverTakenForAnother(t *testing.T) {
	for name, c := range map[string]struct {
		uid            int
		before, during func(*forgetfulProcess) error
	}{
		"ComfyUI runs as root": {uid: 0},
		"ComfyUI owns it":      {uid: comfyUID, before: func(p *forgetfulProcess) error { return os.Chown(p.model("alice"), comfyUID, -1) }},
		"anyone may write":     {uid: comfyUID, before: func(p *forgetfulProcess) error { return os.Chmod(p.model("alice"), 0o666) }},
		"the job replaces it": {uid: comfyUID, during: func(p *forgetfulProcess) error {
			write(p.t, p.job("tmp/merged"), "Alice's")
			return os.Rename(p.job("tmp/merged"), p.job("models/loras/actor.safetensors"))
		}},
	} {
		t.Run(name, func(t *testing.T) {
			p := withIdenticalModels(t, c.uid)
			if c.before != nil {
				must(t, c.before(p))
			}
			p.run("alice", fmt.Sprintf(packLoader, "actor.safetensors"), nil, func() {
				if c.during != nil {
					must(t, c.during(p))
				}
			})
			if p.load("bob", packLoader, "actor.safetensors"); p.restarts != 1 {
				t.Errorf("%d restarts", p.restarts)
			}
		})
	}
}

func TestAReplacedModelIsNotServedFromAPacksCache(t *testing.T) {
	p := &forgetfulProcess{machine: started(t)}
	for _, content := range []string{"first", "the second"} {
		p.upload("alice", content)
		if got := p.load("alice", packLoader, "actor.safetensors"); got != content {
			t.Errorf("got %q, want %q", got, content)
		}
	}
}

func TestCoreLoadersAndCommonWordsCostNoRestart(t *testing.T) {
	p := &forgetfulProcess{machine: started(t)}
	p.upload("alice", "Alice's")
	p.upload("bob", "Bob's")
	p.load("alice", packLoader, "actor.safetensors")
	if got := p.load("bob", coreLoader, "actor.safetensors"); got != "Bob's" {
		t.Errorf("the core loader got %q", got)
	}
	p.load("carol", packLoader, "an actor crosses the street")
	if p.restarts != 0 {
		t.Errorf("%d restarts", p.restarts)
	}
}

func TestStrictModeRestartsBetweenUsers(t *testing.T) {
	p := &forgetfulProcess{machine: newMachine(t, "", func(c *workspace.Config) { c.Strict = true })}
	must(t, p.restart())
	for i, user := range []cluster.User{"alice", "alice", "bob", "bob", "alice", "alice"} {
		if p.load(user, coreLoader, "film.safetensors"); p.restarts != i/2 || p.clearing {
			t.Errorf("job %d: %d restarts, caches cleared: %t", i, p.restarts, p.clearing)
		}
	}
	p.course = "-next"
	if p.load("alice", coreLoader, "film.safetensors"); p.restarts != 3 {
		t.Error("a new participant with the same username got the same process")
	}
}

func TestAFailedFrameLimitOnlyWarns(t *testing.T) {
	p := &forgetfulProcess{machine: newMachine(t, "")}
	must(t, p.restart())
	for _, failed := range []bool{true, false} {
		p.set(func() { p.report = map[string]any{"frames_unlimited": failed} })
		if p.load("alice", coreLoader, "film.safetensors"); p.FramesUnlimited() != failed || p.Strict() {
			t.Errorf("after a report of %t: unlimited %t, strict %t", failed, p.FramesUnlimited(), p.Strict())
		}
	}
}

func TestAFailedCachePatchLeadsToStrictMode(t *testing.T) {
	for want, fault := range map[string]func(*machine){
		"patch of caching.get_node_signature": func(m *machine) { m.bypassed = []string{"caching.get_node_signature"} },
		"cached data": func(m *machine) {
			cached := ""
			m.checkJob = func(in string) (string, bool) {
				if cached == "" {
					cached = in
				}
				out := cached
				if m.clearing {
					cached = ""
				}
				return out, true
			}
		},
	} {
		p := &forgetfulProcess{machine: newMachine(t, "")}
		p.set(func() { fault(p.machine) })
		must(t, p.restart())
		if !p.Strict() || !strings.Contains(p.CacheFault(), want) {
			t.Errorf("strict %t because of %q, want %q", p.Strict(), p.CacheFault(), want)
		}
		p.load("alice", coreLoader, "film.safetensors")
		if p.load("bob", coreLoader, "film.safetensors"); p.restarts != 1 || !p.clearing {
			t.Errorf("%s: %d restarts, caches cleared: %t", want, p.restarts, p.clearing)
		}
	}
	if m := started(t); m.Strict() {
		t.Errorf("a healthy ComfyUI is strict: %s", m.CacheFault())
	}
}
