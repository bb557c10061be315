package handouts

import (
	"bytes"
	"context"
	"encoding/json"
	"fmt"
	"log/slog"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/jobview"
	"github.com/ahelme/comfyume/roles/gateway/userdata"
	"github.com/ahelme/comfyume/roles/gateway/web"
)

// own are the instructor's files, by what a workflow calls them.
func own(value string) (files.File, bool) {
	f := files.File{Ref: cluster.Ref(strings.Repeat("ab", 32)), Size: 3}
	place, ok := map[string]files.Place{
		"plate.png": {Area: files.Input, Name: "plate.png"}, "plate-abababab.png": {Area: files.Input, Name: "plate-abababab.png"},
		"clipspace/mask 1.png [input]": {Area: files.Input, Subfolder: "clipspace", Name: "mask 1.png"},
		"ComfyUI_00001_.mp4 [output]":  {Area: files.Output, Name: "ComfyUI_00001_.mp4"},
		"3d/a/chair.glb":               {Area: files.Input, Subfolder: "3d/a", Name: "chair.glb"},
		" .odd.name that is no ending": {Area: files.Input, Name: " .odd.name that is no ending"},
	}[value]
	f.Place = place
	return f, ok
}

// Each file that a workflow loads comes along, wherever the workflow names it, under a name
// that tells its bytes; all else stays as it was, to the last digit.
func TestPackTakesWhatAWorkflowLoads(t *testing.T) {
	const seed = `18446744073709551615`
	p, err := pack([]byte(`{"nodes":[
		{"type":"LoadImage","widgets_values":["plate.png","image"],"title":"plate.png"},
		{"type":"LoadImageMask","widgets_values":["clipspace/mask 1.png [input]","alpha"]},
		{"type":"VHS_LoadVideo","widgets_values":{"video":"ComfyUI_00001_.mp4 [output]","frames":8.0}},
		{"type":"KSampler","widgets_values":[`+seed+`,"fixed"]},
		{"type":"LoadAudio","widgets_values":["gone.mp3",null]},{"type":"SaveImage","widgets_values":["gone.png"]}],
		"definitions":{"subgraphs":[{"nodes":[{"type":"LoadImage","widgets_values":["plate-abababab.png"]},{"type":"Load3D","widgets_values":["3d/a/chair.glb"]},{"type":"X","widgets_values":[" .odd.name that is no ending"]}]}]}}`), own)
	if err != nil {
		t.Fatal(err)
	}
	want := `{"nodes":[
		{"type":"LoadImage","widgets_values":["plate-abababab.png","image"],"title":"plate.png"},
		{"type":"LoadImageMask","widgets_values":["mask 1-abababab.png [input]","alpha"]},
		{"type":"VHS_LoadVideo","widgets_values":{"video":"ComfyUI_00001_-abababab.mp4 [input]","frames":8.0}},
		{"type":"KSampler","widgets_values":[` + seed + `,"fixed"]},
		{"type":"LoadAudio","widgets_values":["gone.mp3",null]},{"type":"SaveImage","widgets_values":["gone.png"]}],
		"definitions":{"subgraphs":[{"nodes":[{"type":"LoadImage","widgets_values":["plate-abababab.png"]},{"type":"Load3D","widgets_values":["3d/chair-abababab.glb"]},{"type":"X","widgets_values":["odd.name that is no ending-abababab"]}]}]}}`
	if d := cmp.Diff(want, string(p.workflow)); d != "" {
		t.Error(d)
	}
	var names []string
	for _, in := range p.inputs {
		names = append(names, in.Name)
	}
	if d := cmp.Diff([]string{"plate-abababab.png", "mask 1-abababab.png", "ComfyUI_00001_-abababab.mp4", "3d/chair-abababab.glb", "odd.name that is no ending-abababab"}, names); d != "" {
		t.Error(d)
	}
	if d := cmp.Diff([]string{"gone.mp3"}, p.missing); d != "" {
		t.Error(d)
	}
	for _, bad := range []string{``, `[]`, `{"1":{"class_type":"LoadImage"}}`, `{"nodes":{}}`, `{"nodes":[]`} {
		if _, err := pack([]byte(bad), own); cluster.CodeOf(err) != cluster.Invalid {
			t.Errorf("%s is packed: %v", bad, err)
		}
	}
}

