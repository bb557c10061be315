package models

import (
	"context"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
	"github.com/ahelme/comfyume/cluster/peer"
	"github.com/ahelme/comfyume/roles/library"
	"github.com/ahelme/comfyume/roles/library/dispatch"
)

const verbSignBucket peer.Verb = "models/sign-bucket"

// world adds the bucket's listing, which only the leader has, to World.
func (m *Models) world() dispatch.World {
	w := World(m.node)
	w.Bucket = m.bucket.Listing()
	return w
}

func (m *Models) listBucket(ctx context.Context) {
	if m.leads() == nil {
		m.bucket.Refresh(ctx)
	}
}

// serveBucketAddress only signs for a model that the machine has been told to download from the bucket.
func (m *Models) serveBucketAddress(ctx context.Context, who peer.Who, id catalogue.ID) (string, error) {
	if err := m.leads(); err != nil {
		return "", err
	}
	if m.dispatcher.OrderedFrom(who.Node, id) != library.Bucket {
		return "", cluster.Errorf(cluster.Forbidden, "this machine has not been told to download that model")
	}
	return m.bucket.Sign(ctx, id)
}

func (m *Models) requestBucketAddress(ctx context.Context, id catalogue.ID) (address string, err error) {
	if m.atLeader(ctx, verbSignBucket, id, &address) != nil { // A new leader has yet to repeat the order.
		return "", catalogue.NoAnswer
	}
	return address, nil
}
