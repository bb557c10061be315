package operator

import (
	"errors"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"github.com/ahelme/comfyume/cluster/cure"
)

func TestOnlyLastingFailuresAreShown(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var f failures
		broken := errors.New("the disk is full")
		f.record("cost", broken)
		if len(f.problems()) != 0 {
			t.Error("a first failure is shown")
		}
		time.Sleep(reportAfter)
		f.record("cost", broken)
		if all := f.problems(); len(all) != 1 || !strings.Contains(all[0].What, "the cost task is failing: the disk is full") {
			t.Errorf("after %s: %+v", reportAfter, all)
		}
		f.record("cost", nil)
		if all := f.problems(); len(all) != 0 {
			t.Errorf("after a success: %+v", all)
		}
	})
}

func TestRefusedWakeIsShownWithItsOwnAdvice(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		var o Operator
		refusal := errors.New("the serverless platform returned HTTP 404")
		o.Woke(refusal)
		time.Sleep(reportAfter)
		o.Woke(refusal)
		if all := o.failures.problems(); len(all) != 1 || !strings.Contains(all[0].What, "HTTP 404") || all[0].Cure != cure.CheckWake.Say() {
			t.Errorf("got %+v", all)
		}
	})
}