// Whatever a person's file is called, the handout that brings it is one that the table takes.
func FuzzPack(f *testing.F) {
	f.Add(`{"nodes":[{"type":"LoadImage","widgets_values":["a.png"]}]}`, "a.png", "")
	f.Add(`{"nodes":[{"widgets_values":{"a":["x"]}}]}`, "é.png .", "3d/x")
	f.Fuzz(func(t *testing.T, raw, name, sub string) {
		if clean, err := files.CleanPath(name); err != nil || clean != name || strings.Contains(name, "/") {
			return
		}
		file := files.File{Place: files.Place{Area: files.Input, Subfolder: sub, Name: name}, Ref: cluster.Ref(strings.Repeat("ab", 32))}
		p, err := pack([]byte(raw), func(string) (files.File, bool) { return file, true })
		if err != nil {
			return
		}
		if !json.Valid(p.workflow) {
			t.Fatalf("%s became %s", raw, p.workflow)
		}
		if _, err := classroom.New().Plan(&classroom.HandOut{Handout: classroom.Handout{Name: "x", Data: []byte("x"), Size: 1, Inputs: p.inputs}}, 1, "mia"); err != nil {
			t.Fatalf("%+v: %v", p.inputs, err)
		}
	})
}

const pngSignature = "\x89PNG\r\n\x1a\n"

func FuzzPicture(f *testing.F) {
	f.Add([]byte(pngSignature + "\x00\x00\x00\x0btEXtworkflow\x00{}sum."))
	f.Fuzz(func(_ *testing.T, raw []byte) { web.WorkflowInPNG(append([]byte(pngSignature), raw...)) })
}

func TestWorkflowOfAPicture(t *testing.T) {
	png := pngSignature + "\x00\x00\x00\x02IHDRxxsum." + "\x00\x00\x00\x08tEXtprompt\x00{sum." + "\x00\x00\x00\x0btEXtworkflow\x00{}sum." + "\x00\x0f\x00\x00IDAT cut off here"
	if got := string(web.WorkflowInPNG([]byte(png))); got != "{}" {
		t.Errorf("the workflow is %q", got)
	}
	for _, none := range []string{"", "{}", png[:60], strings.Replace(png, "workflow", "workfl0w", 1)} {
		if got := web.WorkflowInPNG([]byte(none)); got != nil {
			t.Errorf("%q has the workflow %q", none, got)
		}
	}
}

// log commits at once, unless nobody leads.
type log struct {
	mu      sync.Mutex
	machine *state.Machine
	down    atomic.Bool
}

func (l *log) Propose(_ context.Context, cmds ...[]byte) ([][]byte, uint64, error) {
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.down.Load() {
		return nil, 0, cluster.Errorf(cluster.NoLeader, "nobody leads")
	}
	index, _ := l.machine.Applied()
	return l.machine.Apply(index+1, time.Now().UnixMilli(), cmds), index + 1, nil
}

// While a lesson goes on each run of the instructor's is the next step, once: with two gateways
// that look, while nobody leads, and with the seeds that pages draw.
func TestRunsBecomeSteps(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		checkStoredWithoutKeys(t)
		m := state.New(slog.New(slog.DiscardHandler))
		l := &log{machine: m}
		propose := peer.Proposals{Log: l, Actor: "mia"}
		do := func(cmd cluster.Command) {
			t.Helper()
			time.Sleep(time.Second)
			if err := cluster.Commit(t.Context(), propose, cmd); err != nil {
				t.Fatal(err)
			}
			synctest.Wait()
		}
		do(&state.SetLevel{Level: state.Level})
		ctx, stop := context.WithCancel(t.Context())
		defer stop()
		begin := func() {
			d := &Desk{Own: "instructor", Tables: m, Propose: propose, Documents: userdata.New(userdata.Config{}), UserFile: func(_ cluster.User, v string) (files.File, bool) { return own(v) }, Runs: jobview.NewReader(nil), Watch: func() Changes { return m.Watch() }, Logger: slog.New(slog.DiscardHandler)}
			go func() {
				if err := d.Run(ctx); err != nil {
					t.Error(err)
				}
			}()
			synctest.Wait()
		}
		n := 0
		run := func(u cluster.User, text string, page bool) {
			t.Helper()
			n++
			req := &comfy.PromptRequest{Prompt: json.RawMessage(fmt.Sprintf(`{"1":{"class_type":"KSampler","inputs":{"seed":%d,"text":%q}}}`, n, text))}
			if page {
				req.ExtraData = json.RawMessage(fmt.Sprintf(`{"extra_pnginfo":{"workflow":{"nodes":[{"type":"LoadImage","widgets_values":["plate.png",%d,%q]}]}}}`, n, text))
			}
			if text == "continued" {
				req.ExtraData = bytes.Replace(req.ExtraData, []byte("extra_pnginfo"), []byte(comfy.CanvasKey), 1)
			}
			body, hash, err := comfy.PackRequest(req)
			if err != nil {
				t.Fatal(err)
			}
			do(&jobs.Submit{ID: jobs.ID{User: u, Prompt: fmt.Sprint("p", n)}, Body: body, BodyHash: hash, Priority: jobs.Normal})
		}
		steps := func() string {
			var out bytes.Buffer
			m.Classroom(func(tab *classroom.Table) {
				for _, h := range tab.Handouts() {
					raw, _ := comfy.Unpack(h.Data)
					fmt.Fprintf(&out, "%s %d: %s %d\n", h.Lesson, h.Step, raw[strings.LastIndex(string(raw), ",")+1:len(raw)-4], len(h.Inputs))
				}
			})
			return out.String()
		}
		begin()
		begin()
		run("instructor", "before", true)
		do(&classroom.SetLesson{Name: "Light"})
		run("instructor", "soft", true)
		run("instructor", "soft", true)
		run("ann", "not the instructor's", true)
		run("instructor", "a program's", false)
		run("instructor", "hard", true)
		want := "Light 1: \"soft\" 1\nLight 2: \"hard\" 1\n"
		if d := cmp.Diff(want, steps()); d != "" {
			t.Error(d)
		}
		// The gateways end; one comes back, and knows what is a step by now. Then nobody leads.
		stop()
		synctest.Wait()
		ctx, stop = context.WithCancel(t.Context())
		defer stop()
		run("instructor", "while no gateway looked", true)
		l.down.Store(true)
		begin()
		l.down.Store(false)
		time.Sleep(2 * tryAgain)
		synctest.Wait()
		run("instructor", "continued", true)
		do(&classroom.SetLesson{Undo: true})
		run("instructor", "after", true)
		if d := cmp.Diff(want+"Light 3: \"while no gateway looked\" 1\nLight 4: \"continued\" 1\n", steps()); d != "" {
			t.Error(d)
		}
	})
}

