package classroom

import (
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/handouts"
)

func TestReadWorkflow(t *testing.T) {
	const workflow = `{"nodes":[]}`
	for name, tc := range map[string]struct{ content, problem string }{
		"plain":           {workflow, ""},
		"byte order mark": {"\ufeff" + workflow, ""},
		"UTF-16":          {"\xff\xfe" + strings.Join(strings.Split(workflow, ""), "\x00") + "\x00", ""},
		"trailing comma":  {`{"nodes":[],}`, "shot.json: not valid JSON at line 1, column 12: remove the comma"},
		"Mac Roman":       {"{\"title\":\"caf\x8e\"}", "save it as UTF-8"},
		"too large":       {workflow + strings.Repeat(" ", handouts.MaxRequest), "shot.json is over 16 MB"},
	} {
		path := filepath.Join(t.TempDir(), "shot.json")
		if err := os.WriteFile(path, []byte(tc.content), 0o600); err != nil {
			t.Fatal(err)
		}
		got, err := readWorkflow(path)
		if tc.problem == "" && (err != nil || string(got) != workflow) {
			t.Errorf("%s: got %q, %v", name, got, err)
		}
		if tc.problem != "" && (err == nil || !strings.Contains(err.Error(), tc.problem)) {
			t.Errorf("%s: got the error %v, want %q", name, err, tc.problem)
		}
	}
}
