//go:build real

package e2e_test

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/weights/weightstest"
	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// Two users give the same names to a LoRA in a row, a model in a node pack's folder and a LUT.
func TestRealOwnModelsInRowsAndPackFolders(t *testing.T) {
	fixture := e2e.NewPackFixture(t)
	fixture.AddPack(t, "testdata/packs/own_model_nodes")
	workshop := fixture.StartWorkshop(t, e2e.PackWorkshopOptions{Preinstalled: true})
	get := func(c *e2e.Client, route string) string {
		code, _, body, err := c.Do("GET", route, nil)
		if err != nil || code != 200 {
			t.Fatalf("GET %s answered %d, %v", route, code, err)
		}
		return string(body)
	}
	files := [][2]string{{"loras", "canary_face.safetensors"}, {"test_motion_lora", "canary_pan.safetensors"}, {"luts", "canary_look.cube"}}
	graph := e2e.Graph{"1": graphNode("OwnModels", nodeInputs{"loras.0.lora_name": files[0][1], "motion": files[1][1], "lut": files[2][1]})}
	for i, name := range []string{"user001", "user002"} {
		user := workshop.Client(name)
		e2e.Until(t, jobDeadline, "the pack's node is listed", func() bool { return strings.Contains(get(user, "/object_info/OwnModels"), "lora_name") })
		for _, route := range []string{"/object_info", "/models/loras", "/models/test_motion_lora", "/models/luts", "/experiment/models/test_motion_lora"} {
			if body := get(user, route); strings.Contains(body, "canary") || strings.Contains(body, "gw-files") {
				t.Errorf("%s shows %s another user's file", route, name)
			}
		}
		var want []string
		for j, file := range files {
			content := weightstest.Noise(byte(10*i+j), 500)
			uploadOwnModel(t, user, file[0], file[1], content)
			want = append(want, weightstest.Sum(content))
		}
		if got := runSuccessfully(t, user, graph).text("1"); got != strings.Join(want, " ") {
			t.Errorf("the job of %s read %s, want %s", name, got, want)
		}
		e2e.Until(t, jobDeadline, "each list offers the user's file", func() bool { return strings.Count(get(user, "/object_info/OwnModels"), `"canary_`) == 4 })
	}
}
