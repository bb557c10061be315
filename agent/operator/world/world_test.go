package world

import (
	"strings"
	"testing"

	"github.com/ahelme/comfyume/agent/internal/nodetest"
	"github.com/ahelme/comfyume/cluster/operations"
)

func TestConcurrentEditsAreBothKept(t *testing.T) {
	nodetest.Run(t, func(t *testing.T, c *nodetest.Cluster) {
		core := c.StartServer("a").Core
		w := World{Machine: core.Machine, Propose: core.Propose}
		other := func(s *operations.Software) error { s.Version = "v0.29.0"; return nil }
		err := w.EditSoftware(t.Context(), operations.DidTry, "", func(s *operations.Software) error {
			s.Trial = "v0.30.0"
			return w.EditSoftware(t.Context(), operations.DidTry, "", other) // On the retry this changes nothing, and so commits nothing.
		})
		if got := w.Operations().Software; err != nil || got.Version != "v0.29.0" || got.Trial != "v0.30.0" || got.Revision != 2 {
			t.Errorf("got %+v, %v", got, err)
		}
	})
}

func TestEstimateCountsOnlyTheRemainingPhases(t *testing.T) {
	for _, tt := range []struct {
		phase         operations.Phase
		elapsed, want int64
	}{
		{operations.Packages, 0, 240},
		{operations.Libraries, 20, 135},
		{operations.Libraries, 200, 35},
		{operations.Libraries, 400, 0}, // Too late for an estimate.
		{operations.Unpack, 10, 65},    // Unpacking replaces the installation.
		{operations.Ready, 0, 0},
	} {
		if got := Task("gpu", operations.Progress{Phase: tt.phase, Seconds: tt.elapsed}); got.Left != tt.want {
			t.Errorf("%+v: got %+v", tt, got)
		}
	}
}

func TestEveryFailedPhaseHasAdvice(t *testing.T) {
	for _, name := range operations.Phases() {
		got := Task("gpu", operations.Progress{Phase: name, Failed: true, Lines: []string{"error"}})
		if name != operations.Ready && (got.Cure == "" || strings.Contains(got.Cure, "%!") || len(got.Lines) != 1) {
			t.Errorf("phase %s lacks advice or output: %+v", name, got)
		}
	}
}
