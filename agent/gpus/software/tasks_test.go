package software

import (
	"context"
	"errors"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/operations"
)

// restartingMachine stops answering when it switches versions.
type restartingMachine struct {
	Machine
	down, crashing atomic.Bool
}

func (m *restartingMachine) Up() (bool, error) {
	if m.crashing.Load() {
		return false, errors.New("ComfyUI keeps crashing")
	}
	return !m.down.Load(), nil
}

func (m *restartingMachine) Move(context.Context, string) error {
	m.down.Store(true)
	return nil
}

func TestANewVersionIsReadyOnlyWhenItAnswers(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		k, m := newKeeper(t, "1.0.0", &fakeReleases{}, &operations.Orders{}), &restartingMachine{}
		base, err := k.SetUp(t.Context())
		if err != nil {
			t.Fatal(err)
		}
		go k.Keep(t.Context(), base, m)
		want := func(version string, phase operations.Phase, failed bool) {
			t.Helper()
			time.Sleep(time.Minute)
			k.locked(func() {
				if got := k.report.Tasks[operations.SetUp]; k.report.Version != version || got.Phase != phase || got.Failed != failed {
					t.Errorf("got %s %+v, want %s %s, failed=%t", k.report.Version, got, version, phase, failed)
				}
			})
		}
		want("1.0.0", operations.Ready, false)
		k.locked(func() { k.orders = &operations.Orders{Version: "2.0.0"} })
		want("2.0.0", operations.Starting, false)
		m.crashing.Store(true)
		want("2.0.0", operations.Starting, true)
		m.crashing.Store(false)
		m.down.Store(false)
		want("2.0.0", operations.Ready, false)
	})
}
