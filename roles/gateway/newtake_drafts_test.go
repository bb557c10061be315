package gateway_test

import (
	"net/url"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway"
)

const (
	fortySteps = `[{"node":"2","widget":"steps","value":"40"}]`
	asDraft    = withFixedSeed + `,"full_size":` + fortySteps
)

func TestDraftIsRenderedInFullOnce(t *testing.T) {
	w := openDesk(t, nil)
	draft := w.finish(w.create(200, asDraft).Jobs[0])
	now := `"in_full":true,"take":` + quoted(draft.ID)
	tonight := now + `,"overnight":true`
	refusedAgain := func() {
		t.Helper()
		w.refused(409, now, "already has a full render")
		w.refused(409, tonight, "already has a full render")
	}
	w.refused(400, now+`,"new_seeds":true`, "keeps its draft's seed")
	w.refused(400, fromTemplate+`,"in_full":true`, "Only a draft")
	w.refused(400, fromTemplate+`,"full_size":[`+stillValue+`]`, "only set numbers")
	waiting := w.create(200, tonight).Jobs[0]
	refusedAgain()
	w.post(bob, "/workshop/dailies/"+waiting+"/remove", "{}").want(t, 200)
	id := w.create(200, now).Jobs[0]
	refusedAgain()
	if in := w.inputs(id); in["2.steps"] != "40" || in["2.seed"] != "77" {
		t.Errorf("the full render has %v", in)
	}
	if full := w.finish(id); !draft.Draft || full.Draft || full.FinalOf != draft.ID || full.ShotID != draft.ShotID {
		t.Errorf("the full render of %+v is %+v", draft, full)
	}
	refusedAgain()
}

func TestVariationsAndRepeatsOfADraftAreDrafts(t *testing.T) {
	w := openDesk(t, nil)
	w.post(bob, "/jobs/"+w.create(200, asDraft).Jobs[0]+"/cancel", "{}").want(t, 200)
	draft := w.finish(w.create(200, withFixedSeed).Jobs[0])
	vary := `"new_seeds":true,"take":` + quoted(draft.ID)
	if same, resized := w.finish(w.create(200, vary).Jobs[0]), w.finish(w.create(200, vary+`,"values":`+fortySteps).Jobs[0]); !draft.Draft || !same.Draft || resized.Draft {
		t.Errorf("queued again: %+v, varied: %+v, at full size: %+v", draft, same, resized)
	}
}

func TestFullRenderReplacesItsDraftOnlyWhileChosen(t *testing.T) {
	w := openDesk(t, nil)
	draft := w.finish(w.create(200, asDraft).Jobs[0])
	full := w.finish(w.create(200, `"in_full":true,"take":`+quoted(draft.ID)).Jobs[0])
	for _, chosen := range []deskTake{draft, full, draft} {
		w.post(bob, "/workshop/takes/mark", `{"mark":"star","ids":[`+quoted(chosen.ID)+`]}`).want(t, 200)
		w.post(bob, "/workshop/film/shot", `{"id":`+quoted(draft.ShotID)+`,"chosen":`+quoted(chosen.ID)+`}`).want(t, 200)
		if all := w.readCut(bob).Sources; all[0].FinalOf+all[1].FinalOf != chosen.FinalOf {
			t.Errorf("with take %d chosen, the cut's sources are %+v", chosen.N, all)
		}
	}
}

type hourlyAllowance struct{}

func (hourlyAllowance) TimeLimits(cluster.User) (time.Duration, int64) { return time.Hour, 1234 }

func TestEstimateCountsQueuedJobsAgainstTheAllowance(t *testing.T) {
	w := openDesk(t, func(c *gateway.Config) { c.Allowances = hourlyAllowance{} })
	draft := w.finish(w.create(200, asDraft).Jobs[0])
	before := w.form("template=two_passes.json&values=" + url.QueryEscape(fortySteps)).Estimate
	id := w.create(200, `"in_full":true,"take":`+quoted(draft.ID)).Jobs[0]
	if small, large := w.job(bob, draft.Job).Recipe.Work, w.job(bob, id).Recipe.Work; small.Family != large.Family || small.Steps != 4 || large.Steps != 40 {
		t.Errorf("the jobs are measured as %+v and %+v", small, large)
	}
	if after := w.form("in_full=1&take=" + draft.ID).Estimate; after.GPU == 0 || after.GPU != before.GPU || after.Allowance != before.Allowance-before.GPU || after.FinishBy != 1234 {
		t.Errorf("queueing changed the estimate from %+v to %+v", before, after)
	}
}
