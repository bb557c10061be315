package offload

import (
	"context"
	"errors"

	"github.com/dustin/go-humanize"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/state"
)

// bringBack copies offloaded files to the disk for as long as that doesn't make it short, and
// deletes their records. Other servers then mirror them as usual.
func (s *Service) bringBack(ctx context.Context) error {
	records := s.cfg.Machine.OffloadedInUse()
	if len(records) == 0 {
		return nil
	}
	for _, other := range s.cfg.Host.Others() {
		// Servers may have been started with different flags. They must not undo each other's work.
		if d, err := other.Describe(ctx); err != nil || d.Enabled {
			return err
		}
	}
	var failure error
	var leftBehind int64
	for _, f := range records {
		if ctx.Err() != nil || s.cfg.Host.Enabled() {
			return nil
		}
		switch err := s.restore(ctx, f); cluster.CodeOf(err) {
		case "":
		case cluster.NoSpace:
			leftBehind += f.Size
		case cluster.Internal, cluster.NotFound: // Other files may still work.
			failure = err
		default:
			return err
		}
	}
	if failure == nil && leftBehind > 0 {
		failure = cluster.Errorf(cluster.NoSpace, "The disk doesn't have room to bring back the last %s from the backup bucket. Delete files or enlarge the disk.", humanize.Bytes(uint64(leftBehind)))
	}
	return failure
}

func (s *Service) restore(ctx context.Context, f state.OffloadedFile) error {
	local, err := s.cfg.Local.Open(ctx, f.Ref) // verifies a copy that is already here
	if err == nil {
		err = local.Close()
	} else {
		err = s.download(ctx, f)
	}
	if err != nil {
		return err
	}
	return s.commit(ctx, &state.ForgetOffloaded{Files: []state.OffloadedFile{f}})
}

func (s *Service) download(ctx context.Context, f state.OffloadedFile) error {
	over, err := s.excess(blob.ShortAt, f.Size)
	if err != nil {
		return err
	}
	if over > 0 {
		return cluster.Errorf(cluster.NoSpace, "no room for file %s", f.Ref.Short())
	}
	remote, err := s.cfg.Mirror.Open(ctx, f.Ref)
	if err != nil {
		return err
	}
	got, _, err := s.cfg.Local.Put(ctx, remote, f.Size)
	if err == nil && got != f.Ref {
		err = cluster.Errorf(cluster.Internal, "The backup bucket's copy of file %s is corrupt.", f.Ref.Short())
	}
	return errors.Join(err, remote.Close())
}
