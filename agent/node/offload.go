package node

import (
	"context"

	"github.com/ahelme/comfyume/agent/internal/offload"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/copies"
	"github.com/ahelme/comfyume/cluster/status"
)

// Bucket is this server's backup targets. backups.Backups implements it.
type Bucket interface {
	offload.Bucket
	OpenOffloaded(context.Context, cluster.Ref) (blob.File, error)
}

// UseBucket lets this server store and read offloaded files in its own bucket.
func (c *Core) UseBucket(b Bucket) {
	c.readable.Store(&b)
	c.bucket.Store(&b)
}

// UseFolders lets this server only read offloaded files, from backup folders such as a copy of the bucket.
func (c *Core) UseFolders(b Bucket) {
	c.bucket.Store(nil)
	c.readable.Store(&b)
}

// UseNoTargets makes this server reach offloaded files through the other servers only.
func (c *Core) UseNoTargets() {
	c.bucket.Store(nil)
	c.readable.Store(nil)
}

// offloadedReader returns the reader of the files in the bucket.
func (c *Core) offloadedReader(s *Node) *copies.Offloaded {
	return &copies.Offloaded{
		Client: s.Client, Others: s.Holders,
		Size: func(ref cluster.Ref) (int64, bool) {
			f, ok := c.Machine.Offloaded(ref)
			return f.Size, ok
		},
		OpenBucket: func(ctx context.Context, ref cluster.Ref) (blob.File, error) {
			if b := c.readable.Load(); b != nil {
				return (*b).OpenOffloaded(ctx, ref)
			}
			return nil, copies.ErrNoBucket
		},
	}
}

// newOffloader returns the service that moves this server's files. The agent runs it once the
// bucket is known.
func (c *Core) newOffloader(s *Node) *offload.Service {
	return offload.New(offload.Config{Machine: c.Machine, Propose: c.Propose, Local: s.Blobs, Mirror: c.Mirror, Host: offloadHost{s}, Logger: s.cfg.Logger})
}

// offloadHost implements offload.Host.
type offloadHost struct{ *Node }

func (h offloadHost) Enabled() bool { return h.Core.OffloadEnabled != nil && h.Core.OffloadEnabled() }

func (h offloadHost) Bucket() offload.Bucket {
	if b := h.Core.bucket.Load(); b != nil {
		return *b
	}
	return nil
}

func (h offloadHost) Others() (others []offload.Server) {
	for _, id := range h.Holders() {
		others = append(others, offload.Peer{Client: h.Client, Node: id})
	}
	return others
}

// addOffloaded adds the files that this server streams from the bucket to its report.
func (s *Node) addOffloaded(space *status.Space) {
	if space != nil && space.Keeper {
		now := s.Core.Offload.Status()
		space.Offloaded, space.OffloadedBytes, space.OffloadProblem = now.Files, now.Bytes, now.Problem
	}
}
