package operator

import (
	"testing"

	"github.com/ahelme/comfyume/cluster/status"
)

func TestOrdersThatWouldDoMoreThanWasMeantAreRefused(t *testing.T) {
	for _, c := range []struct {
		order   status.Order
		refused bool
	}{
		{status.Order{Verb: "rehearsal/begin", DryRun: true}, true},
		{status.Order{Verb: "timetable/day", DryRun: true}, true},
		{status.Order{Verb: status.VerbStartCheck, DryRun: true}, true},
		{status.Order{Verb: "rehearsal/begin", Name: "rain"}, true},
		{status.Order{Verb: "renting/off", Name: "gpu-1"}, true},
		{status.Order{Verb: "renting/rent", DryRun: true}, false},
		{status.Order{Verb: status.VerbMoveDay, DryRun: true}, false},
		{status.Order{DryRun: true}, false},
		{status.Order{Verb: "timetable/skip", Step: 1, Name: "end", Amount: "1 EUR"}, false},
	} {
		op, known := new(Operator).verbs().Find(c.order.Verb)
		if err := checkIgnored(op, c.order); !known || (err != nil) != c.refused {
			t.Errorf("%+v: known %t, error %v", c.order, known, err)
		}
	}
}
