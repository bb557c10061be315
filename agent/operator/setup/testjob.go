package setup

import (
	"context"
	"strings"

	"github.com/ahelme/comfyume/agent/internal/api"
	"github.com/ahelme/comfyume/agent/operator/internal/orders"
	"github.com/ahelme/comfyume/agent/operator/world"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/operations"
	"github.com/ahelme/comfyume/cluster/status"
)

// TestJobs runs a machine's first job on request, without waiting for the workshop's models.
type TestJobs struct{ Desk *Desk }

// Verbs returns the operation for the test job.
func (t TestJobs) Verbs() api.Table {
	return api.Table{orders.Op("machines.test", status.VerbTestJob, t.Advance,
		"Run one small job on the named machine. Repeat the request to follow the job.", &jobs.Submit{}).Needs("name")}
}

// Do runs the operation that an order's verb selects.
func (t TestJobs) Do(ctx context.Context, o status.Order) (string, error) {
	return orders.Run(ctx, t.Verbs(), o)
}

// Advance starts the named machine's test job, or reports its state.
func (t TestJobs) Advance(ctx context.Context, o orders.Named) (string, error) {
	m, err := reports.FindNode(t.Desk.Machines(), o.Name, func(m world.Machine) (string, cluster.NodeID) { return m.Name, m.ID })
	if err != nil {
		return "", err
	}
	if t.Desk.NoGPU(m) {
		return "", cluster.Errorf(cluster.Conflict, "%s is reserved for paid services, so it can't run the test job.", m.Name)
	}
	switch task := t.Desk.prove(ctx, m, true); {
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
