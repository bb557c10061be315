package copies

import (
	"context"
	"errors"
	"io"
	"io/fs"
	"log/slog"
	"net/http"
	"slices"
	"strconv"
	"sync"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/peer"
)

// Offloaded streams the blobs that were moved to the backup bucket, without storing them.
type Offloaded struct {
	// Size returns the size of a blob that the table records as offloaded.
	Size func(cluster.Ref) (int64, bool)
	// OpenBucket opens a blob in this server's own bucket. It fails with ErrNoBucket if there is none.
	OpenBucket func(context.Context, cluster.Ref) (blob.File, error)
	Client     *peer.Client
	Others     Holders
}

// ErrNoBucket means that this server has no backup bucket of its own.
var ErrNoBucket error = cluster.Errorf(cluster.NotFound, "this server has no backup bucket")

var errBucketUnreachable = cluster.Errorf(cluster.Unavailable, "This file is stored in the backup bucket, which can't be reached right now. Try again in a few minutes.")

// size accepts a nil receiver, for which nothing is offloaded.
func (o *Offloaded) size(ref cluster.Ref) (int64, bool) {
	if o == nil {
		return 0, false
	}
	return o.Size(ref)
}

// Open streams a blob from this server's bucket or, failing that, through another server. It never
// fails with NotFound, because the table says that the blob exists.
func (o *Offloaded) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	f, failure := o.OpenBucket(ctx, ref)
	if failure == nil {
		return &streamedFile{File: f}, nil
	}
	if size, ok := o.Size(ref); ok {
		for _, node := range o.Others() {
			f, err := openAtPeer(ctx, o.Client, node, ref, size)
			if err == nil {
				return &streamedFile{File: f}, nil
			}
			if code := cluster.CodeOf(err); code == cluster.Unavailable || code == cluster.Internal && errors.Is(failure, ErrNoBucket) {
				failure = err
			}
		}
	}
	if ctx.Err() != nil {
		return nil, context.Cause(ctx)
	}
	return nil, streamFailure(failure)
}

// streamFailure chooses the error that participants see.
func streamFailure(err error) error {
	switch code := cluster.CodeOf(err); {
	case code == cluster.Unavailable, errors.Is(err, ErrNoBucket): // the server that has the bucket is offline
		return errBucketUnreachable
	case code == cluster.NotFound:
		return cluster.Errorf(cluster.Internal, "%s", cluster.MessageOf(err))
	}
	return err
}

// streamedFile fails permanently after its first failed read, and reports that failure from Close
// as well. Parsers take a failed read for an unsupported format: without this, their callers would
// cache that verdict, or fall back to serving different bytes.
type streamedFile struct {
	blob.File

	mu      sync.Mutex
	failure error
}

// Streamed marks the file as one whose reads may wait for the bucket.
func (*streamedFile) Streamed() {}

func (f *streamedFile) Read(p []byte) (int, error) {
	return f.guard(func() (int, error) { return f.File.Read(p) })
}

func (f *streamedFile) ReadAt(p []byte, offset int64) (int, error) {
	return f.guard(func() (int, error) { return f.File.ReadAt(p, offset) })
}

func (f *streamedFile) Close() error { return errors.Join(f.failed(), f.File.Close()) }

func (f *streamedFile) failed() error {
	f.mu.Lock()
	defer f.mu.Unlock()
	return f.failure
}

func (f *streamedFile) guard(read func() (int, error)) (int, error) {
	if err := f.failed(); err != nil {
		return 0, err
	}
	n, err := read()
	if slices.Contains([]error{nil, io.EOF}, err) { // Not errors.Is: a wrapped EOF is a dropped connection.
		return n, err
	}
	f.mu.Lock()
	defer f.mu.Unlock()
	f.failure = streamFailure(err)
	return n, f.failure
}

// peerStream reads a blob through another server, which verifies what it sends. Consecutive reads
// share one request.
type peerStream struct {
	carrier carrier
	node    cluster.NodeID
	ref     cluster.Ref
	ctx     context.Context // ends on Close
	cancel  context.CancelFunc

	mu   sync.Mutex
	body io.ReadCloser // nil if no request is open
	next int64         // the offset that body delivers next
}

