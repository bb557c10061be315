package models

import (
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/hub"
	"github.com/ahelme/comfyume/cluster/hub/hubtest"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/weights/weightstest"
)

// civitaiWithTwoVersions has the files v8.safetensors, which is the newer, and v7.safetensors.
func civitaiWithTwoVersions(t *testing.T) (*Models, string) {
	version := func(id int) hubtest.Version {
		return hubtest.Version{ID: id, Files: []hubtest.File{{ID: id, Name: fmt.Sprint("v", id, ".safetensors"), Type: "Model", Data: fmt.Append(nil, id)}}}
	}
	s := hubtest.New(t)
	s.Models = []hubtest.Model{{ID: 5, Type: "LORA", Versions: []hubtest.Version{version(8), version(7)}}}
	return &Models{hub: hub.New(nil), log: slog.New(slog.DiscardHandler)}, s.URL
}

func TestLinkSuppliesWhatARequestLeavesOut(t *testing.T) {
	m, at := civitaiWithTwoVersions(t)
	existing := func(owner cluster.User, name, content string) []status.Model {
		id := catalogue.ID{Owner: owner, Folder: "loras", Name: name}
		return []status.Model{{Key: id.String(), Model: catalogue.Model{ID: id, Facts: catalogue.Facts{SHA256: cluster.Ref(weightstest.Sum([]byte(content)))}}}}
	}
	for _, c := range []struct {
		given string
		all   []status.Model
		want  string
	}{
		{"", nil, "[loras/v8.safetensors] /8?"},
		{"/", nil, "[loras/v8.safetensors] /8?"},
		{"unet", nil, "[diffusion_models/v8.safetensors] /8?"},
		{"loras/film/", nil, "[loras/film/v8.safetensors] /8?"},
		{"/grain", nil, "[loras/grain.safetensors] /8?"},
		{"vae/film/grain.safetensors", nil, "[vae/film/grain.safetensors] /8?"},
		{"v7", existing("", "v7.safetensors", "7"), "[v7] /7?"},
		{"", existing("", "v8.safetensors", "8"), "[loras/v8.safetensors] /8?"},
		{"", existing("", "v8.safetensors", "another"), "already has a model called loras/v8.safetensors"},
	} {
		a, err := m.resolve(t.Context(), fetchRequest{namesRequest: namesRequest{strings.Fields(c.given)}, Link: at + "/models/5/grain"}, c.all)
		if got := fmt.Sprint(a.Names, " ", strings.TrimPrefix(a.Link, at+"/api/download/models"), " ", err); !strings.Contains(got, c.want) || err != nil && cluster.CodeOf(err) != cluster.Conflict {
			t.Errorf("%q: got %s, want %s", c.given, got, c.want)
		}
	}
}

func TestTemplateMayLinkToAModelsPage(t *testing.T) {
	m, at := civitaiWithTwoVersions(t)
	for _, c := range []struct{ page, name, want string }{
		{"/models/5", "v7.safetensors", "/7?fileId=7"},
		{"/models/5?modelVersionId=7", "renamed.safetensors", "/7?fileId=7"},
		{"/models/5", "renamed.safetensors", ""},
	} {
		got := m.fileOnPage(t.Context(), hub.Link{URL: at + c.page, Near: true}, catalogue.ID{Folder: "loras", Name: c.name})
		if strings.TrimPrefix(got, at+"/api/download/models") != c.want || fileLink(at+c.page) != "" || fileLink(got) != got {
			t.Errorf("%s at %s: got %q, want %q", c.name, c.page, got, c.want)
		}
	}
}
