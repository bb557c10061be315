package plan

import (
	"io"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// printingAgent keeps what a command prints.
type printingAgent struct {
	fakeAgent
	printed *strings.Builder
}

func (a printingAgent) Show(_ any, write func(io.Writer)) error {
	write(a.printed)
	return nil
}

func TestRentListShowsWhyAMachineFailed(t *testing.T) {
	agent := printingAgent{fakeAgent{answer: func(_ status.Order, p *status.Plan) error {
		p.Renting.Machines = []status.RentedMachine{{Rented: operations.Rented{Name: "gpu", Failure: "CUDA could not start.", Log: "Traceback\nError 304"}}}
		return nil
	}}, &strings.Builder{}}
	err := (&rentList{}).Run(t.Context(), agent, status.View{})
	if want := "gpu: CUDA could not start.\n  Traceback\n  Error 304\n"; err != nil || !strings.Contains(agent.printed.String(), want) {
		t.Errorf("got %q and %v, want %q", agent.printed, err, want)
	}
}
