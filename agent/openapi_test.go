package agent_test

import (
	"os"
	"path/filepath"
	"regexp"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/reference"
)

func TestReferenceAPI(t *testing.T) {
	files, err := reference.API("..", start(t, dev(t, t.TempDir())).agent.Operations())
	if err != nil {
		t.Fatal(err)
	}
	for name, content := range files {
		if err := reference.CheckFile(filepath.Join("..", name), content); err != nil {
			t.Error(err)
		}
	}
}

// openapi-python-client generates nothing if a schema is written as a bare true.
func TestOpenAPIHasNoBooleanSchemas(t *testing.T) {
	raw, err := os.ReadFile("../deploy/guide/reference/openapi.json")
	if err != nil {
		t.Fatal(err)
	}
	for _, m := range regexp.MustCompile(`(?m)^ *(?:"(.*)": )?true,?$`).FindAllStringSubmatch(string(raw), -1) {
		if m[1] != "required" {
			t.Errorf("the schema of %q is a bare true", m[1])
		}
	}
}
