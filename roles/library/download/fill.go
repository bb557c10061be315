package download

import (
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/hex"
	"errors"
	"io"
	"time"

	"golang.org/x/sync/errgroup"
	"golang.org/x/time/rate"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

const (
	streams    = 16 // hubs give one connection a tenth of what a rented machine's line takes
	bufferSize = 256 << 10
	stallAfter = 30 * time.Second
	tries      = 3 // of a range, in a row without a byte
)

// Source opens the bytes from..to-1, until ctx ends. whole says that it sends all of the file instead.
type Source func(ctx context.Context, from, to int64) (body io.ReadCloser, whole bool, err error)

// NewLimit bounds the bytes a second of all Fills that share it. At first it is none.
func NewLimit() *rate.Limiter { return rate.NewLimiter(rate.Inf, bufferSize) }

var errNoRanges = errors.New("the source does not support range requests")

// Fill fetches what is lacking, flushes the file and returns the SHA-256 of what stands in it.
// catalogue.TroubleOf names its errors.
func (f *File) Fill(ctx context.Context, from Source, limit *rate.Limiter) (cluster.Ref, error) {
	sum := sha256.New()
	both, ctx := errgroup.WithContext(ctx)
	both.Go(func() error { return f.Send(ctx, sum, 0, f.size) })
	both.Go(func() error {
		err := f.ranges(ctx, from, limit)
		if errors.Is(err, errNoRanges) {
			err = f.pull(ctx, from, limit, 0, len(f.pieces)-1)
		}
		if err != nil {
			return err
		}
		return f.data.Sync()
	})
	if err := both.Wait(); err != nil {
		return "", err
	}
	return cluster.Ref(hex.EncodeToString(sum.Sum(nil))), nil
}

func (f *File) ranges(ctx context.Context, from Source, limit *rate.Limiter) error {
	all, ctx := errgroup.WithContext(ctx)
	all.SetLimit(streams)
	for i := range f.pieces {
		all.Go(func() error { return f.insist(ctx, from, limit, i) })
	}
	return all.Wait()
}

// insist asks again for a range that broke off or stands still.
func (f *File) insist(ctx context.Context, from Source, limit *rate.Limiter, i int) error {
	for vain := 0; ctx.Err() == nil; {
		before, end := f.lacks(i)
		if before == end {
			return nil
		}
		err := f.pull(ctx, from, limit, i, i)
		if now, _ := f.lacks(i); now > before {
			vain = 0
		} else {
			vain++
		}
		if t := catalogue.TroubleOf(err); t != catalogue.Stalled && t != catalogue.NoAnswer || errors.Is(err, errNoRanges) || vain == tries {
			return err
		}
		select {
		case <-time.After(time.Duration(vain) * time.Second):
		case <-ctx.Done():
		}
	}
	return context.Cause(ctx)
}

// pull fills the pieces first..last with one request.
func (f *File) pull(ctx context.Context, from Source, limit *rate.Limiter, first, last int) error {
	ctx, cancel := context.WithCancelCause(ctx)
	defer cancel(nil)
	still := time.AfterFunc(stallAfter, func() { cancel(catalogue.Stalled) })
	defer still.Stop()
	at, _ := f.lacks(first)
	_, end := f.lacks(last)
	body, whole, err := from(ctx, at, end)
	if err != nil {
		return cmp.Or(context.Cause(ctx), err)
	}
	defer body.Close()
	if whole {
		if at = 0; last-first+1 < len(f.pieces) {
			return errNoRanges
		}
	}
	buf := make([]byte, bufferSize)
	for at < end {
		i := int(at / f.piece)
		lacks, upTo := f.lacks(i)
		if at < lacks { // it has come before
			upTo = lacks
		}
		still.Reset(stallAfter)
		n, broke := body.Read(buf[:min(bufferSize, upTo-at)])
		still.Stop()
		if at == lacks {
			if err := f.add(i, buf[:n]); err != nil {
				return err
			}
		}
		if at += int64(n); at == upTo {
			writeOut(f.data, int64(i)*f.piece, at)
		}
		if err := cmp.Or(limit.WaitN(ctx, n), broke); err != nil && at < end {
			return cmp.Or(context.Cause(ctx), err)
		}
	}
	return nil
}
