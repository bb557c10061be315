package capacity_test

import (
	"slices"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/dailies"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/policy"
	"github.com/ahelme/comfyume/cluster/state"
)

var videoModel = catalogue.ID{Folder: "checkpoints", Name: "video.safetensors"}

func needsVideoModel(j *jobs.Submit) { j.Models = []string{videoModel.InJobs()} }

// requestModel starts a new download of videoModel. It succeeds at once, unless it has trouble.
func (w *workshop) requestModel(trouble catalogue.Trouble) {
	row := w.tables.Catalogue().Model(videoModel)
	row.Link, row.Wanted, w.modelTrouble = "https://hub.example/video", row.Wanted+1, trouble
	w.commit(&catalogue.Put{Model: row})
}

func (w *workshop) claim(g *gpu) jobs.Claim {
	return jobs.Claim{
		Worker: cluster.WorkerID(g.name + "/0"), Node: cluster.NodeID(g.name), Classes: g.classes,
		Models: map[string]bool{videoModel.InJobs(): w.modelTrouble == ""},
	}
}

func (w *workshop) reportModels(g *gpu) {
	if n, _ := w.tables.Node(cluster.NodeID(g.name)); g.modelTrouble == w.modelTrouble || n.Left > 0 {
		return
	}
	holding := catalogue.Holding{Node: cluster.NodeID(g.name)}
	if g.modelTrouble = w.modelTrouble; g.modelTrouble != "" {
		holding.Failed = []catalogue.Copy{{ID: videoModel, Trouble: g.modelTrouble}}
	}
	w.commit(&catalogue.Hold{Holding: holding})
}

func (w *workshop) wantObstacle(kind policy.ObstacleKind, lasting bool) {
	w.t.Helper()
	all := w.leader.controller.Explain(w.forecast()).Told
	if len(all) == 0 || slices.ContainsFunc(all, func(t policy.Told) bool { return t.Obstacle.Kind != kind || t.Obstacle.Lasting != lasting }) {
		w.t.Errorf("want %s, lasting: %v; got %+v", kind, lasting, all)
	}
}

func TestBlockedJobsRentNothingUntilTheModelIsFixed(t *testing.T) {
	for trouble, kind := range map[catalogue.Trouble]policy.ObstacleKind{
		catalogue.Gated: policy.ModelDenied, catalogue.WrongDigest: policy.ModelFailed, catalogue.DiskFull: policy.ModelFailed,
	} {
		inWorkshop(t, func(w *workshop) {
			w.turnOn(operations.RentingSettings{})
			w.requestModel(trouble)
			for i := range 40 { // People keep queuing.
				w.submitMany(1, needsVideoModel)
				if w.tick(step); i > 10 {
					w.wantObstacle(kind, true)
				}
			}
			w.wantMachines(1, 0)

			w.commit(&state.SetPause{Scope: state.PauseAll})
			w.until("08:25")
			w.commit(&state.SetPause{Scope: state.PauseAll, Undo: true})
			w.until("08:30")
			w.wantMachines(1, 0)

			w.submit()
			w.until("08:50")
			w.wantMachines(2, 0)

			w.requestModel("")
			w.until("09:01")
			w.wantMachines(3, 1)
			if c := w.counts(); c.Done != 2 {
				t.Errorf("%s: %+v", trouble, c)
			}
		})
	}
}

func TestBlockedJobsRentNothingAfterARestart(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.requestModel(catalogue.Gated)
		w.submitMany(2, needsVideoModel)
		w.until("08:25")
		w.wantMachines(1, 0)

		w.leader = w.newLeader()
		w.submitMany(1, needsVideoModel)
		w.until("08:50")
		w.wantMachines(1, 0)
		w.wantObstacle(policy.ModelDenied, true)

		w.leader = w.newLeader()
		w.requestModel("")
		w.until("09:01")
		w.wantMachines(2, 1)
		if stored := w.tables.Operations().Renting.Blocked; len(stored.Jobs) != 0 {
			t.Errorf("still stored after the fix: %+v", stored)
		}
	})
}

