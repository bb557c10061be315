package agent_test

import (
	"bytes"
	"encoding/json"
	"image"
	"image/png"
	"net/http"
	"os"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/templateadmin"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestTemplateIsAddedWithItsThumbnail(t *testing.T) {
	workflow, err := os.ReadFile("internal/templatespeed/testdata/two_branches.json")
	if err != nil {
		t.Fatal(err)
	}
	var thumbnail bytes.Buffer
	if err := png.Encode(&thumbnail, image.NewGray(image.Rect(0, 0, 16, 16))); err != nil {
		t.Fatal(err)
	}
	body, err := json.Marshal(templateadmin.Addition{Name: "rain.json", Workflow: workflow, Thumbnail: thumbnail.Bytes()})
	if err != nil {
		t.Fatal(err)
	}
	r := startAtLevel(t, dev(t, t.TempDir()))
	r.postAdmin(instructor, "templates/add", string(body), http.StatusOK)
	until(t, "the template's thumbnail", func() bool {
		var view status.View
		r.get(r.site+"/api/status", "token", &view)
		return slices.ContainsFunc(view.Templates, func(listed status.Template) bool { return listed.Name == "rain" && listed.Thumbnail != "" })
	})
}
