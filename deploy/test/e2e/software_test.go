//go:build e2e || real

package e2e_test

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/http/httptest"
	"os"
	"os/exec"
	"os/user"
	"path/filepath"
	"regexp"
	"slices"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/deploy/test/standin"
)

// standIn is what testdata/main.py becomes. A release with a file called broken starts, and refuses every job
// that contains the file's text.
func standIn(port, dir string) {
	text, err := os.ReadFile("broken")
	panic(standin.Serve("127.0.0.1:"+port, dir, standin.Options{Args: os.Args[3:], Broken: err == nil, BrokenBy: text}))
}

func write(t *testing.T, dir string, files map[string]string) string {
	t.Helper()
	for name, text := range files {
		path := filepath.Join(dir, name)
		if err := errors.Join(os.MkdirAll(filepath.Dir(path), 0o755), os.WriteFile(path, []byte(text), 0o644)); err != nil {
			t.Fatal(err)
		}
	}
	return dir
}

func shell(t *testing.T, dir, line string) string {
	t.Helper()
	cmd := exec.Command("sh", "-ec", line)
	cmd.Dir = dir
	out, err := cmd.CombinedOutput()
	if err != nil {
		t.Fatalf("%s: %v\n%s", line, err, out)
	}
	return strings.TrimSpace(string(out))
}

// release commits some files under a tag, and returns the commit.
func release(t *testing.T, dir, tag string, files map[string]string) string {
	return shell(t, write(t, dir, files), "git init -q; git add -A; git -c user.name=a -c user.email=a@example.net commit -qm a --allow-empty; git tag "+tag+"; git rev-parse HEAD")
}

func planOf(t *testing.T, a *e2e.Agent) (p status.Plan) {
	t.Helper()
	if err := json.Unmarshal([]byte(site(t, a, "/api/plan")), &p); err != nil {
		t.Fatal(err)
	}
	return p
}

// chain is a saved workflow: a picture, through some nodes, into a file. Each is "Class", more fields.
func chain(nodes ...string) string {
	all, links := []string{`{"id":0,"type":"EmptyImage","widgets_values":[32,32,1,99]}`}, []string{}
	for i, n := range append(nodes, `"SaveImage","widgets_values":["a"]`) {
		input := map[bool]string{false: "image", true: "images"}[i == len(nodes)]
		all = append(all, fmt.Sprintf(`{"id":%d,"inputs":[{"name":%q,"link":%[1]d}],"type":%[3]s}`, i+1, input, n))
		links = append(links, fmt.Sprintf(`[%d,%d,0,%[1]d,0,"IMAGE"]`, i+1, i))
	}
	return `{"nodes":[` + strings.Join(all, ",") + `],"links":[` + strings.Join(links, ",") + `]}`
}

func upscaling(link string) string {
	return strings.NewReplacer(`"nodes":[`, `"nodes":[{"id":9,"type":"UpscaleModelLoader","widgets_values":["tint.safetensors"],
		"properties":{"models":[{"name":"tint.safetensors","directory":"upscale_models","url":"`+link+`"}]}},`,
		`"link":1}`, `"link":1},{"name":"upscale_model","link":9}`, `"links":[`, `"links":[[9,9,0,1,1,"UPSCALE_MODEL"],`).Replace(chain(`"ImageUpscaleWithModel"`))
}

func shopWith(t *testing.T, templates map[string]string, args ...string) modelShop {
	s := modelShop{hall: e2e.Hall(t)}
	s.Agent = e2e.Start(t, e2e.Options{Roles: "queue,gateway", Hall: s.hall, Name: "mello", Args: append(args, "--templates", write(t, t.TempDir(), templates))})
	return s
}

// realComfyUI is the folder of one, "" if the small one stands in.
func realComfyUI() string { return os.Getenv("COMFYUME_TEST_COMFYUI") }

// releases is a repository with ComfyUI 1.0.0.
func releases(t *testing.T) string {
	dir := t.TempDir()
	if realComfyUI() != "" {
		shell(t, dir, `git clone -q "$COMFYUME_TEST_COMFYUI" . && git tag v1.0.0`)
		return dir
	}
	me, _ := os.Executable()
	release(t, dir, "v1.0.0", map[string]string{"main.py": shell(t, ".", "cat testdata/main.py"), "comfy/cli_args.py": standin.Parser, "binary": me, "requirements.txt": "tqdm"})
	return dir
}