// checkStoredWithoutKeys shares the bubble of TestRunsBecomeSteps, because comfy.Pack's pooled encoders cannot leave it.
func checkStoredWithoutKeys(t *testing.T) {
	const key = "not-a-real-key"
	m := state.New(slog.New(slog.DiscardHandler))
	d := &Desk{
		Own: "instructor", Tables: m, Propose: peer.Proposals{Log: &log{machine: m}, Actor: "mia"}, Documents: userdata.New(userdata.Config{}),
		UserFile: func(_ cluster.User, v string) (files.File, bool) { return own(v) }, Runs: jobview.NewReader(nil), Logger: slog.New(slog.DiscardHandler),
	}
	body, hash, err := comfy.PackRequest(&comfy.PromptRequest{
		Prompt:    json.RawMessage(`{"1":{"class_type":"Paid","inputs":{"api_key":"` + key + `"}}}`),
		ExtraData: json.RawMessage(`{"extra_pnginfo":{"workflow":{"nodes":[{"type":"Paid","widgets_values":["rain","` + key + `"]}]}}}`),
	})
	if err != nil {
		t.Fatal(err)
	}
	for _, cmd := range []cluster.Command{
		&state.SetLevel{Level: state.Level}, &classroom.SetLesson{Name: "Light"},
		&jobs.Submit{ID: jobs.ID{User: d.Own, Prompt: "p"}, Body: body, BodyHash: hash, Priority: jobs.Normal},
	} {
		if err := cluster.Commit(t.Context(), d.Propose, cmd); err != nil {
			t.Fatal(err)
		}
	}
	d.steps(t.Context(), map[jobs.ID]bool{})
	given, err := d.give(t.Context(), ask{Actor: "mia", Workflow: comfy.Pack([]byte(`{"nodes":[{"widgets_values":{"text":"rain","api_key":"` + key + `"}}]}`))})
	if err != nil || !given.KeysRemoved {
		t.Errorf("the sender is told %+v, %v", given, err)
	}
	var stored []classroom.Handout
	m.Classroom(func(tab *classroom.Table) { stored = tab.Handouts() })
	if len(stored) != 2 || !strings.Contains(stored[0].Note, "API keys were removed") {
		t.Fatalf("stored %+v", stored)
	}
	for _, h := range stored {
		if raw, err := comfy.Unpack(h.Data); err != nil || bytes.Contains(raw, []byte(key)) || !bytes.Contains(raw, []byte("rain")) {
			t.Errorf("handout %d is %s, %v", h.Number, raw, err)
		}
	}
	checkPrivateModelsAreReported(t, d)
}

func checkPrivateModelsAreReported(t *testing.T, d *Desk) {
	for _, id := range []catalogue.ID{{Folder: "loras", Name: "mine.safetensors", Owner: d.Own}, {Folder: "loras", Name: "ours.safetensors"}} {
		if err := cluster.Commit(t.Context(), d.Propose, &catalogue.Put{Model: catalogue.Model{ID: id, Wanted: 1}}); err != nil {
			t.Fatal(err)
		}
	}
	given, err := d.give(t.Context(), ask{Actor: "mia", Workflow: comfy.Pack([]byte(`{"nodes":[{"widgets_values":["mine.safetensors","ours.safetensors",""]}]}`))})
	if err != nil || strings.Join(given.PrivateModels, " ") != "mine.safetensors" {
		t.Errorf("the sender is told %+v, %v", given, err)
	}
}
