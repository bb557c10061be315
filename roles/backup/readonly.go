package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// ReadOnlyBucket is a listed bucket of plain files. It has no way to write, whatever its keys allow.
type ReadOnlyBucket struct {
	Target Target           // for R2, in the jurisdiction that worked
	Files  map[string]int64 // sizes, by name below the target's folder

	client *bucket
}

// ListReadOnly lists a bucket from BucketTarget.
func ListReadOnly(ctx context.Context, t Target) (*ReadOnlyBucket, error) {
	ctx, cancel := context.WithTimeout(ctx, probeTimeout)
	defer cancel()
	t.retryDelay /= 8
	_, b, err := findJurisdiction(t, func(t Target) (*ReadOnlyBucket, error) { return listReadOnly(ctx, t) })
	return b, err
}

func listReadOnly(ctx context.Context, t Target) (*ReadOnlyBucket, error) {
	client, err := newBucket(t, slog.New(slog.DiscardHandler))
	if err != nil {
		return nil, err
	}
	files, err := listSizes(ctx, client, "")
	if err != nil {
		return nil, err
	}
	return &ReadOnlyBucket{Target: t, Files: files, client: client}, nil
}

// Sign returns an address that downloads one file for a limited time. Never store or log it.
func (b *ReadOnlyBucket) Sign(ctx context.Context, name string, validFor time.Duration) (string, error) {
	address, err := b.client.core.PresignedGetObject(ctx, b.Target.bucket, b.client.at(name), validFor, nil)
	if err != nil {
		return "", cluster.Errorf(cluster.Internal, "could not sign an address for %q", name)
	}
	return address.String(), nil
}