// starter is a machine that starts ComfyUI itself: with real git, uv and Python where it installs it. A real one
// in its own folder runs as users of its own.
func (s modelShop) starter(t *testing.T, name string, args ...string) *e2e.Agent {
	return s.starterWithEnv(t, name, nil, args...)
}

func (s modelShop) starterWithEnv(t *testing.T, name string, env []string, args ...string) *e2e.Agent {
	dir := t.TempDir()
	_, port, _ := net.SplitHostPort(e2e.FreeAddr(t))
	for range 40 {
		e2e.FreeAddr(t) // for those beside it
	}
	python := "python3"
	if realComfyUI() != "" {
		python = filepath.Join(realComfyUI(), ".venv", "bin", "python")
	}
	if me, err := user.Current(); slices.Contains(args, "--comfyui-dir") {
		shell(t, dir, "chmod 755 . ..")
	} else if err == nil {
		args = append(args, "--comfyui-user="+me.Username, "--comfyui-python="+python)
	}
	if realComfyUI() == "" {
		env = append(localIndex(t), env...)
	}
	me, _ := os.Executable() // The stand-in is this binary. Landlock hides temporary folders unless PATH names them.
	path := []string{"PATH=" + os.Getenv("PATH") + ":" + filepath.Dir(me)}
	a := e2e.Start(t, e2e.Options{Roles: "gpu", Hall: s.hall, Name: name, StateDir: dir + "/state", Env: append(path, env...), Args: append(args, "--comfyui-args=--cpu", "--comfyui-port", port)})
	t.Cleanup(func() { a.Stop(t) })
	return a
}

// fails types a command that must, with some words.
func (s modelShop) fails(t *testing.T, words string, args ...string) string {
	t.Helper()
	out, err := cli(t, s.Agent, args...)
	if err == nil || !strings.Contains(out, words) {
		t.Fatalf("%s: %v, and not %q in:\n%s", args, err, words, out)
	}
	return out
}

func TestComfyUIIsInstalledUpdatedAndRolledBack(t *testing.T) {
	t.Parallel()
	s, source, share := shopWith(t, map[string]string{"invert.json": chain(`"ImageInvert"`)}), releases(t), t.TempDir()+"/share"
	args := []string{"--comfyui-version=1.0.0", "--comfyui-source=file://" + source, "--share", share}
	gpu := s.starter(t, "verda", args...)
	s.says(t, "failed while mounting the shared volume", "comfyui", "ls")
	write(t, share, map[string]string{".comfyume-share": ""})
	s.says(t, "1.0.0    ready", "comfyui", "ls")
	s.says(t, "Test job", "status", "--json")

	s.fails(t, "couldn't find remote ref", "comfyui", "update", "9.9.9")
	s.says(t, "Nothing was changed", "comfyui", "rollback")
	release(t, source, "v1.0.1", nil)
	// This release passes the self-check, and only fails with the template's colour.
	shell(t, source, `printf '\ndef refuse(self, color, generate=EmptyImage.generate, **k):\n  assert color != 99, "this release is broken"\n  return generate(self, color=color, **k)\nEmptyImage.generate = refuse\n' >>nodes.py`)
	release(t, source, "v1.0.2", map[string]string{"broken": `"color":99`})
	if out := s.fails(t, "this release is broken", "comfyui", "update", "1.0.2"); !strings.Contains(out, "did not pass the rehearsal") {
		t.Fatalf("the update failed before its rehearsal:\n%s", out)
	}
	runs := func(version string) {
		t.Helper()
		s.says(t, version+"    ready", "comfyui", "ls")
		entry, _ := run(t, s.Client("user001"), e2e.Inverted(0x102030, 8, version), "tab")
		s.Client("user001").Fetch(t, entry, "9")
		if all := regexp.MustCompile(`\d +\[comfyume\] starting \S*comfyui-([\d.]+)`).FindAllStringSubmatch(does(t, s.Agent, "worker", "log", "verda/0", "--lines=2000"), -1); len(all) == 0 || all[len(all)-1][1] != version {
			t.Fatalf("%s should run: %v", version, all)
		}
	}
	runs("1.0.0")
	does(t, s.Agent, "comfyui", "update", "v1.0.1")
	runs("1.0.1")
	does(t, s.Agent, "node", "drain", "verda") // A paused machine finishes switching too.
	does(t, s.Agent, "comfyui", "rollback")
	s.says(t, "1.0.0    ready", "comfyui", "ls")
	does(t, s.Agent, "node", "drain", "verda", "--undo")
	runs("1.0.0")

	// The next machine has nothing but the share.
	e2e.Until(t, 10*time.Minute, "it is there", func() bool { all, _ := filepath.Glob(share + "/software/comfyui-1.0.0-*.zst"); return all != nil })
	gpu.Stop(t)
	shell(t, ".", "rm -rf "+source+"/.git "+gpu.StateDir+"-comfyui")
	gpu.Launch(t)
	e2e.Until(t, 10*time.Minute, "it has unpacked", func() bool { return regexp.MustCompile(`(?s)phase=unpack.*phase=ready`).MatchString(gpu.Output()) })
	runs("1.0.0")
	fmt.Printf("update real=%t missing=refused broken=refused good=switched rolled_back=1 from_share=1\n", realComfyUI() != "")
}

