//go:build real

package browser_test

import (
	"fmt"
	"net/url"
	"testing"

	"github.com/ahelme/comfyume/roles/comfy/rawjson"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

// TestRealDrafts plays the drafts story with a real ComfyUI, and prints estimates beside measured times.
func TestRealDrafts(t *testing.T) {
	_, f := startRealFilm(t)
	f.playDrafts(t)

	type timed struct {
		Millis int64 `json:"gpu_ms"`
	}
	var form struct {
		Fields   []templates.Field
		Estimate timed
	}
	file := f.templates.textToVideo + ".json"
	f.api.JSON(t, "GET", "/workshop/new?template="+file, nil, &form)
	for _, size := range [][3]string{{"512", "256", "25"}, {"256", "128", "97"}, {"640", "384", "49"}, {"384", "256", "73"}} {
		var values []saved.Value
		for _, field := range form.Fields {
			if value := map[templates.FieldRole]string{templates.RoleWidth: size[0], templates.RoleHeight: size[1], templates.RoleFrames: size[2]}[field.Role]; value != "" {
				values = append(values, saved.Value{Node: field.Node, Widget: field.Widget, Value: value})
			}
		}
		f.api.JSON(t, "GET", "/workshop/new?template="+file+"&values="+url.QueryEscape(string(rawjson.Encode(values))), nil, &form)
		if len(values) != len(size) || form.Estimate.Millis == 0 {
			t.Fatalf("%v has the values %v and an estimate of %d ms", size, values, form.Estimate.Millis)
		}
		f.api.JSON(t, "POST", "/workshop/new", map[string]any{"template": file, "values": values}, nil)
		var measured timed
		f.api.JSON(t, "GET", "/workshop/takes/"+f.newTakes(t, 1)[0].ID, nil, &measured)
		fmt.Printf("estimate size=%sx%s frames=%s estimated_ms=%d measured_ms=%d ratio=%.2f\n",
			size[0], size[1], size[2], form.Estimate.Millis, measured.Millis, float64(form.Estimate.Millis)/float64(measured.Millis))
	}
}
