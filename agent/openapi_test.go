package agent_test

import (
	"path/filepath"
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