func TestRehearsalNamesTheBrokenTemplate(t *testing.T) {
	t.Parallel()
	templates := map[string]string{
		"invert.json": chain(`"ImageInvert"`), "broken.json": chain(`"SketchFail","widgets_values":["raise"]`),
		"scale.json": chain(`"ImageScale","widgets_values":["bilinear",64,64,"disabled"]`),
	}
	if realComfyUI() != "" {
		templates["broken.json"] = chain(`"ImageCrop","widgets_values":[1,1,0,0]`, `"ImageBlur","widgets_values":[31,1]`) // too small for its blur
		templates["upscale.json"] = upscaling(newOrigin(t, weightstest.Upscaler(1)).link)
		templates["film.json"] = strings.Replace(chain(), `"SaveImage","widgets_values":["a"]`, `"SaveWEBM","widgets_values":["film"]`, 1)
	}
	s := shopWith(t, templates)
	s.fails(t, "rehearsal because no GPUs are accepting jobs", "rehearse")
	for _, name := range []string{"verda-1", "verda-2"} {
		if realComfyUI() == "" {
			s.gpu(t, name, "--comfyui-url=sketch", "--gpu-price=900 EUR")
		} else {
			s.starter(t, name, "--comfyui-dir", realComfyUI(), "--models-dir", t.TempDir(), "--gpu-price=900 EUR")
		}
		s.says(t, name+"/0  idle", "worker", "ls")
	}
	does(t, s.Agent, "model", "prefetch")
	for i := range 20 {
		s.Client("user001").JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(i, 8, "class")}, nil)
	}
	s.says(t, `"done":20`, "status", "--json")
	began := time.Now()
	t.Log(s.fails(t, "Not ready for class", "rehearse"))
	r := planOf(t, s.Agent).Rehearsal
	for _, l := range r.Lines {
		var job struct{ Job status.Job }
		_ = json.Unmarshal([]byte(site(t, s.Agent, "/api/job?id="+l.Job.String())), &job)
		if broken := l.Template == "broken"; job.Job.Worker != string(l.Worker) || broken && l.Result != "failed" || !broken && (l.Result != "passed" || l.Files != 1 || l.Unplayed > 0) {
			t.Errorf("%+v ran on %s", l, job.Job.Worker)
		}
		if l.Template == "invert" && l.Words != "1 file received, but the result is one flat colour" {
			t.Errorf("an empty image is reported as %q", l.Words)
		}
	}
	if len(r.Lines) != 2*len(templates) || !strings.Contains(r.Words, "Failed: broken. Warning: ") || len(r.Sizes) != 4 {
		t.Fatalf("%+v", r)
	}
	fmt.Printf("rehearsal real=%t machines=2 templates=%d seconds=%.0f %q\n", realComfyUI() != "", len(templates), time.Since(began).Seconds(), r.Words)

	// It outlives its leader, and leaves no job behind when it is stopped.
	does(t, s.Agent, "queue", "pause")
	for _, end := range []string{"stop", "restart"} {
		waits := command(t, "rehearse", "invert", "--state-dir", s.StateDir)
		_ = waits.Start()
		s.says(t, `"counts":{"waiting":2`, "status", "--json")
		if _, _ = waits.Process.Kill(), waits.Wait(); end == "stop" {
			does(t, s.Agent, "rehearse", "--stop")
			s.says(t, `"counts":{"waiting":0`, "status", "--json")
		}
	}
	s.Kill()
	s.Launch(t)
	s.Ready(t, time.Minute)
	does(t, s.Agent, "queue", "resume")
	e2e.Until(t, time.Minute, "the rehearsal has passed", func() bool { return strings.HasPrefix(planOf(t, s.Agent).Rehearsal.Words, "2 of 2 runs passed.") })
	s.fails(t, "The last rehearsal of “Broken” failed.", "rehearse", "--last") // Rehearsing another template doesn't clear that.
}