// openAtPeer returns a file that outlives ctx, as a local one does.
func openAtPeer(ctx context.Context, client *peer.Client, node cluster.NodeID, ref cluster.Ref, size int64) (blob.File, error) {
	s := &peerStream{carrier: carrier{client, slog.New(slog.DiscardHandler)}, node: node, ref: ref}
	s.ctx, s.cancel = context.WithCancel(context.Background())
	stop := context.AfterFunc(ctx, s.cancel)
	defer stop()
	// An empty range shows whether the server can supply the blob.
	if err := s.request(size); err != nil {
		s.cancel()
		return nil, err
	}
	return struct {
		*io.SectionReader
		io.Closer
	}{io.NewSectionReader(s, 0, size), s}, nil
}

func (s *peerStream) request(offset int64) error {
	s.closeBody()
	r, body, err := s.carrier.get(s.ctx, s.node, s.ref, jobs.Lease{}, "from", strconv.FormatInt(offset, 10), "verified", "1")
	if err != nil {
		return err
	}
	if r.StatusCode != http.StatusPartialContent {
		return errors.Join(errBucketUnreachable, body.Close())
	}
	s.body, s.next = body, offset
	return nil
}

// ReadAt is only called through a SectionReader, which keeps it within the file.
func (s *peerStream) ReadAt(p []byte, offset int64) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	for n < len(p) {
		if s.ctx.Err() != nil {
			return n, fs.ErrClosed
		}
		fresh := s.body == nil || s.next != offset+int64(n)
		if fresh {
			if err := s.request(offset + int64(n)); err != nil {
				return n, err
			}
		}
		read, err := io.ReadFull(s.body, p[n:])
		n, s.next = n+read, s.next+int64(read)
		if err != nil { // A paused player leaves the request idle until it times out, so try a new one.
			s.closeBody()
			if fresh && read == 0 {
				return n, errBucketUnreachable
			}
		}
	}
	return n, nil
}

func (s *peerStream) closeBody() {
	if s.body != nil {
		_ = s.body.Close() // It was only read from.
		s.body = nil
	}
}

// Close also interrupts a read that is waiting for the other server.
func (s *peerStream) Close() error {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	s.closeBody()
	return nil
}

// Direct returns a view of the mirror that reads only this server's disk and bucket.
func (m *Mirror) Direct() blob.Store { return direct{m, m.openLocal} }

type direct struct {
	*Mirror
	openOnDisk func(context.Context, blob.Ref) (blob.File, error)
}

func (d direct) Open(ctx context.Context, ref blob.Ref) (blob.File, error) {
	f, err := d.openOnDisk(ctx, ref)
	if absentOrCorrupt(err) && d.IsLost(ref) {
		return nil, blob.ErrLost
	}
	if _, offloaded := d.cfg.Offloaded.size(ref); !offloaded || !absentOrCorrupt(err) {
		return f, err
	}
	f, err = d.cfg.Offloaded.OpenBucket(ctx, ref)
	switch {
	case errors.Is(err, ErrNoBucket):
		return nil, err
	case err != nil:
		return nil, streamFailure(err)
	}
	return &streamedFile{File: f}, nil
}

// Streams reports whether a blob has to be read from the bucket, without asking the bucket. Readers
// must not hold anything that others need while they wait for such a blob.
func (m *Mirror) Streams(ctx context.Context, ref cluster.Ref) bool {
	if _, offloaded := m.cfg.Offloaded.size(ref); !offloaded {
		return false
	}
	_, here := m.cfg.Local.Has(ctx, ref)
	return !here
}

// CheckReachable fails if some of the blobs have to be streamed from the bucket and can't be now.
// It tries only the first such blob.
func (m *Mirror) CheckReachable(ctx context.Context, refs []cluster.Ref) error {
	for _, ref := range refs {
		if !m.Streams(ctx, ref) {
			continue
		}
		f, err := m.cfg.Offloaded.Open(ctx, ref)
		if err != nil {
			return err
		}
		return f.Close()
	}
	return nil
}
