package gateway_test

import (
	"image/jpeg"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestThumbnailFollowsTheTemplatesContent(t *testing.T) {
	rehearsed := first()["fine.json"]
	w := open(t, options{visited: true, templates: folder(t, map[string]string{
		"edited.json": strings.Replace(rehearsed, "EmptyImage", "LoadImage", 1), "fine.json": rehearsed, "renamed.json": rehearsed,
	})})
	address := func(name string) string { return "/api/workflow_templates/workshop/" + name + ".jpg" }
	before := w.get(ann, address("fine")).want(t, 200).header.Get("ETag")
	image, version := w.put([]byte("rehearsed")), w.gw.TemplateSet().ByName["fine.json"].Version()
	w.do(&classroom.SetTemplateThumbnail{Name: "fine", Thumbnail: image, Version: version},
		&classroom.SetTemplateThumbnail{Name: "edited", Thumbnail: image, Version: version}, &classroom.SetTemplateTitle{Name: "edited", Title: "Rain <2>"})

	for _, name := range []string{"fine", "renamed"} {
		a := w.ask(ask{user: ann, method: "GET", target: address(name), header: []string{"If-None-Match: " + before}}).want(t, 200)
		if a.body != "rehearsed" {
			t.Errorf("%s is shown as %.20q", name, a.body)
		}
		w.ask(ask{user: ann, method: "GET", target: address(name), header: []string{"If-None-Match: " + a.header.Get("ETag")}}).want(t, 304)
	}
	if _, err := jpeg.Decode(strings.NewReader(w.get(ann, address("edited")).want(t, 200).body)); err != nil {
		t.Errorf("an edited template has no placeholder: %v", err)
	}
	var all []templates.Status
	w.get(ann, "/workshop/templates").want(t, 200).json(t, &all)
	if len(all) != 3 || all[0].Title != "Rain <2>" || all[0].Thumbnail != "" || all[1].Title != "Fine" || all[1].Thumbnail != image {
		t.Errorf("templates = %+v", all)
	}
}
