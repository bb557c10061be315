package software

import (
	"errors"
	"log/slog"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/config"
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
