package gateway_test

import (
	"bytes"
	"image"
	"image/png"
	"net/url"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/roles/gateway"
)

func openDeskWith(t *testing.T, flow string) deskWorld {
	return openDesk(t, func(c *gateway.Config) {
		if err := os.WriteFile(filepath.Join(c.TemplateDir(), "own.json"), []byte(flow), 0o600); err != nil {
			t.Fatal(err)
		}
	})
}

func TestFormLearnsAnUnknownNodesSizeFromATake(t *testing.T) {
	w := openDeskWith(t, oneNode("Paint", `32,16,2`))
	states := func(values, want string) {
		t.Helper()
		if form := w.get(ann, "/workshop/new?template=own&values="+url.QueryEscape(values)).want(t, 200).body; !strings.Contains(form, `"delivered":{`+want) {
			t.Errorf("with %s, the form is %s, want %s", values, form, want)
		}
	}
	states("", `"width":0,"height":0`)
	var result bytes.Buffer
	if err := png.Encode(&result, image.NewGray(image.Rect(0, 0, 64, 32))); err != nil {
		t.Fatal(err)
	}
	id := w.create(200, `"template":"own"`).Jobs[0]
	s := w.assign(bob, id).begin()
	w.do(&files.PutOutputs{User: bob, Prompt: id, Worker: "gpu/0", Epoch: 1, Outputs: []files.NewOutput{
		{Item: "9/images/0", Area: files.Output, Name: "a.png", Ref: w.put(result.Bytes()), Size: int64(result.Len())},
	}})
	s.done("a.png")
	states(`[{"node":"1","widget":"width","value":"47"}]`, `"width":96,"height":32`)
	states(`[{"node":"1","widget":"zoom","value":"3"}]`, `"width":0,"height":0`)
	w.get(ann, "/workshop/new?template=own&values=7").want(t, 400)
}

func TestFormNamesItsModel(t *testing.T) {
	w := openDeskWith(t, oneNode("Imagine", `"fast.safetensors"`))
	if form := w.get(ann, "/workshop/new?template=own").want(t, 200).body; !strings.Contains(form, `"model":"fast.safetensors"`) {
		t.Errorf("the form is %s", form)
	}
}

func TestOptionalImageSetsItsSwitch(t *testing.T) {
	w := openDeskWith(t, `{"version":0.4,"nodes":[
{"id":1,"type":"Blank","outputs":[{"type":"IMAGE","links":[1]}],"widgets_values":[]},
{"id":2,"type":"LoadImage","outputs":[{"type":"IMAGE","links":[2]}],"widgets_values":["","image"]},
{"id":3,"type":"ComfySwitchNode","inputs":[{"name":"on_false","type":"IMAGE","link":1},{"name":"on_true","type":"IMAGE","link":2}],"outputs":[{"type":"IMAGE","links":[3]}],"widgets_values":[false]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":3}],"widgets_values":["shot"]}],
"links":[[1,1,0,3,0,"IMAGE"],[2,2,0,3,1,"IMAGE"],[3,3,0,9,0,"IMAGE"]]}`)
	w.refused(400, `"template":"own","values":[{"node":"2","widget":"image","value":"missing.png"}]`, "Choose an image")
	source := `"template":"own"`
	for _, file := range []string{"", "still.png", ""} {
		id := w.create(200, source+`,"allow_repeat":true,"values":[{"node":"2","widget":"image","value":"`+file+`"}]`).Jobs[0]
		if got := w.inputs(id); (got["3.switch"] == "true") != (file != "") {
			t.Errorf("with %q, the job has %v", file, got)
		}
		source = `"take":"` + w.finish(id).ID + `"`
	}
}
