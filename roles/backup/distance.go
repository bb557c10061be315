package backup

import (
	"context"
	"log/slog"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

const (
	// distantRead is about one round trip between Europe and Australia.
	distantRead = 250 * time.Millisecond
	// timedReads allows for the first one having to connect, and for one that is slow by chance.
	timedReads   = 3
	timedTimeout = 4 * time.Second
)

// IsDistant reports whether even the smallest read from a target is as slow as one from another continent.
func IsDistant(ctx context.Context, t Target) bool {
	v, err := New(Config{Target: t, Logger: slog.New(slog.DiscardHandler)})
	return err == nil && isAlwaysSlow(ctx, func(ctx context.Context) error {
		_, err := small(ctx, v.shelf, markerFile)
		return err
	})
}

// isAlwaysSlow is false if a read fails, which says nothing about distance. A missing file is an answer.
func isAlwaysSlow(ctx context.Context, read func(context.Context) error) bool {
	ctx, cancel := context.WithTimeout(ctx, timedTimeout)
	defer cancel()
	for range timedReads {
		began := time.Now()
		err := read(ctx)
		if time.Since(began) < distantRead || err != nil && cluster.CodeOf(err) != cluster.NotFound {
			return false
		}
	}
	return true
}
