package race_test

import (
	"runtime/debug"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

type skipRecorder struct {
	testing.TB
	skipped bool
}

func (r *skipRecorder) Skip(...any) { r.skipped = true }

func TestSkipsOnlyUnderTheRaceDetector(t *testing.T) {
	info, ok := debug.ReadBuildInfo()
	if !ok {
		t.Fatal("the test binary has no build information")
	}
	want := slices.Contains(info.Settings, debug.BuildSetting{Key: "-race", Value: "true"})
	recorder := &skipRecorder{TB: t}
	race.SkipSlow(recorder)
	if recorder.skipped != want {
		t.Errorf("skipped = %v, want %v", recorder.skipped, want)
	}
}
