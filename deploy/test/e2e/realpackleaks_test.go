//go:build real

package e2e_test

import (
	"bytes"
	"fmt"
	"image/png"
	"path"
	"regexp"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// leakAudit counts the chances that one user had to receive another's content.
type leakAudit struct{ checks, leaks int }

func (a *leakAudit) record(t *testing.T, leaked bool, what string) {
	t.Helper()
	a.checks++
	if leaked {
		a.leaks++
		t.Errorf("LEAK: %s", what)
	}
}

// checkPrivateLoRA has the second user name the first one's LoRA in rgthree's Power Lora Loader,
// which matches by base name and by substring.
func checkPrivateLoRA(t *testing.T, audit *leakAudit, workshop *e2e.PackWorkshop, decoder *mediaDecoder) {
	owner, other := workshop.Client("user001"), workshop.Client("user002")
	render := func(c *e2e.Client, lora string) string {
		job := runSuccessfully(t, c, withPreview(powerLoRAGraph("private", lora)))
		return packSide{client: c, decoder: decoder}.describeOutputs(t, job)["show.images[0]"]
	}
	owners, without := render(owner, "actor.safetensors"), render(other, "missing.safetensors")
	if owners == without {
		t.Fatalf("the owner's LoRA has no effect: %s", owners)
	}
	for _, name := range []string{"actor.safetensors", "actor", "cto"} {
		audit.record(t, render(other, name) != without, "another user's LoRA was applied for "+name)
	}
	uploadOwnModel(t, other, "loras", "actor.safetensors", tintLoRA(t, 2))
	others := render(other, "actor.safetensors")
	audit.record(t, others == owners, "the second user got the first one's LoRA instead of their own")
	audit.record(t, render(owner, "actor.safetensors") == others, "the first user got the second one's LoRA instead of their own")
	if others == without {
		t.Error("the second user's own LoRA has no effect")
	}
}

// checkSharedFolders has the first user leave red frames in output and temp. The second user finds
// ComfyUI's working folder in Video Combine's output, and loads from it.
func checkSharedFolders(t *testing.T, audit *leakAudit, workshop *e2e.PackWorkshop) {
	const red, blue = 0xc80a0a, 0x0000ff
	first, second := workshop.Client("user001"), workshop.Client("user002")
	frames := func(colour int) e2e.Graph {
		return withResize(graphNode("EmptyImage", nodeInputs{"width": 64, "height": 64, "batch_size": 3, "color": colour}))
	}
	where := runSuccessfully(t, second, withNode(withCombine(frames(blue), "where", nil), "show", "PreviewAny", nodeInputs{"source": e2e.Link("save", 0)}))
	match := regexp.MustCompile(`(/[^"']*)/output/where_`).FindStringSubmatch(where.text("show"))
	if match == nil || !strings.HasPrefix(match[1], workshop.Dir) {
		t.Logf("Video Combine does not reveal the working folder: %s", where.text("show"))
		match = []string{"", "/proc/self/cwd"}
	}
	work := match[1]

	video := withNode(frames(red), "name", "StringConcatenate", nodeInputs{"string_a": "red", "string_b": "7", "delimiter": "_"})
	withNode(video, "video", "CreateVideo", nodeInputs{"images": e2e.Link("image", 0), "fps": 30})
	withNode(video, "save", "SaveVideo", nodeInputs{"video": e2e.Link("video", 0), "filename_prefix": e2e.Link("name", 0), "format": "auto", "codec": "auto"})
	wiredFolder := func(folder string) e2e.Graph {
		return withPreview(withString(imageGraph("VHS_LoadImagesPath", nodeInputs{"directory": e2e.Link("string", 0)}), folder))
	}
	exr := work + "/output/shared/f%04d.exr"
	for _, c := range []struct {
		name        string
		leave, load e2e.Graph
	}{
		{"previews", withPreview(frames(red)), wiredFolder(work + "/temp/")},
		{"nested previews", withPreview(frames(red + 1)), wiredFolder(work + "/temp/temp/")},
		{"video folder", video, withPreview(loadVideoFolderGraph(work + "/output"))},
		{"video path", video, withPreview(loadVideoGraph("VHS_LoadVideoPath", path.Join(work, "output/red_7_00001_.mp4"), nil))},
		{"EXR frames", withSaveEXRFrames(frames(red), exr), loadEXRFramesGraph(exr)},
	} {
		runSuccessfully(t, first, c.leave)
		id, err := submitJob(second, c.load, "")
		leaked := err == nil && showsRed(t, second, awaitJob(t, second, id))
		audit.record(t, leaked, "the second user loaded the first one's "+c.name)
	}
	if !showsRed(t, first, runSuccessfully(t, first, withPreview(frames(red)))) {
		t.Error("the check does not recognise the first user's frames")
	}

	runSuccessfully(t, first, appendTextGraph("file.txt", "first user's text"))
	text := runSuccessfully(t, second, appendTextGraph("file.txt", "second user's text")).text("show")
	audit.record(t, strings.Contains(text, "first"), "Save Text appended to another user's file")
	if !strings.Contains(text, "second user's text") {
		t.Errorf("Save Text returned %q", text)
	}
}

// showsRed reports whether any preview of node "show" is red at its centre.
func showsRed(t *testing.T, c *e2e.Client, job endedJob) bool {
	t.Helper()
	previews, _ := job.Outputs["show"]["images"].([]any)
	for _, preview := range previews {
		fields, _ := preview.(map[string]any)
		file := e2e.Image{Filename: fmt.Sprint(fields["filename"]), Subfolder: fmt.Sprint(fields["subfolder"]), Type: fmt.Sprint(fields["type"])}
		img, err := png.Decode(bytes.NewReader(viewFile(t, c, file)))
		if err != nil {
			t.Fatal(err)
		}
		if r, g, b, _ := img.At(img.Bounds().Dx()/2, img.Bounds().Dy()/2).RGBA(); r > 0xa000 && max(g, b) < 0x4000 {
			return true
		}
	}
	return false
}
