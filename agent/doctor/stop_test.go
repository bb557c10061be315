package doctor

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestASpentBudgetIsTheFirstAdvice(t *testing.T) {
	raise := cure.RaiseBudget.Say()
	w := ward{View: status.View{
		Head:      status.Head{Stopped: &status.Stop{Cause: status.StopBudgetSpent, Cure: raise}},
		Attention: []status.Problem{{Level: status.Fail, Cause: "budget#100", Cure: raise}},
	}}
	w.note(status.Fail, "clock", "mello", "wrong", "set it")
	w.workers()
	w.attention()
	if got := sum(w.found, workshopReady, workshopNotReady).Findings; len(got) != 2 || got[0].Cure != raise {
		t.Errorf("got\n%s", lines(got))
	}
}
