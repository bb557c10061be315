package software

import (
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
)

func TestFailingTimeRunsFromAStepsFirstFailureToItsLatest(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k := New(&config.Config{StateDir: t.TempDir(), Logger: slog.New(slog.DiscardHandler)}, nil)
		for _, step := range []struct {
			phase operations.Phase
			fails bool
			want  int64
		}{{operations.Download, true, 0}, {operations.Download, true, 60}, {operations.Download, false, 60}, {operations.Libraries, true, 0}} {
			k.tell(operations.SetUp)(step.phase)
			time.Sleep(time.Minute)
			if step.fails {
				k.failed(operations.SetUp, errors.New("connection reset"))
			}
			if got := k.report.Tasks[operations.SetUp].FailingSeconds; got != step.want {
				t.Errorf("%+v: got %d seconds", step, got)
			}
		}
	})
}

func TestMissingGPUIsWarnedOfOnceUnlessTheSetupPrintsIt(t *testing.T) {
	for dev, want := range map[bool]int{false: 1, true: 0} {
		var log strings.Builder
		k := New(&config.Config{
			Dev: dev, Roles: []cluster.Role{cluster.GPU}, ComfyUIVersion: "latest", StateDir: t.TempDir(), Logger: slog.New(slog.NewTextHandler(&log, nil)),
		}, nil)
		for range 3 {
			k.NoGPU(errors.New("no GPU was found"))
		}
		if strings.Count(log.String(), "level=WARN") != want {
			t.Errorf("with dev=%t, want %d warnings in:\n%s", dev, want, &log)
		}
	}
}
