package copies

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/url"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// carrier brings blobs from this node to others, and from them. A node that only runs
// jobs shows the lease of the job that it does so for; others need none.
type carrier struct {
	client *peer.Client
	log    *slog.Logger
}

// What a transfer keeps to.
const (
	answerWithin = 8 * time.Second // a question about a blob: a machine that is gone refuses nothing
	maxKept      = 4 << 10         // bytes, of what a node says that it has
	// stillFor is how long a transfer may stand still: a machine that is gone says
	// nothing, and another may have the bytes, or take them.
	stillFor = 20 * time.Second
)

// moving ends a transfer that stands still.
type moving struct {
	io.Reader
	timer *time.Timer
	end   context.CancelCauseFunc
	close func() error          // of what is read; nil if that is not ours
	why   func(err error) error // what ended it, when reading fails with err
}

func whileMoving(ctx context.Context) (context.Context, *moving) {
	ctx, end := context.WithCancelCause(ctx)
	m := &moving{end: end, why: func(err error) error { return cmp.Or(context.Cause(ctx), err) }}
	m.timer = time.AfterFunc(stillFor, func() { end(peer.ErrStill) })
	return ctx, m
}

func (m *moving) Read(p []byte) (int, error) {
	n, err := m.Reader.Read(p)
	if n > 0 {
		m.timer.Reset(stillFor)
	}
	if err == nil || errors.Is(err, io.EOF) {
		return n, err
	}
	return n, m.why(err)
}

func (m *moving) Close() (err error) {
	if m.close != nil {
		err = m.close()
	}
	m.timer.Stop()
	m.end(nil)
	return err
}

// ask makes one request. Of a body the size is said before: the holder sets that much
// aside.
func (c carrier) ask(ctx context.Context, node cluster.NodeID, method string, q url.Values, body io.Reader, size int64) (*http.Response, error) {
	r, err := http.NewRequestWithContext(ctx, method, "?"+q.Encode(), body)
	if err != nil {
		return nil, fmt.Errorf("could not encode the %s request: %w", verbBlob, err)
	}
	r.ContentLength = size
	return c.client.Do(node, verbBlob, r)
}

// get asks another node for a blob, or about it, as params say: names and
// values by turns. The body must be closed; what it says must be checked.
func (c carrier) get(ctx context.Context, node cluster.NodeID, ref cluster.Ref, l jobs.Lease, params ...string) (*http.Response, io.ReadCloser, error) {
	q := leaseQuery(l)
	q.Set("ref", string(ref))
	for i := 0; i+1 < len(params); i += 2 {
		q.Set(params[i], params[i+1])
	}
	ctx, m := whileMoving(ctx)
	r, err := c.ask(ctx, node, http.MethodGet, q, nil, 0)
	if err != nil {
		return nil, nil, errors.Join(err, m.Close())
	}
	m.Reader, m.close = r.Body, r.Body.Close
	m.why = func(err error) error { return peer.Unreached(ctx, node, err) }
	return r, m, nil
}

// size asks another node for a blob's size.
func (c carrier) size(ctx context.Context, node cluster.NodeID, ref cluster.Ref, l jobs.Lease) (int64, error) {
	q := leaseQuery(l)
	q.Set("ref", string(ref))
	ctx, cancel := context.WithTimeoutCause(ctx, answerWithin, peer.ErrStill)
	defer cancel()
	r, err := c.ask(ctx, node, http.MethodHead, q, nil, 0)
	if err != nil {
		return 0, err
	}
	return r.ContentLength, r.Body.Close()
}

// send has another node keep a blob, and returns what it kept. list is that
// of a large one.
func (c carrier) send(ctx context.Context, node cluster.NodeID, ref cluster.Ref, f blob.File, list blob.Chunks, l jobs.Lease) (cluster.Ref, error) {
	if list.Size > 0 {
		return c.sendLarge(ctx, node, ref, f, list, l)
	}
	return c.put(ctx, node, leaseQuery(l), io.NewSectionReader(f, 0, f.Size()), f.Size())
}

func (c carrier) put(ctx context.Context, node cluster.NodeID, q url.Values, body io.Reader, size int64) (cluster.Ref, error) {
	ctx, m := whileMoving(ctx)
	defer m.Close()
	m.Reader = body
	r, err := c.ask(ctx, node, http.MethodPut, q, io.NopCloser(m), size)
	if err != nil {
		return "", err
	}
	defer r.Body.Close()
	raw, err := io.ReadAll(io.LimitReader(r.Body, maxKept))
	if err != nil {
		return "", peer.Unreached(ctx, node, err)
	}
	var k kept
	if err := cluster.Unmarshal(raw, &k); err != nil {
		return "", fmt.Errorf("could not read the upload response from %s: %w", node, err)
	}
	return k.Ref, nil
}

// part asks another node how much of a large blob it has; with its name if it
// has all of it.
func (c carrier) part(ctx context.Context, node cluster.NodeID, ref cluster.Ref, size int64, l jobs.Lease) (k kept, err error) {
	_, body, err := c.get(ctx, node, ref, l, "part", "1", "size", strconv.FormatInt(size, 10))
	if err != nil {
		return k, err
	}
	defer body.Close()
	raw, err := io.ReadAll(io.LimitReader(body, maxKept))
	if err != nil {
		return k, err
	}
	if cluster.Unmarshal(raw, &k) != nil {
		return kept{}, cluster.Errorf(cluster.NotFound, "machine %s runs an older version that cannot resume uploads", node)
	}
	return k, nil
}

// maxStuck is how often a transfer is begun that brings next to nothing there.
const maxStuck = 2

// sendLarge has another node keep a large blob. What is there is not sent again;
// after a break it goes on for as long as that brings more of it there.
func (c carrier) sendLarge(ctx context.Context, node cluster.NodeID, ref cluster.Ref, f blob.File, list blob.Chunks, l jobs.Lease) (cluster.Ref, error) {
	var last error
	stuck := 0
	for had := int64(0); ; {
		there, err := c.part(ctx, node, ref, list.Size, l)
		if stuck++; there.Size >= had+blob.Chunk {
			stuck = 0
		}
		switch code := cluster.CodeOf(err); {
		case code == cluster.NotFound, code == cluster.Forbidden: // it may be of an older version
			return c.put(ctx, node, leaseQuery(l), io.NewSectionReader(f, 0, list.Size), list.Size)
		case err != nil:
			return "", err
		case there.Ref != "":
			return there.Ref, nil
		case stuck > maxStuck:
			return "", last
		}
		had = min(there.Size, list.Size)
		q := leaseQuery(l)
		q.Set("ref", string(ref))
		q.Set("from", strconv.FormatInt(had, 10))
		q.Set("size", strconv.FormatInt(list.Size, 10))
		rest := list.Size - had
		got, err := c.put(ctx, node, q, io.MultiReader(bytes.NewReader(list.Sums), io.NewSectionReader(f, had, rest)), int64(len(list.Sums))+rest)
		if cluster.CodeOf(err) != cluster.Unavailable || ctx.Err() != nil {
			return got, err
		}
		last = err
		c.log.Info("file transfer interrupted; resuming", "ref", ref.Short(), "node", node, "err", err)
	}
}
