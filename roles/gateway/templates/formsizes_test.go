package templates_test

import (
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestSizeAndLengthAreFoundWhateverTheirNames(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(`{
"ComfyMathExpression":{"input":{"required":{"expression":["STRING"],"values.a":["FLOAT"],"values.b":["FLOAT"]}}},
"ResizeImageMaskNode":{"input":{"required":{"input":["IMAGE"],"resize_type.shorter_size":["INT"]}}},
"GetImageSize":{"input":{"required":{"image":["IMAGE"]}}},` + formClasses[1:]))
	if err != nil {
		t.Fatal(err)
	}
	form, err := templates.FormOf([]byte(`{"nodes":[
{"id":1,"type":"LoadImage","widgets_values":["a.png"]},
{"id":2,"type":"ResizeImageMaskNode","inputs":[{"name":"input","link":1}],"widgets_values":[720]},
{"id":3,"type":"GetImageSize","inputs":[{"name":"image","link":2}]},
{"id":4,"type":"ComfyMathExpression","widgets_values":["a*b + (5 - a*b % 17) % 17",10,24]},
{"id":5,"type":"ToVideo","inputs":[{"name":"width","link":3},{"name":"height","link":4},{"name":"length","link":5}],"widgets_values":[1,1,1]},
{"id":6,"type":"SaveVideo","inputs":[{"name":"video","link":6}],"widgets_values":["mp4"]}],
"links":[[1,1,0,2,0],[2,2,0,3,0],[3,3,0,5,0],[4,3,1,5,1],[5,4,1,5,2],[6,5,0,6,0]]}`), info)
	got := ""
	for _, f := range form.Fields {
		got += fmt.Sprintf("%s=%s^%d ", f.Role, f.Value, f.PixelPower)
	}
	if want := "start_image=a.png^0 size=720^2 seconds=10^0 "; err != nil || got != want {
		t.Errorf("got %q, %v, want %q", got, err, want)
	}
}
