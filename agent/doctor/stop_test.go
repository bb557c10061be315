package doctor

import (
	"testing"

	"github.com/ahelme/comfyume/agent/attention"
	"github.com/ahelme/comfyume/cluster/condition"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestASpentBudgetIsTheFirstAdvice(t *testing.T) {
	raise := cure.RaiseBudget.Say()
	view, _ := checkView(status.View{}, attention.Supply{BudgetSpent: true})
	w := ward{View: view}
	w.add(condition.ClockWrong, condition.Args{Node: "mello"})
	w.workers()
	w.attention()
	if got := sum(w.found, workshopReady, workshopNotReady).Findings; len(got) != 2 || got[0].Cure != raise {
		t.Errorf("got\n%s", lines(got))
	}
}
