package newtake

import (
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

func TestSizeSettingsStateTheirStep(t *testing.T) {
	info, err := workflow.ParseObjectInfo([]byte(`{
		"EmptyImage":{"input":{"required":{"height":["INT",{"step":1}]}}},
		"EmptyLTXVLatentVideo":{"input":{"required":{"height":["INT",{"step":32}]}}}}`))
	if err != nil {
		t.Fatal(err)
	}
	const image = `"1":{"class_type":"EmptyImage","inputs":{"height":216}}`
	scaled := func(factor string) string {
		return image + `,"2":{"class_type":"ImageScaleBy","inputs":{"image":["1",0],"scale_by":` + factor + `}},
			"3":{"class_type":"GetImageSize","inputs":{"image":["2",0]}},
			"4":{"class_type":"EmptyLTXVLatentVideo","inputs":{"height":["3",1]}}`
	}
	for name, tt := range map[string]struct {
		nodes string
		want  int
	}{
		"own step":               {`"1":{"class_type":"EmptyLTXVLatentVideo","inputs":{"height":216}}`, 32},
		"any size":               {image, 0},
		"generated at half size": {scaled("0.5"), 64},
		"scaled to nothing":      {scaled("0"), 0},
		"another node's step":    {image + `,"4":{"class_type":"EmptyLTXVLatentVideo","inputs":{"height":64}}`, 0},
	} {
		g, err := workflow.ParseGraph([]byte("{" + tt.nodes + "}"))
		if err != nil {
			t.Fatal(err)
		}
		if got := settingsOf(g, nil, info)[0]; got.Node != "1" || got.Step != tt.want {
			t.Errorf("%s: got %+v, want step %d", name, got, tt.want)
		}
	}
}
