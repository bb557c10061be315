package plan

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestAMissingExchangeRateNamesItsFlag(t *testing.T) {
	for missing, want := range map[string]bool{status.MissingRate: true, "": false} {
		refusal := &cluster.Error{Code: cluster.Invalid, Message: "Enter a value.", Missing: missing}
		agent := fakeAgent{answer: func(status.Order, *status.Plan) error { return refusal }}
		_, err := order(t.Context(), agent, status.Order{Verb: "cost/budget"})
		if cluster.CodeOf(err) != cluster.Invalid || strings.Contains(err.Error(), "--rate") != want {
			t.Errorf("%q: got %v", missing, err)
		}
	}
}

func TestTrialIsRecognisedByItsPurpose(t *testing.T) {
	for _, c := range []struct {
		purpose status.Purpose
		words   string
		want    bool
	}{
		{status.PurposeTrial, "any wording", true},
		{status.PurposeSetUp, "0.33.0 failed", false},
		{"", "0.33.0 (trial): failed", true},
		{"", "switching to 0.29.0: failed", false},
	} {
		if got := installsTrial(status.SetUp{Task: status.Task{Words: c.words}, Purpose: c.purpose}, "0.33.0"); got != c.want {
			t.Errorf("%+v: got %v", c, got)
		}
	}
}
