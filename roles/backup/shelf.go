package backup

import (
	"context"
	"io"
	"time"
)

// shelf holds objects by name ("blobs/ab/abcdef..."). All methods are safe for
// concurrent use. What is not there is NotFound; a shelf that is out of reach
// Unavailable.
type shelf interface {
	// Put stores size bytes, whole or not at all, in the place of what is there. Sum
	// is their sha256; other bytes are refused. What Put returned from without error
	// survives a power cut.
	Put(ctx context.Context, name string, from io.ReaderAt, size int64, sum string) error
	// Create stores a small object unless the name is taken, which is Conflict.
	Create(ctx context.Context, name string, data []byte) error
	// Open reads an object. Its bytes are not checked.
	Open(ctx context.Context, name string) (io.ReadCloser, int64, error)
	// OpenAt reads an object from an offset before its end.
	OpenAt(ctx context.Context, name string, offset int64) (io.ReadCloser, error)
	// Size returns an object's size. It gives up sooner than the other methods, because a person may be waiting.
	Size(ctx context.Context, name string) (int64, error)
	// Walk visits each object whose name has the prefix, at least once. Stored is by the target's clock.
	Walk(ctx context.Context, prefix string, visit func(name string, size int64, stored time.Time)) error
	// Move gives an object another name.
	Move(ctx context.Context, from, to string) error
	// Remove drops one; one that is not there is no error.
	Remove(ctx context.Context, name string) error
}

// maxSmall bounds an object that is read as a whole (a manifest, a marker), in bytes.
const maxSmall = 256 << 20

// small reads a whole object.
func small(ctx context.Context, s shelf, name string) ([]byte, error) {
	r, _, err := s.Open(ctx, name)
	if err != nil {
		return nil, err
	}
	defer r.Close()
	return io.ReadAll(io.LimitReader(r, maxSmall))
}

// listSizes lists the objects whose names have the prefix.
func listSizes(ctx context.Context, s shelf, prefix string) (map[string]int64, error) {
	all := map[string]int64{}
	if err := s.Walk(ctx, prefix, func(name string, size int64, _ time.Time) { all[name] = size }); err != nil {
		return nil, err
	}
	return all, nil
}
