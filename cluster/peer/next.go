package peer

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/jobs"
)

const verbNext Verb = "work/next"

// forecaster is a Scheduler that can predict a worker's next job, as queue.Scheduler does.
type forecaster interface {
	NextModels(ctx context.Context, l jobs.Lease) ([]string, error)
}

// NextModels returns the models of the job that will probably follow this one on its worker. The
// error is NotFound if the leader is too old to say.
func (w Work) NextModels(ctx context.Context, l jobs.Lease) (names []string, err error) {
	err = w.at(ctx, verbNext, l, &names, func(ctx context.Context) error {
		names, err = nextModels(ctx, w.Local, l)
		return err
	})
	return names, err
}

func nextModels(ctx context.Context, s Scheduler, l jobs.Lease) ([]string, error) {
	f, ok := s.(forecaster)
	if !ok {
		return nil, cluster.Errorf(cluster.NotFound, "this machine does not support the %q request", verbNext)
	}
	return f.NextModels(ctx, l)
}
