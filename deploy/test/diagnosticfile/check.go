package diagnosticfile

import (
	"net/http"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/roles/comfy/validation"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// VerdaClient returns the real client, connected to the file's replies.
func (f File) VerdaClient() *verda.Client {
	return &verda.Client{URL: "https://verda.invalid/v1", ID: "replay", Secret: "replay", HTTP: &http.Client{Transport: f}}
}

const sampleWorkflow = `{
	"1": {"class_type": "EmptyImage", "inputs": {"width": 64, "height": 64, "batch_size": 1, "color": 0}},
	"2": {"class_type": "ImageScale", "inputs": {"image": ["1", 0], "upscale_method": "bilinear", "width": 8, "height": 8, "crop": "center"}},
	"3": {"class_type": "SaveImage", "inputs": {"images": ["2", 0], "filename_prefix": "a"}}}`

// CheckDefinitions requires every set of node definitions to accept a valid workflow and to refuse an invalid one.
func (f File) CheckDefinitions(t testing.TB) {
	t.Helper()
	for _, d := range f.Definitions {
		info, err := workflow.ParseObjectInfo(d.ObjectInfo)
		if err != nil {
			t.Fatal(err)
		}
		for method, valid := range map[string]bool{"bilinear": true, "no such method": false} {
			graph, err := workflow.ParseGraph([]byte(strings.Replace(sampleWorkflow, "bilinear", method, 1)))
			if err != nil {
				t.Fatal(err)
			}
			if _, nodes, refusal := validation.Check(graph, info, validation.Options{}); (refusal == nil) != valid {
				t.Errorf("ComfyUI %s, scaling with %q: %v, %v", d.ComfyUI, method, refusal, nodes)
			}
		}
		t.Logf("ComfyUI %s: %d node types", d.ComfyUI, info.Len())
	}
}

// CheckVerda has the real client read every recorded list of types, images and instances. It returns
// the image that the client chooses for each type, and the instances.
func (f File) CheckVerda(t testing.TB) (images map[string]string, instances []verda.Instance) {
	t.Helper()
	client := f.VerdaClient()
	images = map[string]string{}
	for _, r := range f.Verda {
		var err error
		switch route, parameter, _ := strings.Cut(r.Request, "="); {
		case r.Status != http.StatusOK:
		case route == "GET /instance-types?currency":
			types, typesErr := client.Types(t.Context(), parameter)
			if err = typesErr; len(types) == 0 || types[0].Name == "" || types[0].Price("", false) == 0 {
				t.Errorf("%s: no type with a name and a price in %+v", r.Request, types)
			}
		case route == "GET /images?instance_type":
			images[parameter], err = client.Image(t.Context(), parameter)
		case route == "GET /instances?page":
			instances, err = client.Instances(t.Context())
		}
		if err != nil {
			t.Errorf("%s: %v", r.Request, err)
		}
	}
	t.Logf("images: %v; %d instances", images, len(instances))
	return images, instances
}
