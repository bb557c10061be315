package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"errors"
	"io"
	"io/fs"
	"sync"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
)

// openTimeout bounds the wait for a target that doesn't answer at all, or stops sending.
const openTimeout = 15 * time.Second

var errUnreachable = cluster.Errorf(cluster.Unavailable, "this file is stored in the backup bucket, which can't be reached right now; try again in a few minutes")

// maxSkip is how many segments a stream reads and discards rather than making a new request.
const maxSkip = 4

// Stream opens an offloaded file for reading and seeking. It holds one segment in memory, and reads
// consecutive segments with one request. Like a local file, it outlives ctx.
//
// No byte is returned before its segment has matched the segment list, which reveals any damage. A
// file that is read in order is also checked against its name, before its last segment is returned.
// Only that check reveals a file that was deliberately replaced together with its list.
//
// Opening and reading fail with Unavailable if the target is unreachable or refuses access, NotFound
// if the file is missing, and Internal if it is corrupt. The messages are fit for participants. After
// one timeout, opening fails immediately until the target answers a probe.
func (v *Vault) Stream(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	if !ref.Valid() {
		return nil, cluster.Errorf(cluster.NotFound, "no such file")
	}
	probe := func(ctx context.Context) error {
		_, err := small(ctx, v.shelf, markerFile)
		return err
	}
	if !v.breaker.allow(ctx, probe) {
		return nil, cmp.Or(context.Cause(ctx), error(errUnreachable))
	}
	list, err := v.loadSegments(ctx, ref)
	if err != nil {
		return nil, v.streamError(ctx, ref, err)
	}
	s := &stream{v: v, ref: ref, list: list, held: -1, whole: newSum()}
	s.ctx, s.cancel = context.WithCancel(context.WithoutCancel(ctx))
	return streamFile{io.NewSectionReader(s, 0, list.size), s}, nil
}

// loadSegments confirms that a file is in the target, and returns its segment list. It rebuilds a
// missing or corrupt list, which takes one complete download.
func (v *Vault) loadSegments(ctx context.Context, ref cluster.Ref) (segments, error) {
	quick, cancel := context.WithTimeout(ctx, openTimeout)
	defer cancel()
	size, err := v.shelf.Size(quick, blobName(ref))
	if err != nil {
		return segments{}, v.diagnose(quick, err)
	}
	if list, ok := v.segments.get(ref); ok && list.size == size {
		return list, nil
	}
	raw, err := small(quick, v.shelf, segmentsName(ref))
	if err != nil && cluster.CodeOf(err) != cluster.NotFound {
		return segments{}, err
	}
	list, ok := parseSegments(raw, ref, size)
	if !ok {
		if list, err = v.scanStored(ctx, ref); err != nil {
			return segments{}, err
		}
		if err := v.putSegments(ctx, ref, list); err != nil {
			v.log.Warn("could not store a file's segment checksums", "ref", ref.Short(), "err", err)
		}
	}
	v.segments.put(ref, list)
	return list, nil
}

// streamError records and logs a failure, and describes it without the target's address.
func (v *Vault) streamError(ctx context.Context, ref cluster.Ref, err error) error {
	if ctx.Err() != nil {
		return context.Cause(ctx)
	}
	v.log.Warn("could not read a file from the backup target", "place", v.Place(), "ref", ref.Short(), "err", err)
	if isOutage(err) {
		v.breaker.trip()
	}
	known, ok := errors.AsType[*cluster.Error](err)
	if !ok || Unreachable(err) {
		return errUnreachable
	}
	v.found(blobName(ref), false)
	if cluster.CodeOf(known) == cluster.NotFound {
		return cluster.Errorf(cluster.NotFound, "this file is missing from the backup bucket; tell your instructor (checksum %s)", ref.Short())
	}
	return cluster.Errorf(cluster.Internal, "this file is corrupt in the backup bucket; tell your instructor (checksum %s)", ref.Short())
}

type streamFile struct {
	*io.SectionReader
	io.Closer
}

// stream reads a file one verified segment at a time.
type stream struct {
	v      *Vault
	ref    cluster.Ref
	list   segments
	ctx    context.Context // ends on Close
	cancel context.CancelFunc

	mu     sync.Mutex
	body   io.ReadCloser // nil if no request is open
	watch  *watch        // ends that request if load waits too long for data
	next   int64         // the segment that body delivers next
	buf    []byte
	held   int64 // the verified segment in buf, or -1
	whole  sum   // of the first segments
	hashed int64 // how many segments whole covers
}

// ReadAt is only called through a SectionReader, which keeps it within the file.
func (s *stream) ReadAt(p []byte, offset int64) (n int, err error) {
	s.mu.Lock()
	defer s.mu.Unlock()
	if s.ctx.Err() != nil {
		return 0, fs.ErrClosed
	}
	for n < len(p) {
		at := offset + int64(n)
		if err := s.load(at / segmentSize); err != nil {
			s.held = -1
			_ = s.closeBody() // The read's error matters more.
			return n, s.v.streamError(s.ctx, s.ref, s.v.diagnose(s.ctx, err))
		}
		n += copy(p[n:], s.buf[at%segmentSize:])
	}
	return n, nil
}

// load puts segment i into buf.
func (s *stream) load(i int64) error {
	if i == s.held {
		return nil
	}
	if s.body == nil || i < s.next || i > s.next+maxSkip {
		_ = s.closeBody() // It was only read from.
		if err := s.request(i); err != nil {
			return err
		}
	}
	s.watch.timer.Reset(openTimeout)
	defer s.watch.timer.Stop() // A reader may pause for as long as it likes.
	if s.buf == nil {
		s.buf = make([]byte, min(segmentSize, s.list.size))
	}
	for ; s.next <= i; s.next++ {
		s.buf = s.buf[:min(segmentSize, s.list.size-s.next*segmentSize)]
		if _, err := io.ReadFull(s.watch.reader(s.body), s.buf); err != nil {
			return err
		}
	}
	if !s.verify(i) {
		return cluster.Errorf(cluster.Internal, "segment %d does not match its checksum", i)
	}
	s.held = i
	return nil
}

// request starts a download at segment i.
func (s *stream) request(i int64) error {
	ctx, w := whileItMoves(s.ctx, openTimeout)
	if s.buf == nil && s.v.breaker.tripped() { // It was opened before the outage, and has been queued since.
		w.timer.Reset(coldProbeWait)
	}
	body, err := s.v.shelf.OpenAt(ctx, blobName(s.ref), i*segmentSize)
	if err != nil {
		w.stop()
		return err
	}
	s.body, s.watch, s.next = body, w, i
	return nil
}

// verify reports whether buf holds the right bytes for segment i.
func (s *stream) verify(i int64) bool {
	if sum := sha256.Sum256(s.buf); !bytes.Equal(sum[:], s.list.sums[i*sha256.Size:][:sha256.Size]) {
		return false
	}
	if i == s.hashed {
		_, _ = s.whole.Write(s.buf) // A hash never fails.
		s.hashed++
	}
	return s.hashed*segmentSize < s.list.size || s.whole.hex() == string(s.ref)
}

func (s *stream) closeBody() error {
	body := s.body
	if body == nil {
		return nil
	}
	s.body = nil
	defer s.watch.stop()
	return body.Close()
}

// Close also interrupts a read that is waiting for the target.
func (s *stream) Close() error {
	s.cancel()
	s.mu.Lock()
	defer s.mu.Unlock()
	return s.closeBody()
}
