package catalog_test

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/classroom"
	"github.com/ahelme/comfyume/roles/comfy"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/internal/jobs/catalog"
	"github.com/ahelme/comfyume/roles/gateway/templates"
)

func TestWorkflowsFollowTheirTemplatesTitle(t *testing.T) {
	w := handlertest.New(t)
	live := templates.New(templates.Config{Classroom: w.Tables.Classroom, Logger: w.Logger})
	c := &catalog.Catalog{System: w.System(), Templates: live}
	w.Commit(&classroom.PutTemplate{Name: "wide_shot", Data: comfy.Pack([]byte(`{"nodes":[{"id":1,"type":"EmptyImage"}],"links":[]}`))})
	live.Refresh()
	for _, title := range []string{"Establishing shot", "Opening"} {
		w.Commit(&classroom.SetTemplateTitle{Name: "wide_shot", Title: title})
		for name, want := range map[string]string{
			"wide_shot":                  title,
			"Class/03 wide_shot, step 2": "Class/03 " + title + ", step 2",
			"Class/04 close_up":          "Class/04 close_up",
			"my_wide_shot":               "my_wide_shot",
		} {
			if got := c.Titles()(name); got != want {
				t.Errorf("%q is shown as %q, want %q", name, got, want)
			}
		}
	}
}
