package orders

import (
	"context"
	"fmt"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

func TestHandlersGetTypedRequests(t *testing.T) {
	verbs := api.Table{
		Op("a.pack", "pack", func(_ context.Context, in Pack) (string, error) { return fmt.Sprintln(in.Name, in.User, in.Zone), nil }, ""),
		Op("a.budget", "budget", func(_ context.Context, in Budget) (string, error) {
			return fmt.Sprintln(in.Currency, in.From, in.FromVerda), nil
		}, ""),
	}
	for verb, want := range map[string]string{"pack": "x ann 60\n", "budget": "x 5 false\n"} {
		o := status.Order{Verb: verb, Name: "x", User: "ann", Zone: 60, At: 5, Renting: &operations.RentingSettings{}}
		if got, err := Run(t.Context(), verbs, o); got != want || err != nil {
			t.Errorf("%s: got %q, %v; want %q", verb, got, err, want)
		}
	}
	if _, err := Run(t.Context(), verbs, status.Order{Verb: "other"}); cluster.CodeOf(err) != cluster.Invalid {
		t.Errorf("an unknown verb: %v", err)
	}
}
