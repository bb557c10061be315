package preload_test

import (
	"context"
	"errors"
	"log/slog"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/agent/operator/internal/preload"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
)

// workshop has the real tables and queue policy, and one machine that is installing.
type workshop struct {
	*preload.Planner
	t          *testing.T
	index      uint64
	report     operations.Report
	paused     policy.Pause
	gatewayErr error
}

func (w *workshop) Forecast() (f *policy.Forecast) {
	w.Jobs(func(t *jobs.Table) {
		f = policy.Look(policy.View{Jobs: t, Mode: policy.FIFO, Now: world.Now(), Paused: w.paused})
	})
	return f
}

func (w *workshop) DefaultModels(context.Context) ([]string, error) {
	if w.gatewayErr != nil {
		return nil, w.gatewayErr
	}
	return []string{"loras//default.pt"}, nil
}

func inWorkshop(t *testing.T, test func(*workshop)) {
	synctest.Test(t, func(t *testing.T) {
		w := &workshop{t: t, report: operations.Report{WantsPreload: true}.Bounded()}
		w.Planner = &preload.Planner{
			Scheduler: w, Gateway: w,
			World: &world.World{Machine: state.New(slog.New(slog.DiscardHandler)), Machines: func() []world.Machine { return []world.Machine{{Report: w.report}} }},
		}
		w.commit(&state.SetLevel{Level: state.Level})
		for _, name := range []string{"default.pt", "video.pt", "image.pt", "own.pt"} {
			w.commit(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Folder: "loras", Name: name}, Wanted: 1}})
		}
		w.commit(&catalogue.Put{Model: catalogue.Model{ID: catalogue.ID{Owner: "ann", Folder: "loras", Name: "own.pt"}, Wanted: 1}})
		test(w)
	})
}

func (w *workshop) commit(cmd cluster.Command) {
	w.t.Helper()
	raw, err := state.Encode(cmd, "", "")
	if err == nil {
		w.index++
		_, err = state.DecodeAnswer(w.Apply(w.index, world.Now(), [][]byte{raw})[0])
	}
	if err != nil {
		w.t.Fatal(err)
	}
}

func (w *workshop) submit(user cluster.User, models ...string) {
	w.t.Helper()
	w.commit(&jobs.Submit{ID: jobs.ID{User: user, Prompt: "p"}, BodyHash: "h", Body: []byte("b"), Priority: jobs.Normal, Form: "f", Models: models})
}

func (w *workshop) expect(want string) {
	w.t.Helper()
	if err := w.Round(w.t.Context()); err != nil {
		w.t.Fatal(err)
	}
	if got := strings.Join(w.ModelsFor(w.report), " "); got != want {
		w.t.Errorf("got %q, want %q", got, want)
	}
}

func TestWaitingJobsComeBeforeTheDefaultTemplate(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.expect("loras//default.pt")
		w.submit("ann", "video.pt")
		w.submit("bob", "image.pt", "video.pt")
		w.expect("video.pt image.pt loras//default.pt")
		if got := w.ModelsFor(operations.Report{}); got != nil {
			t.Errorf("a machine that did not ask got %q", got)
		}
		w.paused.Users = map[cluster.User]bool{"ann": true}
		w.expect("image.pt video.pt loras//default.pt")
		w.gatewayErr = errors.New("no gateway is online")
		time.Sleep(time.Minute)
		w.expect("image.pt video.pt")
	})
}

func TestOnlySharedModelsAreNamed(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.submit("ann", "ann/own.pt", "text from a prompt.pt", "video.pt")
		w.expect("video.pt loras//default.pt")
	})
}

func TestInstalledMachineReadsNothingDuringAMeasurement(t *testing.T) {
	for name, begin := range map[string]cluster.Command{
		"rehearsal":    &operations.SetRehearsal{Rehearsal: operations.Rehearsal{Began: 1}},
		"rental check": &operations.SetRentCheck{RentCheck: operations.RentCheck{Began: 1, Machine: "gpu"}},
	} {
		t.Run(name, func(t *testing.T) {
			inWorkshop(t, func(w *workshop) {
				w.report.Tasks[operations.SetUp] = operations.Progress{Phase: operations.Ready}
				w.expect("loras//default.pt")
				w.commit(begin)
				w.expect("")
				w.report.Tasks[operations.SetUp] = operations.Progress{Phase: operations.Unpack}
				w.expect("loras//default.pt")
			})
		})
	}
}
