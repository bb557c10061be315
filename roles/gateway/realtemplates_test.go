//go:build real

package gateway_test

import (
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// The workshop's own five, when their folder is given.
func TestWorkshopTemplates(t *testing.T) {
	dir := e2e.RequireTemplates(t)
	found, err := filepath.Glob(filepath.Join(dir, "*.json"))
	if err != nil {
		t.Fatal(err)
	}
	w := open(t, options{templates: dir})
	list := w.gw.Templates()
	if len(list) != len(found) || len(list) == 0 {
		t.Fatalf("%d templates of %d files", len(list), len(found))
	}
	for _, s := range list {
		t.Logf("%s: models %v, classes %v", s.Name, s.Models, s.Classes)
		if s.Empty == (len(s.Models) > 0 && len(s.Classes) > 0) {
			t.Errorf("%s: %+v", s.Name, s)
		}
	}
	w.get(ann, "/user001/").want(t, 302)
}
