package setup

import (
	"context"
	"strings"

	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// TestJobs runs a machine's first job on request, without waiting for the workshop's models.
type TestJobs struct{ Desk *Desk }

// Do carries out status.VerbTestJob.
func (t TestJobs) Do(ctx context.Context, o status.Order) (string, error) {
	if o.Verb != status.VerbTestJob {
		return "", world.Unknown(o)
	}
	m, err := reports.FindNode(t.Desk.Machines(), o.Name, func(m world.Machine) (string, cluster.NodeID) { return m.Name, m.ID })
	if err != nil {
		return "", err
	}
	if t.Desk.NoGPU(m) {
		return "", cluster.Errorf(cluster.Conflict, "%s is reserved for paid services, so it can't run the test job.", m.Name)
	}
	switch task := t.Desk.prove(ctx, m); {
	case task.Phase == operations.Ready:
		return status.TestJobFinished, nil
	case task.Failed:
		return "", cluster.Errorf(cluster.Conflict, "The test job failed on %s: %s", m.Name, strings.Join(task.Lines, " "))
	case len(m.Ready()) == 0:
		return "Waiting for ComfyUI to start.", nil
	}
	return "Running the test job.", nil
}

// Round does nothing: each order moves its job on.
func (TestJobs) Round(context.Context) error { return nil }

// Show adds nothing.
func (TestJobs) Show(*status.Plan, status.Order) {}

// Concerns are none.
func (TestJobs) Concerns() []status.Problem { return nil }
