package models

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestOptionalModelsAreDownloadedOnlyOnRequest(t *testing.T) {
	model := func(name string, required, optional []string) status.Model {
		return status.Model{Model: catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: name + ".safetensors"}, Templates: required}, Key: name, Optional: optional}
	}
	all := []status.Model{model("camera", nil, []string{"video"}), model("fast", nil, []string{"image"}), model("main", []string{"video"}, nil), model("spare", nil, nil)}
	for _, c := range []struct {
		action status.ModelAction
		want   []string
	}{
		{status.ModelAction{Verb: "prefetch"}, []string{"main"}},
		{status.ModelAction{Verb: "prefetch", Names: []string{"video"}}, []string{"main"}},
		{status.ModelAction{Verb: "prefetch", Optional: true}, []string{"main", "fast", "camera"}},
		{status.ModelAction{Verb: "prefetch", Optional: true, Names: []string{"video"}}, []string{"main", "camera"}},
		{status.ModelAction{Verb: "fetch", Names: []string{"camera.safetensors"}}, []string{"camera"}},
	} {
		chosen, err := choose(all, c.action)
		var got []string
		for _, m := range chosen {
			got = append(got, m.Key)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q, %v; want %q", c.action, got, err, c.want)
		}
	}
}
