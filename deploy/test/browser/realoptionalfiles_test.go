//go:build real

package browser_test

import (
	"archive/zip"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/browser"
	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/gateway/wheels"
)

// stackNode simulates a model that takes references. It is registered as a core node, because a pack's would need preparing.
const stackNode = `
import nodes
import torch
from comfy_api.latest import io

class Stack(io.ComfyNode):
    @classmethod
    def define_schema(cls):
        images = io.Autogrow.TemplatePrefix(io.Image.Input("image"), prefix="image_", min=0, max=9)
        return io.Schema(
            node_id="Stack",
            inputs=[io.Int.Input("seed", max=2**40), io.Autogrow.Input("images", images, optional=True)],
            outputs=[io.Image.Output(), io.Latent.Output()],
        )

    @classmethod
    def execute(cls, seed, images):
        return io.NodeOutput(torch.rand(1, 16, 10 * len(images), 3), {})

Stack.RELATIVE_PYTHON_MODULE = "nodes"
nodes.NODE_CLASS_MAPPINGS["Stack"] = Stack
NODE_CLASS_MAPPINGS = {}
`

const stackTemplate = `{"version":0.4,"links":[[1,1,0,2,0,"IMAGE"],[2,2,0,3,0,"IMAGE"]],"nodes":[
{"id":1,"type":"LoadImage","outputs":[{"name":"IMAGE","type":"IMAGE","links":[1]}],"widgets_values":["sample.png","image"]},
{"id":2,"type":"Stack","inputs":[{"name":"images.image_0","type":"IMAGE","link":1}],"outputs":[{"name":"IMAGE","type":"IMAGE","links":[2]}],"widgets_values":[1,"fixed"]},
{"id":3,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":2}],"widgets_values":["stack"]}]}`

const shownFiles = `[...document.querySelectorAll(".prompt-bar .file > .cut")].filter((e) => e.checkVisibility()).map((e) => e.textContent).join()`

func TestRealOptionalFiles(t *testing.T) {
	base, dir := t.TempDir(), t.TempDir()
	write := func(name string, data []byte) {
		if err := errors.Join(os.MkdirAll(filepath.Dir(name), 0o750), os.WriteFile(name, data, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	write(filepath.Join(base, "custom_nodes/stack.py"), []byte(stackNode))
	write(filepath.Join(dir, "stack.json"), []byte(stackTemplate))
	archive, err := zip.OpenReader(filepath.Join(os.Getenv("COMFYUME_WHEEL_DIR"), wheels.TemplateWorkflows().Name()))
	if err != nil {
		t.Fatal(err)
	}
	defer func() { _ = archive.Close() }() // It is only read.
	for _, name := range []string{"video_minimax_h3_r2v.json", "video_minimax_h3_i2v.json"} {
		flow, err := fs.ReadFile(archive, "comfyui_workflow_templates_json/templates/"+name)
		if err != nil {
			t.Fatal(err)
		}
		write(filepath.Join(dir, name), flow)
	}
	a := e2e.Start(t, e2e.Options{Args: []string{"--comfyui-url", e2e.StartComfyUI(t, base).Base, "--templates", dir}})
	ann, names := a.Client("user001"), []string{"Keeper", "Pier", "Boat"}
	waitForNode(t, ann, "Stack")
	for i, name := range names {
		upload(t, ann, nil, name+".png", photo(t, i))
		ann.JSON(t, "POST", "/workshop/film/references", map[string]any{"value": name + ".png", "name": name}, nil)
	}
	p := deskPage(t, a, "film")

	chooseTemplate(p, "stack")
	becomes(t, p, shownFiles, "Image")
	chooseInput(p, "Keeper")
	addFile(p, "Image 2", "Pier")
	addFile(p, "Image 3", "Boat")
	const three = "Keeper,Image 2: Pier,Image 3: Boat"
	becomes(t, p, shownFiles, three)
	queueFromBar(p)
	waitForTakes(t, ann, 1)
	p.Reload()
	clickTile(p, "Take 1")
	p.Click("^Variations$")
	p.WaitText("Queue 4 takes")
	becomes(t, p, shownFiles, three)
	setInBar(p, "count", "1")
	p.ClickOn(".prompt-bar .file:nth-child(2)", 1)
	p.Click("^Remove$")
	p.ClickOn(".prompt-bar .text textarea", 1)
	becomes(t, p, shownFiles, "Keeper,Image 2: Boat")
	queueFromBar(p)
	for i, take := range waitForTakes(t, ann, 2) {
		var form struct {
			Fields []struct{ Kind, Value string }
		}
		ann.JSON(t, "GET", "/workshop/new?take="+take.ID, nil, &form)
		images := slices.DeleteFunc(form.Fields, func(f struct{ Kind, Value string }) bool { return f.Kind != "image" })
		if want := []string{"[{image Keeper.png} {image Boat.png}]", "[{image Keeper.png} {image Pier.png} {image Boat.png}]"}[i]; fmt.Sprint(images) != want {
			t.Errorf("a take has %v, want %s", images, want)
		}
	}

	chooseTemplate(p, "video_minimax_h3_r2v")
	p.Click("^References$")
	p.Click("^Keeper$")
	for _, name := range names[1:] {
		p.Click("^References$")
		p.Click("^" + name + "$")
	}
	p.Click("^Add$")
	onPhoneAndLaptop(t, p, "add-file")
	p.Click("^Audio 1$")
	p.WaitText("Upload an audio file.")
	becomes(t, p, `((files) => String(files.scrollWidth - files.clientWidth))(document.querySelector(".prompt-bar .files"))`, "0")
	onPhoneAndLaptop(t, p, "add-audio")
	chooseTemplate(p, "video_minimax_h3_i2v")
	addFile(p, "End image", "Pier")
	becomes(t, p, shownFiles, "Start image,Pier")
	onPhoneAndLaptop(t, p, "add-end-image")
}

func addFile(p *browser.Page, field, name string) {
	p.Click("^Add$")
	p.Click("^" + field + "$")
	clickInView(p, fmt.Sprintf(`.picker[aria-label=%q] .tiles [title=%q]`, field, name))
}
