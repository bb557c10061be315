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
		action prefetchRequest
		want   []string
	}{
		{prefetchRequest{}, []string{"main"}},
		{prefetchRequest{Templates: []string{"video"}}, []string{"main"}},
		{prefetchRequest{Optional: true}, []string{"main", "fast", "camera"}},
		{prefetchRequest{Optional: true, Templates: []string{"video"}}, []string{"main", "camera"}},
	} {
		chosen, err := templateModels(all, c.action)
		var got []string
		for _, m := range chosen {
			got = append(got, m.Key)
		}
		if err != nil || !slices.Equal(got, c.want) {
			t.Errorf("%+v: got %q, %v; want %q", c.action, got, err, c.want)
		}
	}
	if got, err := choose(all, []string{"camera.safetensors"}, false); err != nil || len(got) != 1 || got[0].Key != "camera" {
		t.Errorf("by name: got %v, %v", got, err)
	}
}

func TestHiddenTemplatesModelIsNotCalledOptional(t *testing.T) {
	got := breaks(status.Model{Optional: []string{"lesson", "video"}, InBucket: true}, map[string]bool{"lesson": true})
	if want := "The hidden template lesson uses it, and may not run without it. It is an optional model for video."; got != want {
		t.Errorf("got %q, want %q", got, want)
	}
}
