package course

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/courses"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestTheReplyListsWhatIsStillBilled(t *testing.T) {
	machine := status.Billed{Name: "gpu1", Kind: status.BilledMachine, Price: jobs.Price{Hour: 700_000, Currency: "EUR"}, Advice: "Delete it."}
	for want, info := range map[string]courses.Info{
		"gpu1 machine 0.70 EUR 16.80 EUR Delete it.":          {Billed: []status.Billed{machine}},
		"ours deployment unknown unknown":                     {Billed: []status.Billed{{Name: "ours", Kind: status.BilledDeployment}}},
		"could not check what is still being billed: timeout": {BilledError: "timeout"},
	} {
		var out strings.Builder
		if printBilled(&out, info); !strings.HasSuffix(strings.Join(strings.Fields(out.String()), " "), want) {
			t.Errorf("got %q, want %q", out.String(), want)
		}
	}
}
