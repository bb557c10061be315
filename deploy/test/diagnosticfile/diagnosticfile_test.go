package diagnosticfile_test

import (
	"errors"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/agent/operator/verda"
	"github.com/ahelme/comfyume/deploy/test/diagnosticfile"
)

func TestEveryFileLoadsAsFixtures(t *testing.T) {
	paths, err := filepath.Glob("testdata/*.json")
	if err != nil || len(paths) == 0 {
		t.Fatalf("no files: %v", err)
	}
	for _, path := range paths {
		t.Run(filepath.Base(path), func(t *testing.T) {
			file := diagnosticfile.Load(t, path)
			if len(file.Definitions)+len(file.Verda) == 0 {
				t.Fatal("it has neither node definitions nor Verda replies")
			}
			file.CheckDefinitions(t)
			file.CheckVerda(t)
		})
	}
}

// mock.json was saved by an agent after a rental check against the Verda mock.
func TestReplayedAccount(t *testing.T) {
	file := diagnosticfile.Load(t, "testdata/mock.json")
	images, instances := file.CheckVerda(t)
	if got := images["1L40S.20V"]; got != "24.04.cuda13.0" {
		t.Errorf("chose the image %q", got)
	}
	if len(instances) == 0 || instances[0].Type != "1L40S.20V" || instances[0].Price == 0 {
		t.Errorf("got the instances %+v", instances)
	}
	if _, err := file.VerdaClient().Volume(t.Context(), "never-asked-for"); !errors.Is(err, verda.ErrNotFound) {
		t.Errorf("a request that was not recorded: %v", err)
	}
}
