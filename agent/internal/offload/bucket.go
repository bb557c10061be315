package offload

import (
	"context"
	"errors"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/peer"
)

// Bucket stores offloaded files. backups.Backups implements it.
type Bucket interface {
	// StoreID returns the bucket's identity, and fails if the bucket can't be used.
	StoreID(ctx context.Context) (string, error)
	// Offload uploads a file if necessary, reads it back and verifies it. It returns the StoreID.
	Offload(ctx context.Context, ref cluster.Ref) (store string, err error)
}

// Server is another storage server, which lends its bucket to servers that have none.
type Server interface {
	Bucket
	Describe(ctx context.Context) (Description, error)
}

// Description is a server's offloading configuration.
type Description struct {
	Enabled   bool `cbor:"1,keyasint"`
	HasBucket bool `cbor:"2,keyasint"`
}

const (
	verbDescribe peer.Verb = "offload-describe"
	verbStoreID  peer.Verb = "offload-store-id"
	verbOffload  peer.Verb = "offload-file"
)

// queryTimeout bounds a request that transfers no file.
const queryTimeout = 20 * time.Second

var errNoBucket = cluster.Errorf(cluster.Conflict, "Moving older files needs a backup bucket, and no online server has one. Connect a bucket first. A backup folder can't be used for this.")

// Serve answers the requests that Peer makes.
func (s *Service) Serve(server *peer.Server) {
	peer.Handle(server, verbDescribe, peer.CoreOnly, func(context.Context, peer.Who, struct{}) (Description, error) {
		return Description{Enabled: s.cfg.Host.Enabled(), HasBucket: s.cfg.Host.Bucket() != nil}, nil
	})
	peer.Handle(server, verbStoreID, peer.CoreOnly, func(ctx context.Context, _ peer.Who, _ struct{}) (string, error) {
		if own := s.cfg.Host.Bucket(); own != nil {
			return own.StoreID(ctx)
		}
		return "", errNoBucket
	})
	peer.Handle(server, verbOffload, peer.CoreOnly, func(ctx context.Context, _ peer.Who, ref cluster.Ref) (string, error) {
		if own := s.cfg.Host.Bucket(); own != nil && ref.Valid() {
			return own.Offload(ctx, ref)
		}
		return "", errNoBucket
	})
}

// Peer is a Server on the workshop's network.
type Peer struct {
	Client *peer.Client
	Node   cluster.NodeID
}

// Describe asks for the server's configuration.
func (p Peer) Describe(ctx context.Context) (d Description, err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, queryTimeout, peer.ErrStill)
	defer cancel()
	err = p.Client.Call(ctx, p.Node, verbDescribe, struct{}{}, &d)
	return d, err
}

// StoreID asks for the identity of the server's bucket.
func (p Peer) StoreID(ctx context.Context) (store string, err error) {
	err = p.Client.Call(ctx, p.Node, verbStoreID, struct{}{}, &store)
	return store, err
}

// Offload has the server put a file into its bucket. It gives up if the server stops responding.
func (p Peer) Offload(ctx context.Context, ref cluster.Ref) (store string, err error) {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	go func() {
		tick := time.NewTicker(queryTimeout)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return
			case <-tick.C:
				if _, err := p.Describe(ctx); err != nil {
					cancel(err)
				}
			}
		}
	}()
	err = p.Client.Call(ctx, p.Node, verbOffload, ref, &store)
	return store, err
}

var errBucketTimeout = cluster.Errorf(cluster.Unavailable, "The backup bucket isn't responding.")

// findBucket returns a bucket that is working now: this server's if it has one, otherwise another's.
func (s *Service) findBucket(ctx context.Context) (Bucket, error) {
	ctx, cancel := context.WithTimeout(ctx, queryTimeout)
	defer cancel()
	bucket := s.cfg.Host.Bucket()
	if bucket == nil {
		for _, other := range s.cfg.Host.Others() {
			if d, err := other.Describe(ctx); err == nil && d.HasBucket {
				bucket = other
				break
			}
		}
	}
	if bucket == nil {
		return nil, errNoBucket
	}
	_, err := bucket.StoreID(ctx)
	if errors.Is(err, context.DeadlineExceeded) {
		err = errBucketTimeout
	}
	return bucket, err
}

// Check fails unless files could be offloaded now.
func (s *Service) Check(ctx context.Context) error {
	_, err := s.findBucket(ctx)
	return err
}