func TestBlockedOvernightRendersRentNothingAfterARestart(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.requestModel(catalogue.Gated)
		job := w.newJob()
		needsVideoModel(&job)
		w.commit(&dailies.Ask{Wish: dailies.Wish{Job: job, Draft: "a.png", Guess: 60_000}})
		w.planNight(at("08:05"), at("15:00"))
		w.until("08:35")
		w.wantMachines(1, 0)

		w.leader = w.newLeader()
		w.until("09:05")
		w.wantMachines(1, 0)

		w.leader = w.newLeader()
		w.requestModel("")
		w.until("09:35")
		w.wantMachines(2, 0)
		if c, stored := w.counts(), w.tables.Operations().Renting.Blocked; c.Done != 1 || stored.Night != "" {
			t.Errorf("after the fix: jobs %+v, stored %+v", c, stored)
		}
	})
}

func TestBlockedJobsLeaveAClassWithThePlannedMachines(t *testing.T) {
	inClassWithTarget(t, 60, func(w *workshop) {
		w.requestModel(catalogue.Gated)
		w.submitMany(30, needsVideoModel)
		w.until("09:30")
		w.wantMachines(1, 1)
		w.wantObstacle(policy.ModelDenied, true)
		w.requestModel("")
		w.until("09:35")
		w.wantMachines(3, 3)
	})
}

func TestBlockedJobsWakeNothing(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.wakeAt("", 2)
		w.requestModel(catalogue.Gated)
		w.submitMany(1, needsVideoModel)
		woken := w.connect("woken", 0)
		w.until("08:05")
		woken.off = true
		w.submitMany(1, needsVideoModel)
		if n := w.leader.controller.Wake(); n != 0 {
			t.Errorf("%d machines are woken", n)
		}
		w.requestModel("")
		if n := w.leader.controller.Wake(); n != 2 {
			t.Errorf("%d machines are woken after the fix", n)
		}
	})
}

func TestRetriedDownloadKeepsItsMachineForHalfAnHour(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.requestModel(catalogue.Throttled)
		w.submitMany(1, needsVideoModel)
		w.until("08:30")
		w.wantMachines(1, 1)
		w.wantObstacle(policy.ModelDownloading, false)
		w.until("08:45")
		w.wantMachines(1, 0)
		w.wantObstacle(policy.ModelFailed, true)
	})
}

func TestModelWithoutALinkOrAValidFileIsALastingObstacle(t *testing.T) {
	for kind, command := range map[policy.ObstacleKind]cluster.Command{
		policy.ModelUnlinked: &catalogue.Put{Model: catalogue.Model{ID: videoModel, Wanted: 1}},
		policy.ModelUnusable: &catalogue.Hold{Holding: catalogue.Holding{Node: "studio", Copies: []catalogue.Copy{{ID: videoModel, Trouble: catalogue.Rotten}}}},
	} {
		inWorkshop(t, func(w *workshop) {
			w.modelTrouble = catalogue.Stalled
			w.connect("studio", 0)
			w.tick(step)
			w.commit(command)
			w.submitMany(1, needsVideoModel)
			w.wantObstacle(kind, true)
		})
	}
}

func TestMissingNodeLastsOnceTheGPUsHaveSettled(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.connect("studio", 0).classes = map[string]bool{}
		w.submit("Grain")
		w.tick(0)
		w.wantObstacle(policy.NeedsNode, false)
		w.tick(step)
		w.wantObstacle(policy.NeedsNode, true)
	})
}

func TestRestartedDownloadIsNotJudgedByTheLastFailure(t *testing.T) {
	inWorkshop(t, func(w *workshop) {
		w.turnOn(operations.RentingSettings{})
		w.requestModel(catalogue.Gated)
		w.submitMany(1, needsVideoModel)
		w.until("08:06")
		w.requestModel(catalogue.Gated) // The machine has yet to report the new attempt.
		w.tick(step)
		w.modelTrouble = catalogue.Throttled
		w.until("08:20")
		w.wantMachines(1, 1)
	})
}
