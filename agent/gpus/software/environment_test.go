package software

import (
	"context"
	"errors"
	"fmt"
	"log/slog"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/roles/gpu/install"
)

func TestSuspectIsReportedBeforeTheBlameIsConfirmed(t *testing.T) {
	e := operations.Environment{Name: "common", Packs: pins("grain other")}
	k := &Keeper{log: slog.New(slog.DiscardHandler), report: operations.Report{Tasks: map[string]operations.Progress{e.Key(): {Phase: operations.Starting}}}}
	failure := &startFailure{suspects: []operations.Fault{{Pack: "grain", Lines: []string{"KeyError"}}}}
	var sent operations.Progress
	var logged string
	d := &diagnosis{
		sameLibraries: func(context.Context, []operations.Pin, []operations.Pin) (bool, error) {
			sent, logged = k.report.Bounded().Tasks[e.Key()], fmt.Sprint(k.FailedStarts())
			return true, nil
		},
	}
	err := k.confirmBlame(t.Context(), e, d, failure, nil)
	if fmt.Sprint(sent.Warnings) != "[{grain [KeyError]}]" || !strings.Contains(logged, "grain") || !strings.Contains(logged, "KeyError") {
		t.Errorf("during the diagnosis, the report has %v and the log has %s", sent.Warnings, logged)
	}
	if sent.Failed || sent.Blames != "" || sent.Faults != nil {
		t.Errorf("a server could disable the pack on suspicion: %+v", sent)
	}
	if f, ok := errors.AsType[*install.Failure](err); !ok || f.Blames != "grain" {
		t.Fatalf("the diagnosis ended with %v", err)
	}
	if k.failed(e.Key(), err); k.report.Tasks[e.Key()].Warnings != nil {
		t.Error("the suspicion outlasts the diagnosis")
	}
}
