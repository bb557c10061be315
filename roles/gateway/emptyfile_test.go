package gateway_test

import (
	"encoding/json"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway"
)

const loaderClasses = `{
"LoadImageMask": {"input": {"required": {"image": [[], {"image_upload": true}], "channel": [["alpha", "red"]]}}, "output": ["IMAGE"], "python_module": "nodes"},
"LoadVideo": {"input": {"required": {"file": ["COMBO", {"options": [], "video_upload": true}]}}, "output": ["IMAGE"], "python_module": "nodes"},
"LoadAudio": {"input": {"required": {"audio": ["COMBO", {"options": [], "audio_upload": true}]}}, "output": ["IMAGE"], "python_module": "nodes"},`

// loaderTemplates returns workflows in which node 1, a loader, has no file. input is the name of its file input.
func loaderTemplates(class, input string) map[string]string {
	const save = `{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":1}],"widgets_values":["shot"]}`
	loader := func(members string) string { return `{"id":1,"type":"` + class + `"` + members + `}` }
	linked := `,"inputs":[{"name":"` + input + `","type":"COMBO","widget":{"name":"` + input + `"},"link":2}]`
	inSubgraph := func(outer, inner string) string {
		inputs, links := "", `{"id":3,"origin_id":1,"origin_slot":0,"target_id":-20,"target_slot":0}`
		if strings.Contains(inner, linked) {
			inputs = `{"name":"source","type":"COMBO","linkIds":[2]}`
			links += `,{"id":2,"origin_id":-10,"origin_slot":0,"target_id":1,"target_slot":0}`
		}
		return `{"version":0.4,"nodes":[{"id":5,"type":"sub"` + outer + `},` + save + `],"links":[[1,5,0,9,0,"IMAGE"]],"definitions":{"subgraphs":[
{"id":"sub","name":"Source","inputs":[` + inputs + `],"outputs":[{"name":"IMAGE","type":"IMAGE"}],"nodes":[` + loader(inner) + `],"links":[` + links + `]}]}}`
	}
	const null = `,"widgets_values":[null]`
	proxy := `,"properties":{"proxyWidgets":[["1","` + input + `"]]}`
	return map[string]string{
		"null":            oneNode(class, "null"),
		"empty":           oneNode(class, `""`),
		"absent":          oneNode(class, ""),
		"primitive":       `{"version":0.4,"nodes":[{"id":4,"type":"PrimitiveNode"` + null + `},` + loader(linked+null) + `,` + save + `],"links":[[1,1,0,9,0,"IMAGE"],[2,4,0,1,0,"COMBO"]]}`,
		"inner_null":      inSubgraph("", null),
		"inner_empty":     inSubgraph("", `,"widgets_values":[""]`),
		"inner_absent":    inSubgraph("", ""),
		"field_null":      inSubgraph(null, linked+null),
		"field_absent":    inSubgraph("", linked),
		"field_overrides": inSubgraph(null, linked+`,"widgets_values":["mine.png"]`),
		"promoted_null":   inSubgraph(proxy+null, null),
		"promoted_absent": inSubgraph(proxy, ""),
	}
}

func TestEmptyFileInputIsARequiredField(t *testing.T) {
	loaders := []struct{ class, input, kind, file string }{
		{"LoadImage", "image", "image", "mine.png"},
		{"LoadImageMask", "image", "image", "mine.png"},
		{"LoadVideo", "file", "video", "mine.mp4"},
		{"LoadAudio", "audio", "audio", "mine.wav"},
	}
	dir := t.TempDir()
	for _, l := range loaders {
		for name, flow := range loaderTemplates(l.class, l.input) {
			if err := os.WriteFile(filepath.Join(dir, l.class+"_"+name+".json"), []byte(flow), 0o600); err != nil {
				t.Fatal(err)
			}
		}
	}
	w := deskWorld{open(t, options{visited: true, noGPU: true})}
	w.do(&state.SetLevel{Level: state.Level})
	caps := abilities()
	caps.ObjectInfo = json.RawMessage(loaderClasses + nodes[1:])
	w.worker("gpu/0", caps)
	w.reopen(t, func(c *gateway.Config) { c.TemplateDir = func() string { return dir } })
	w.until("the nodes are known", func() bool { _, ok := w.gw.Classes().Class("LoadAudio"); return ok })
	for _, l := range loaders {
		w.upload(bob, "/upload/image", part{"image", l.file, "content of " + l.file}).want(t, 200)
		for name, flow := range loaderTemplates(l.class, l.input) {
			file, node := l.class+"_"+name+".json", "1"
			if strings.Contains(flow, "subgraphs") {
				node = "5:1"
			}
			form := w.form("template=" + file)
			if len(form.Fields) != 1 || form.Fields[0].Kind != l.kind || form.Fields[0].Value != "" {
				t.Errorf("%s: got the form %+v, want one empty %s field", file, form, l.kind)
				continue
			}
			template := fmt.Sprintf(`"template":%q,"allow_repeat":true`, file)
			w.refused(400, template, "from your uploads or takes")
			q := w.create(200, template+fmt.Sprintf(`,"values":[{"node":%q,"widget":%q,"value":%q}]`, form.Fields[0].Node, form.Fields[0].Widget, l.file))
			if len(q.Jobs) != 1 {
				t.Errorf("%s wasn't queued", file)
			} else if got := w.inputs(q.Jobs[0])[node+"."+l.input]; got != l.file {
				t.Errorf("%s: the job loads %q, want %q", file, got, l.file)
			}
			// A rehearsal replaces any name that isn't one of the instructor's files.
			prompt, err := saved.Prompt([]byte(flow), w.gw.Classes())
			if name, isText := rawjson.Text(prompt[node].Inputs[l.input]); err != nil || !isText || name == l.file {
				t.Errorf("%s: the rehearsal's prompt is %s, %v", file, prompt, err)
			}
		}
	}
}
