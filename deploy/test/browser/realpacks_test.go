//go:build real

package browser_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"testing"

	"github.com/google/go-cmp/cmp"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// TestRealPacksInThePage uses the controls of real node packs in Chromium, in a plain ComfyUI and
// through a workshop, and expects to see the same in both.
func TestRealPacksInThePage(t *testing.T) {
	fixture := e2e.NewRealPacks(t)
	browser.Require(t)
	plain := fixture.LaunchPlain(t)
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{})
	plain.Wait(t)
	media := packMedia(t)

	// Each subtest closes its page, which would otherwise keep a core busy.
	var direct, through map[string]string
	t.Run("plain", func(t *testing.T) {
		p := browser.Open(t, browser.Options{URL: plain.Base + "/", FrontendLabel: "plain"})
		p.WaitAppReady()
		direct = usePacks(t, p, "packs-plain", media)
	})
	t.Run("workshop", func(t *testing.T) {
		through = usePacks(t, visit(t, workshop.Agent, "user001", "prefix", usual, nil), "packs-workshop", media)
	})
	if t.Failed() {
		return
	}
	if diff := cmp.Diff(direct, through); diff != "" {
		t.Errorf("the workshop differs from a plain ComfyUI (-plain +workshop):\n%s", diff)
	}
	for name, want := range map[string]string{
		"rgthree scripts": "54", "rgthree node types": "37", "KJNodes extensions": "26",
		"Custom-Scripts style sheets": "200 200 200 200", "static files": "200 200 200 200",
		"upload buttons": "clip.mp4 second.mp4 plates voice.wav", "result": "plays 128x64",
		"video preview": "plays 128x64", "folder preview": "plays 128x64", "path preview": "plays 128x64", "frame count": "24",
		"trimmed video preview": "1", "trimmed audio preview": "1",
		"VHS_LoadVideo list": "clip.mp4 second.mp4", "VHS_LoadImages list": "plates",
		"lora_1": "darken.safetensors", "LoRA list": "darken.safetensors",
		"latent preview frames": "24", "Fast Preview": "96x64",
	} {
		if through[name] != want {
			t.Errorf("%s: got %q, want %q", name, through[name], want)
		}
	}

	t.Run("another participant at the root", func(t *testing.T) {
		p := visit(t, workshop.Agent, "user002", "root", usual, nil)
		seen := map[string]string{}
		runPackStep(t, p, "scripts()", seen)
		for name, got := range seen {
			if got != direct[name] {
				t.Errorf("%s: got %q, want %q", name, got, direct[name])
			}
		}
		runPackStep(t, p, "lists()", seen)
		if offered := seen["VHS_LoadVideo list"] + seen["VHS_LoadImages list"] + seen["path suggestions"]; offered != "" {
			t.Errorf("they are offered %q", offered)
		}
	})
}

// usePacks runs every step of testdata/packs.js and returns what was seen.
func usePacks(t *testing.T, p *browser.Page, label, media string) map[string]string {
	t.Helper()
	p.CloseDialogs()
	p.ClickOn("canvas#graph-canvas", 1) // Chromium plays audio only after a click.
	seen := map[string]string{}
	for i, step := range []string{"scripts()", "uploads(" + media + ")", "lists()", "loras()", "livePreviews()"} {
		runPackStep(t, p, step, seen)
		keep(p, fmt.Sprintf("%s-%d", label, i))
	}
	t.Logf("seen: %q\nfailed requests: %v", seen, p.Failures())
	return seen
}

func runPackStep(t *testing.T, p *browser.Page, step string, seen map[string]string) {
	t.Helper()
	result := p.Text(fmt.Sprintf("%s; packSteps.%s.then(JSON.stringify)", fileText(t, "testdata/packs.js"), step))
	var values map[string]any
	if err := json.Unmarshal([]byte(result), &values); err != nil {
		t.Fatal(err)
	}
	for name, value := range values {
		seen[name] = fmt.Sprint(value)
	}
}

// packMedia returns the files to upload as JSON: base64 contents by name, for each upload button.
func packMedia(t *testing.T) string {
	t.Helper()
	dir := t.TempDir()
	if err := os.Mkdir(filepath.Join(dir, "plates"), 0o755); err != nil {
		t.Fatal(err)
	}
	const video = "testsrc=s=128x64:r=12:d=2"
	generate := func(source, name string, options ...string) {
		args := append([]string{"-v", "error", "-f", "lavfi", "-i", source}, options...)
		runTool(t, "ffmpeg", append(args, filepath.Join(dir, name))...)
	}
	generate(video, "clip.mp4", "-pix_fmt", "yuv420p")
	generate(video+",negate", "second.mp4", "-pix_fmt", "yuv420p")
	generate(video+",hflip", "plates/%d.png", "-frames:v", "4")
	generate("sine=d=2:r=8000", "voice.wav")
	media := map[string]map[string][]byte{}
	for button, names := range map[string][]string{
		"video": {"clip.mp4"}, "secondVideo": {"second.mp4"}, "audio": {"voice.wav"},
		"folder": {"plates/1.png", "plates/2.png", "plates/3.png", "plates/4.png"},
	} {
		media[button] = map[string][]byte{}
		for _, name := range names {
			media[button][name] = []byte(fileText(t, filepath.Join(dir, name)))
		}
	}
	text, err := json.Marshal(media)
	if err != nil {
		t.Fatal(err)
	}
	return string(text)
}
