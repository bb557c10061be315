package trial_test

import (
	"os"
	"path/filepath"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/trial"
)

func TestLimitFollowsTheMark(t *testing.T) {
	dir := t.TempDir()
	for _, step := range []struct {
		name   string
		do     func() error
		active bool
		want   uint32
	}{
		{"no mark", func() error { return trial.End(dir) }, false, 9},
		{"older format", func() error { return trial.Begin(dir, 3) }, true, 3},
		{"no log", func() error { return trial.Begin(dir, 0) }, true, 9},
		{"newer format", func() error { return trial.Begin(dir, 12) }, true, 9},
		{"corrupt mark", func() error { return os.WriteFile(filepath.Join(dir, trial.File), []byte("x"), 0o600) }, true, 1},
		{"ended", func() error { return trial.End(dir) }, false, 9},
	} {
		if err := step.do(); err != nil {
			t.Fatal(err)
		}
		if active, got := trial.Active(dir), trial.Limit(dir, 9); active != step.active || got != step.want {
			t.Errorf("%s: active %v with format %d, want %v with %d", step.name, active, got, step.active, step.want)
		}
	}
}
