package peer

import (
	"context"

	"golang.org/x/sync/errgroup"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
)

const verbDeliver Verb = "work/deliver"

// deliverer is a Scheduler that takes files from workspaces, as queue.Scheduler does.
type deliverer interface {
	Deliver(ctx context.Context, l jobs.Lease, batch []files.Series) (answers []files.Delivery, index uint64, err error)
}

type deliverRequest struct {
	Lease jobs.Lease     `cbor:"1,keyasint"`
	Batch []files.Series `cbor:"2,keyasint"`
}

type deliverResponse struct {
	Answers []files.Delivery `cbor:"1,keyasint"`
	Index   uint64           `cbor:"2,keyasint"`
}

// Deliver offers series of files to the leader and records those that are stored. The error is
// NotFound if the leader is too old for it.
func (w Work) Deliver(ctx context.Context, l jobs.Lease, batch []files.Series) ([]files.Delivery, uint64, error) {
	in := deliverRequest{l, batch}
	var out deliverResponse
	err := w.at(ctx, verbDeliver, in, &out, func(ctx context.Context) (err error) {
		out, err = deliver(ctx, w.Local, in)
		return err
	})
	return out.Answers, out.Index, err
}

func deliver(ctx context.Context, s Scheduler, in deliverRequest) (out deliverResponse, err error) {
	d, ok := s.(deliverer)
	if !ok {
		return out, cluster.Errorf(cluster.NotFound, "this machine does not support the %q request", verbDeliver)
	}
	out.Answers, out.Index, err = d.Deliver(ctx, in.Lease, in.Batch)
	return out, err
}

func (c WorkConfig) serveDeliveries(s *Server, own func(Who, jobs.Lease) error) {
	Handle(s, verbDeliver, Workers, func(ctx context.Context, who Who, in deliverRequest) (deliverResponse, error) {
		if err := own(who, in.Lease); err != nil {
			return deliverResponse{}, err
		}
		if err := files.CheckBatch(in.Batch); err != nil {
			return deliverResponse{}, err
		}
		if err := c.checkSizes(ctx, who, in.Batch); err != nil {
			return deliverResponse{}, err
		}
		return deliver(ctx, c.Scheduler, in)
	})
}

// checkSizes compares the sizes that a worker claims with the stored files. It checks several at
// once, because a leader that stores no files has to ask another server about each.
func (c WorkConfig) checkSizes(ctx context.Context, who Who, batch []files.Series) error {
	var group errgroup.Group
	group.SetLimit(16)
	kept := func(ref cluster.Ref) (int64, bool) { return c.kept(ctx, ref) }
	for i := range batch {
		for _, f := range batch[i].Files {
			group.Go(func() error { return who.outputs([]files.NewOutput{{Name: f.Name, Ref: f.Ref, Size: f.Size}}, kept) })
		}
	}
	return group.Wait()
}
