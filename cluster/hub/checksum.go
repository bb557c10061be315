package hub

import (
	"context"
	"crypto/sha256"
	"encoding/hex"
	"io"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/catalogue"
)

// Checksum downloads a file of a known size, without storing it, and returns its SHA-256 checksum.
// It resumes after an interruption, and gives up on a source that averages less than 1 MB/s.
func (c *Client) Checksum(ctx context.Context, l Link, size int64) (cluster.Ref, error) {
	ctx, cancel := context.WithTimeout(ctx, time.Minute+time.Duration(size)*time.Microsecond)
	defer cancel()
	l, sum := l.Via(NewRoute()), sha256.New()
	for done := int64(0); done < size; {
		body, whole, err := c.Range(ctx, l, size, done, size)
		if err != nil {
			return "", err
		}
		var n int64
		if !whole || done == 0 {
			n, _ = io.CopyN(sum, body, size-done) // the next request continues from here
		}
		_ = body.Close()
		if n == 0 {
			return "", catalogue.NoAnswer
		}
		done += n
	}
	return cluster.Ref(hex.EncodeToString(sum.Sum(nil))), nil
}
