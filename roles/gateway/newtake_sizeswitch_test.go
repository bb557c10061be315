package gateway_test

import (
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// switchedSizeTemplate combines two images, and has a width and height that are switched off.
const switchedSizeTemplate = `{"version":0.4,"nodes":[
{"id":1,"type":"LoadImage","outputs":[{"type":"IMAGE","links":[1]}],"widgets_values":["still.png","image"]},
{"id":2,"type":"LoadImage","outputs":[{"type":"IMAGE","links":[2]}],"widgets_values":["still.png","image"]},
{"id":3,"type":"Encode","inputs":[{"name":"refs.image_0","type":"IMAGE","link":1},{"name":"refs.image_1","type":"IMAGE","link":2}],"outputs":[{"type":"CONDITIONING","links":[3,4]}],"widgets_values":[]},
{"id":4,"type":"Blank","outputs":[{"type":"IMAGE","links":[5]}],"widgets_values":[]},
{"id":5,"type":"Paint","outputs":[{"type":"IMAGE","links":[6]}],"widgets_values":[64,64,1]},
{"id":6,"type":"ComfySwitchNode","inputs":[{"name":"on_false","type":"IMAGE","link":5},{"name":"on_true","type":"IMAGE","link":6}],"outputs":[{"type":"IMAGE","links":[7]}],"widgets_values":[false]},
{"id":7,"type":"Sample","inputs":[{"name":"positive","type":"CONDITIONING","link":3},{"name":"negative","type":"CONDITIONING","link":4}],"outputs":[{"type":"IMAGE","links":[8]}],"widgets_values":[1,"fixed"]},
{"id":8,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":8}],"widgets_values":["sample"]},
{"id":9,"type":"SaveImage","inputs":[{"name":"images","type":"IMAGE","link":7}],"widgets_values":["shot"]}],
"links":[[1,1,0,3,0,"IMAGE"],[2,2,0,3,1,"IMAGE"],[3,3,0,7,0,"CONDITIONING"],[4,3,0,7,1,"CONDITIONING"],[5,4,0,6,0,"IMAGE"],[6,5,0,6,1,"IMAGE"],[7,6,0,9,0,"IMAGE"],[8,7,0,8,0,"IMAGE"]]}`

func TestFilmSwitchesOnTheSizeOfATemplateThatCombinesImages(t *testing.T) {
	w := openDesk(t, func(c *gateway.Config) {
		if err := os.WriteFile(filepath.Join(c.TemplateDir(), "own.json"), []byte(switchedSizeTemplate), 0o600); err != nil {
			t.Fatal(err)
		}
	})
	job := w.create(200, `"template":"own","values":[{"node":"5","widget":"width","value":"128"}]`).Jobs[0]
	if inputs := w.inputs(job); inputs["6.switch"] != "true" || inputs["5.width"] != "128" {
		t.Errorf("the job has the inputs %v", inputs)
	}
	for _, query := range []string{"template=own", "take=" + w.finish(job).ID} {
		var form templates.Form
		w.get(bob, "/workshop/new?"+query).want(t, 200).json(t, &form)
		if !slices.ContainsFunc(form.Fields, func(f templates.Field) bool { return f.Role == templates.RoleWidth }) {
			t.Errorf("%s has no width: %+v", query, form.Fields)
		}
	}
}
