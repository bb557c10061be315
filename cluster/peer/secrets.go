package peer

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// secretsRequest asks for a job's tokens. Workers of earlier releases send only the lease.
type secretsRequest struct {
	jobs.Lease
	// StartsFirst promises that the worker commits Started before it sends a paid job to ComfyUI.
	StartsFirst bool `cbor:"20,keyasint,omitempty"`
}

// secrets hands a job's tokens to its worker. No job can be charged without them, so this is also where
// the leader guards against second charges that a worker cannot prevent.
func (c WorkConfig) secrets(ctx context.Context, in secretsRequest) (t tokens, err error) {
	var row jobs.Job
	c.Table.Jobs(func(table *jobs.Table) {
		row, _ = table.Job(in.Job)
		err = table.CheckLease(in.Lease)
	})
	if err != nil || row.Secrets == "" {
		return t, err
	}
	if row.APINodes && (c.Inherited != nil && c.Inherited(row) || c.ForkedAt != nil && row.Created <= c.ForkedAt()) {
		return t, c.failInherited(ctx, in.Lease)
	}
	if t, err = c.askGateway(ctx, &row); err == nil && t.Found && row.APINodes && !in.StartsFirst {
		_, err = c.Scheduler.Started(ctx, in.Lease)
	}
	if err != nil {
		return tokens{}, err
	}
	return t, nil
}

// failInherited ends a paid job that was queued before a restore or takeover, because the lost server may
// have run it. It returns the error for the worker.
func (c WorkConfig) failInherited(ctx context.Context, l jobs.Lease) error {
	if _, err := c.Propose.Propose(ctx, &jobs.Started{Lease: l}, &jobs.Requeue{Lease: l, Reason: jobs.Because(jobs.WhySalvaged)}); err != nil {
		return err
	}
	return cluster.Errorf(cluster.Stale, "job %s may have run before the workshop data was restored", l.Job)
}

// askGateway asks the gateway that took the job in.
func (c WorkConfig) askGateway(ctx context.Context, j *jobs.Job) (t tokens, err error) {
	if j.Secrets == c.Self {
		if c.Secrets != nil {
			t.Tokens, t.Found = c.Secrets(ctx, j.ID)
		}
		return t, nil
	}
	err = c.Client.Call(ctx, j.Secrets, verbTokens, j.ID, &t)
	if cluster.CodeOf(err) == cluster.Unavailable {
		return tokens{}, nil // its memory is gone with it, or soon will be: the job is held
	}
	return t, err
}