// pack is one with a node that adds to each colour what an expression says.
func pack(class, first, adds string) map[string]string {
	return map[string]string{"__init__.py": fmt.Sprintf(`%s
class Node:
    RETURN_TYPES, FUNCTION = ("IMAGE",), "run"
    @classmethod
    def INPUT_TYPES(cls): return {"required": {"image": ("IMAGE",)}}
    def run(self, image): return (image + (%s + 0.01) / 255,)
NODE_CLASS_MAPPINGS = {%q: Node}
`, first, adds, class)}
}

// Three packs: a good one, one that needs an older library than that one, one that crashes at import. Their
// nodes are used where a real ComfyUI is.
func TestPacksAreAskedForApprovedAndRolledBack(t *testing.T) {
	t.Parallel()
	repos, commits := t.TempDir(), map[string]string{}
	old := pack("Old", "import subprocess, tqdm\nassert tqdm.__version__ == '4.66.1'", "2")
	old["requirements.txt"] = "tqdm==4.66.1\n--index-url https://evil.example\n"
	for name, files := range map[string]map[string]string{"good": pack("Good", "import tqdm\nassert tqdm.__version__ != '4.66.1'", "1"), "old": old, "crash": pack("Crash", "import os\nos._exit(9)", "0")} {
		commits[name] = release(t, repos+"/"+name, "v1", files)
	}
	registry := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, _ *http.Request) {
		fmt.Fprintf(w, `{"file://%s/good":[["Good"],{}],"file://%[1]s/old":[["Old"],{}],"file://%[1]s/crash":[["Crash"],{}]}`, repos)
	}))
	defer registry.Close()
	s := shopWith(t, map[string]string{"custom.json": chain(`"Good"`)}, "--pack-registry", registry.URL)
	if realComfyUI() != "" {
		s.starter(t, "verda", "--comfyui-dir", realComfyUI())
	} else {
		s.starter(t, "verda", "--comfyui-version=1.0.0", "--comfyui-source=file://"+releases(t))
	}
	ann, bob, used := s.Client("user001"), s.Client("user002"), 0
	with := func(class string) e2e.Graph {
		g := e2e.Inverted(0x101010, 8, class)
		g["2"] = e2e.Node{Class: class, Inputs: g["2"].Inputs}
		return g
	}
	ready := func(name, class string, rgb int) {
		t.Helper()
		if s.says(t, "installed; reload", "pack", "show", name); realComfyUI() == "" {
			return
		}
		if _, _, raw, err := ann.Do("GET", "/object_info/"+class, nil); err != nil || !bytes.Contains(raw, []byte(class)) {
			t.Fatalf("%s is reported as installed, but /object_info/%s is %s (%v)", name, class, raw, err)
		}
		entry, _ := run(t, ann, with(class), "tab")
		if used++; e2e.Uniform(ann.Fetch(t, entry, "9"), rgb, 8) != nil {
			t.Errorf("%s did not make %06x", name, rgb)
		}
	}
	for _, wish := range []string{`{"name":"good"}`, `{"classes":["Old"]}`, `{"name":"Crash"}`} {
		ann.JSON(t, "POST", "/workshop/packs", wish, nil)
	}
	if code, _, _, _ := bob.Do("POST", "/workshop/packs", `{"name":"file://`+repos+`/good"}`); code != 400 {
		t.Errorf("a participant may name any address: %d", code)
	}
	if _, _, list, _ := bob.Do("GET", "/workshop/packs", nil); !bytes.Contains(list, []byte(`"packs":[]`)) {
		t.Errorf("he reads her wishes: %s", list)
	}
	s.says(t, " to 4.66.1 (used by ComfyUI)", "pack", "show", "old")
	if shown := strings.Join(strings.Fields(does(t, s.Agent, "pack", "show", "old")), " "); !strings.Contains(shown, "environment common") {
		t.Errorf("its requirements resolve with the others, but it is kept apart: %s", shown)
	}
	s.says(t, "starts other programs", "pack", "show", "old")
	t.Log(does(t, s.Agent, "pack", "show", "old"))
	others := meanwhile(t, bob)

	next := release(t, repos+"/good", "v2", pack("Good", "", "5")) // after it was read
	s.fails(t, "commit doesn't match", "pack", "approve", "good", next)
	s.says(t, "in the common environment", "pack", "approve", "good", commits["good"])
	s.says(t, "in the old environment", "pack", "approve", "old", commits["old"], "--into=old")
	ready("good", "Good", 0x111111)
	ready("old", "Old", 0x121212)
	s.says(t, "in the common environment", "pack", "approve", "crash", commits["crash"])
	s.says(t, "disabled because", "pack", "show", "crash")
	ready("good", "Good", 0x111111)

	does(t, s.Agent, "pack", "add", "good")
	does(t, s.Agent, "pack", "approve", "good", next)
	ready("good", "Good", 0x151515)
	bad := release(t, repos+"/good", "v3", pack("Good", "import nothing_of_the_kind", "0"))
	does(t, s.Agent, "pack", "rollback", "common")
	does(t, s.Agent, "pack", "add", "good")
	does(t, s.Agent, "pack", "approve", "good", bad)
	s.says(t, "No module named", "pack", "show", "good")
	does(t, s.Agent, "pack", "add", "good", "--commit=v1")
	ready("good", "Good", 0x111111)
	if realComfyUI() != "" { // Preparing it takes a browser, as in TestRealPackTemplate.
		s.says(t, "hasn't been prepared on the Templates page", "rehearse", "--json")
	}
	does(t, s.Agent, "pack", "rollback", "old")
	// The gateway waits ten times as long as it took to read the last node list, which is long on a busy machine.
	e2e.Until(t, 5*time.Minute, "its node is gone", func() bool {
		_, _, raw, _ := ann.Do("GET", "/object_info/Old", nil)
		return !bytes.Contains(raw, []byte("Old"))
	})
	n, longest := others()
	s.says(t, `"failed":0,"cancelled":0`, "status", "--json")
	if workers := does(t, s.Agent, "worker", "ls", "--json"); strings.Count(workers, `"node":"verda"`) != 1 || !strings.Contains(workers, `"starts":1,`) {
		t.Errorf("the plain ComfyUI was restarted, or environments count as GPUs: %s", workers)
	}
	fmt.Printf("packs real=%t asked=3 approved=3 used=%d taken_out=2 rolled_back=2 jobs_of_others=%d failed=0 their_longest_ms=%d\n", realComfyUI() != "", used, n, longest.Milliseconds())
}

// meanwhile has somebody run one job after the other, until stop tells how many, and the longest from queue to end.
func meanwhile(t *testing.T, c *e2e.Client) (stop func() (int, time.Duration)) {
	ctx, cancel := context.WithCancel(t.Context())
	var running sync.WaitGroup
	n, longest := 0, time.Duration(0)
	running.Go(func() {
		for ; ctx.Err() == nil; n++ {
			began, id := time.Now(), fmt.Sprint("meanwhile-", n)
			_, _, _, _ = c.Do("POST", "/prompt", map[string]any{"prompt": e2e.Inverted(n, 8, "b"), "prompt_id": id})
			for raw := []byte{}; !bytes.Contains(raw, []byte(id)); _, _, raw, _ = c.Do("GET", "/history/"+id, nil) {
				if <-time.After(100 * time.Millisecond); time.Since(began) > time.Minute {
					t.Error("somebody else's job does not end")
					return
				}
			}
			longest = max(longest, time.Since(began))
			<-time.After(400 * time.Millisecond)
		}
	})
	t.Cleanup(running.Wait)
	return func() (int, time.Duration) { cancel(); running.Wait(); return n, longest }
}
