//go:build real

package e2e_test

import (
	"archive/zip"
	"bytes"
	"cmp"
	"encoding/json"
	"fmt"
	"image"
	"image/color"
	"image/draw"
	"image/png"
	"math"
	"mime/multipart"
	"os"
	"os/exec"
	"path/filepath"
	"slices"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// renderPrompt runs a prompt to its end, and fails the test unless it succeeds.
func renderPrompt(t *testing.T, c *e2e.Client, prompt any) (id string) {
	t.Helper()
	var accepted struct {
		ID string `json:"prompt_id"`
	}
	c.JSON(t, "POST", "/prompt", map[string]any{"prompt": prompt}, &accepted)
	var history map[string]struct{ Status map[string]any }
	e2e.Until(t, 5*time.Minute, "the job has ended", func() bool {
		c.JSON(t, "GET", "/history/"+accepted.ID, nil, &history)
		return len(history) > 0
	})
	if status := history[accepted.ID].Status; status["status_str"] != "success" {
		t.Fatalf("the job ended with %v", status)
	}
	return accepted.ID
}

func uploadToArea(t *testing.T, c *e2e.Client, area, name string, content []byte) {
	t.Helper()
	var body bytes.Buffer
	form := multipart.NewWriter(&body)
	if err := form.WriteField("type", area); err != nil {
		t.Fatal(err)
	}
	part, err := form.CreateFormFile("image", name)
	if err == nil {
		_, err = part.Write(content)
	}
	if err = cmp.Or(err, form.Close()); err != nil {
		t.Fatal(err)
	}
	if code, _, said, err := c.Do("POST", "/upload/image", body.Bytes(), "Content-Type", form.FormDataContentType()); err != nil || code != 200 {
		t.Fatalf("upload %q: %d, %v, %s", name, code, err, said)
	}
}

func greyPNG(t *testing.T, level int) []byte {
	t.Helper()
	img := image.NewRGBA(image.Rect(0, 0, 16, 16))
	draw.Draw(img, img.Bounds(), image.NewUniform(color.Gray{Y: uint8(level)}), image.Point{}, draw.Src)
	var out bytes.Buffer
	if err := png.Encode(&out, img); err != nil {
		t.Fatal(err)
	}
	return out.Bytes()
}

func graphNode(class string, inputs map[string]any) e2e.Node {
	return e2e.Node{Class: class, Inputs: inputs}
}

func copyImage(value, prefix string) e2e.Graph {
	return e2e.Graph{
		"1": graphNode("LoadImage", map[string]any{"image": value}),
		"9": graphNode("SaveImage", map[string]any{"images": e2e.Link("1", 0), "filename_prefix": prefix}),
	}
}

// exportedClip is a starred take and what the EDL must say about it.
type exportedClip struct {
	graph   e2e.Graph
	name    string
	seconds float64
	tracks  string
}

func mixedClips() []exportedClip {
	frames := func(count int, save e2e.Node) e2e.Graph {
		return e2e.Graph{"1": graphNode("EmptyImage", map[string]any{"width": 64, "height": 64, "batch_size": count, "color": 0x336699}), "9": save}
	}
	saveVideo := func(prefix string) e2e.Node {
		return graphNode("SaveVideo", map[string]any{"video": e2e.Link("2", 0), "filename_prefix": prefix, "format": "auto", "codec": "auto"})
	}
	video := func(folder string, count int, fps float64, channels int) e2e.Graph {
		g := frames(count, saveVideo(folder+"/take"))
		g["2"] = graphNode("CreateVideo", map[string]any{"images": e2e.Link("1", 0), "fps": fps})
		if channels > 0 {
			g["3"] = graphNode("EmptyAudio", map[string]any{"duration": float64(count) / fps, "sample_rate": 48000, "channels": channels})
			g["2"].Inputs["audio"] = e2e.Link("3", 0)
		}
		return g
	}
	images := e2e.Link("1", 0)
	webm := graphNode("SaveWEBM", map[string]any{"images": images, "filename_prefix": "web", "codec": "vp9", "fps": 24, "crf": 32})
	exr := graphNode("SaveImageAdvanced", map[string]any{
		"images": images, "filename_prefix": "sh010/beauty/plate", "format": "exr", "format.bit_depth": "32-bit float", "format.input_color_space": "sRGB",
	})
	footage := graphNode("LoadVideo", map[string]any{"file": "phone: 1.mov"})
	footageAsPNG := e2e.Graph{
		"2": footage,
		"3": graphNode("GetVideoComponents", map[string]any{"video": e2e.Link("2", 0)}),
		"4": graphNode("ImageFromBatch", map[string]any{"image": e2e.Link("3", 0), "batch_index": 0, "length": 5}),
		"9": graphNode("SaveImage", map[string]any{"images": e2e.Link("4", 0), "filename_prefix": "sh020/plate"}),
	}
	return []exportedClip{
		{video("a", 121, 24, 2), "take_00001_.mp4", 121.0 / 24, "V A1 A2"},
		{video("b", 81, 16, 0), "take_00001_ (2).mp4", 81.0 / 16, "V"},
		{video("c", 50, 25, 1), "take_00001_ (3).mp4", 2, "V A1"},
		{video("d", 121, 23.976, 2), "take_00001_ (4).mp4", 121 / 23.976, "V A1 A2"},
		{frames(24, webm), "web_00001_.webm", 1, "V"},
		{e2e.Graph{"2": footage, "9": saveVideo("variable")}, "variable_00001_.mp4", 4, "V"},
		{frames(121, exr), "plate_[00001-00121].exr", 121.0 / 24, "V"},
		{footageAsPNG, "plate_[00001-00005].png", 5.0 / 24, "V"},
	}
}

// TestRealExport renders with a real ComfyUI, exports, and hands the ZIP to OpenTimelineIO, fileseq
// and a second ComfyUI that has nothing but the export.
func TestRealExport(t *testing.T) {
	dir := e2e.RequireComfyUI(t)
	a := e2e.Start(t, e2e.Options{Args: []string{"--comfyui-url", startPlainComfyUI(t, "--disable-api-nodes").Base}})
	c := a.Client("user001")
	awaitIdleGPUs(t, a, 1)

	inputs := []string{
		"Screenshot 2027-01-04 at 9.41.07\u202fAM.png", "雨\u3000夜.png", "Regen\u00adbogen.png", "what?.png", "what_.png", "12:30.png",
		"Plate.png", "plate.png", "caf\u00e9.png", "cafe\u0301.png", "aux.png", "why?.png [output]", "preview.png [temp]",
	}
	level := func(input int) int { return 10 * (input + 1) }
	for i, value := range inputs {
		name, area, _ := strings.Cut(strings.TrimSuffix(value, "]"), " [")
		uploadToArea(t, c, cmp.Or(area, "input"), name, greyPNG(t, level(i)))
		renderPrompt(t, c, copyImage(value, fmt.Sprint("input", i)))
	}
	footage, err := os.ReadFile("../../../roles/gateway/internal/media/clipinfo/testdata/variable.mov")
	if err != nil {
		t.Fatal(err)
	}
	uploadToArea(t, c, "input", "phone: 1.mov", footage)
	clips := mixedClips()
	var clipJobs []string
	for _, clip := range clips {
		clipJobs = append(clipJobs, renderPrompt(t, c, clip.graph))
	}
	var list struct{ Takes []struct{ ID, Job string } }
	c.JSON(t, "GET", "/workshop/takes", nil, &list)
	var starred []string
	for _, take := range list.Takes {
		if slices.Contains(clipJobs, take.Job) {
			starred = append(starred, take.ID)
		}
	}
	if len(starred) != len(clips) {
		t.Fatalf("%d jobs made %d takes", len(clips), len(starred))
	}
	c.JSON(t, "POST", "/workshop/takes/mark", map[string]any{"ids": starred, "mark": "star"}, nil)

	home := unpackExport(t, c)
	worst, sequences := checkEDL(t, cmp.Or(os.Getenv("COMFYUME_TEST_PYTHON"), filepath.Join(dir, ".venv/bin/python")), home, clips)

	if err := os.Mkdir(filepath.Join(home, "ComfyUI/custom_nodes"), 0o755); err != nil { // as in any installation
		t.Fatal(err)
	}
	plain := startPlainComfyUI(t, "--disable-api-nodes", "--base-directory", filepath.Join(home, "ComfyUI"))
	workflows, err := filepath.Glob(filepath.Join(home, "ComfyUI/user/default/workflows/Takes/*/*.json"))
	if err != nil || len(workflows) != len(inputs)+len(clips) {
		t.Fatalf("the export has the workflows %q, %v", workflows, err)
	}
	for _, file := range workflows {
		prompt, err := os.ReadFile(file)
		if err != nil {
			t.Fatal(err)
		}
		renderPrompt(t, plain, json.RawMessage(prompt))
	}
	same := 0
	for i, value := range inputs {
		raw, err := os.ReadFile(filepath.Join(home, fmt.Sprintf("ComfyUI/output/input%d_00001_.png", i)))
		if err = cmp.Or(err, e2e.Near(raw, level(i)*0x010101, 16, 1)); err != nil {
			t.Errorf("the workflow that loads %q: %v", value, err)
			continue
		}
		same++
	}
	fmt.Printf("export clips=%d worst_length_error_frames=%.2f sequence_frames=%v workflows_run=%d awkward_inputs=%d same_pixels=%d\n",
		len(clips), worst, sequences, len(workflows), len(inputs), same)
}

// unpackExport downloads the ZIP into a new folder, and checks that Windows could write its names.
func unpackExport(t *testing.T, c *e2e.Client) string {
	t.Helper()
	code, _, raw, err := c.Do("GET", "/workshop/takes/home.zip", nil)
	if err != nil || code != 200 {
		t.Fatalf("home.zip: %d, %v", code, err)
	}
	archive, err := zip.NewReader(bytes.NewReader(raw), int64(len(raw)))
	if err != nil {
		t.Fatal(err)
	}
	seen := map[string]bool{}
	for _, f := range archive.File {
		if seen[strings.ToLower(f.Name)] || strings.ContainsAny(f.Name, `<>:"\|?*`) {
			t.Errorf("Windows cannot unpack %q", f.Name)
		}
		seen[strings.ToLower(f.Name)] = true
	}
	folder := t.TempDir()
	if err := os.CopyFS(folder, archive); err != nil {
		t.Fatal(err)
	}
	return folder
}

// checkEDL returns the largest error in a clip's length, in frames, and the lengths of the sequences.
func checkEDL(t *testing.T, python, home string, clips []exportedClip) (worst float64, sequences []int) {
	t.Helper()
	var stderr bytes.Buffer
	cmd := exec.CommandContext(t.Context(), python, "testdata/read_export.py", home)
	cmd.Stderr = &stderr
	out, err := cmd.Output()
	if err != nil {
		t.Fatalf("read the export: %v\n%s", err, &stderr)
	}
	var found struct {
		Rate  float64
		Clips map[string]struct {
			Seconds float64
			Tracks  []string
		}
		Sequences []int
	}
	if err := json.Unmarshal(out, &found); err != nil {
		t.Fatal(err)
	}
	if found.Rate != 24 || len(found.Clips) != len(clips) || !slices.Equal(found.Sequences, []int{5, 121}) {
		t.Errorf("found %s", out)
	}
	for _, want := range clips {
		got := found.Clips[want.name]
		off := math.Abs(got.Seconds-want.seconds) * found.Rate
		worst = max(worst, off)
		if off > 0.501 || strings.Join(got.Tracks, " ") != want.tracks {
			t.Errorf("%s: got %+v, want %.3f s on %s", want.name, got, want.seconds, want.tracks)
		}
	}
	return worst, found.Sequences
}
