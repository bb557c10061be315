package plan

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestAMissingExchangeRateNamesItsFlag(t *testing.T) {
	for refusal, want := range map[string]bool{"Enter the value of 1 EUR in AUD " + status.RateNeeded: true, "Enter an amount.": false} {
		agent := fakeAgent{answer: func(status.Order, *status.Plan) error { return cluster.Errorf(cluster.Invalid, "%s", refusal) }}
		_, err := order(t.Context(), agent, status.Order{Verb: "cost/budget"})
		if cluster.CodeOf(err) != cluster.Invalid || strings.Contains(err.Error(), "--rate") != want {
			t.Errorf("%q: got %v", refusal, err)
		}
	}
}
