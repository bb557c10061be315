//go:build real

package saved_test

import (
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/e2e"
	"github.com/ahelme/comfyume/roles/comfy/saved"
	"github.com/ahelme/comfyume/roles/comfy/workflow"
)

// The prompts are those that a ComfyUI's own page makes of its templates.
func TestConformance(t *testing.T) {
	dir := e2e.RequirePrompts(t)
	url := e2e.ComfyUIURL(t)
	get := func(path string) []byte {
		r, err := http.Get(url + path)
		if err != nil {
			t.Fatal(err)
		}
		raw, err := io.ReadAll(r.Body)
		if err := errors.Join(err, r.Body.Close()); err != nil {
			t.Fatal(err)
		}
		return raw
	}
	info, err := workflow.ParseObjectInfo(get("/object_info"))
	if err != nil {
		t.Fatal(err)
	}
	files, _ := filepath.Glob(dir + "/*.json")
	compared, same := 0, 0
	for _, file := range files {
		var want map[string]saved.Node
		raw, _ := os.ReadFile(file)
		got, err := saved.Prompt(get("/templates/"+filepath.Base(file)), info)
		if err = errors.Join(err, json.Unmarshal(raw, &want)); err != nil {
			t.Fatal(file, err)
		}
		if slices.ContainsFunc(slices.Collect(maps.Values(want)), func(n saved.Node) bool { c, ok := info.Class(n.Class); return !ok || c.APINode }) {
			continue // no rehearsal runs it
		}
		ours, theirs := facts(got, info), facts(want, info)
		if compared++; slices.Equal(ours, theirs) {
			same++
			continue
		}
		only := func(a, b []string) []string {
			return slices.DeleteFunc(slices.Clone(a), func(s string) bool { return slices.Contains(b, s) })
		}
		t.Logf("%s: ours %.70q, theirs %.70q", filepath.Base(file), only(ours, theirs), only(theirs, ours))
	}
	fmt.Printf("saved templates=%d same=%d\n", compared, same)
	if compared == 0 || same*10 < compared*9 {
		t.Error("more than a tenth differ")
	}
}
