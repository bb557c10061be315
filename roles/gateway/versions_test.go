package gateway_test

import (
	"strings"
	"testing"
)

func TestTemplatesAndNodesOfANewerComfyUISaySo(t *testing.T) {
	w := open(t, options{visited: true, official: shelf(t, "pages/templates/index.json", `[{"templates":[{"name":"new","minComfyUIVersion":"0.32.0"}]}]`)})
	if got := w.get(ann, "/user001/api/workshop/templates/versions").want(t, 200).body; !strings.Contains(got, `"new":"0.32.0"`) {
		t.Errorf("got %s", got)
	}
	const request = `{"prompt":{"1":{"class_type":"Guider","inputs":{}}},
		"extra_data":{"extra_pnginfo":{"workflow":{"nodes":[{"type":"Guider","properties":{"cnr_id":"comfy-core"}}]}}}}`
	if got := w.post(ann, "/prompt", request).want(t, 400).body; !strings.Contains(got, "needs a newer version of ComfyUI, and this workshop runs 0.3.64") {
		t.Errorf("got %s", got)
	}
}
