package backup

import (
	"context"
	"errors"
	"io"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// An operation is retried after 0.25, 0.5, 1, 2 and 4 seconds. Attempts that fail slowly, by
// stalling, use up retryWindow first.
const (
	maxRetries      = 5
	firstRetryDelay = 250 * time.Millisecond
	retryWindow     = 45 * time.Second
)

// accessError is a failure to use the target. It says nothing about the data stored there.
type accessError struct {
	err       *cluster.Error
	temporary bool // a retry may succeed
	explained bool // the message names the cause in the words of the form
	noBucket  bool // the bucket is missing, or hidden from these keys
	oneFile   bool // a file in a folder could not be read, which may also be a fault of that file alone
}

func (e *accessError) Error() string { return e.err.Error() }
func (e *accessError) Unwrap() error { return e.err }

// Unreachable reports whether err means that the target could not be reached or refused access,
// rather than that something stored there is corrupt or missing.
func Unreachable(err error) bool {
	_, ok := errors.AsType[*accessError](err)
	return ok || cluster.CodeOf(err) == cluster.Unavailable
}

func isFileError(err error) bool {
	e, ok := errors.AsType[*accessError](err)
	return ok && e.oneFile
}

// diagnose decides whether a missing or unreadable file is damage. It is only if the target's
// marker can still be read: in an unmounted folder every file is missing.
func (v *Vault) diagnose(ctx context.Context, err error) error {
	if cluster.CodeOf(err) != cluster.NotFound && !isFileError(err) {
		return err
	}
	if _, markerErr := v.marker(ctx); markerErr != nil {
		return cluster.Errorf(cluster.Unavailable, "%v", markerErr)
	}
	if isFileError(err) {
		return cluster.Errorf(cluster.Internal, "%v", err)
	}
	return err
}

// backoff counts the consecutive failures of one operation.
type backoff struct {
	delay    time.Duration // before the first retry
	failures int
	since    time.Time // of the first failure
}

// wait pauses before a retry after err, and reports whether there should be one.
func (b *backoff) wait(ctx context.Context, err error) bool {
	if e, ok := errors.AsType[*accessError](err); !ok || !e.temporary || ctx.Err() != nil {
		return false
	}
	if b.failures == 0 {
		b.since = time.Now()
	}
	if b.failures == maxRetries || time.Since(b.since) > retryWindow {
		return false
	}
	pause := b.delay << b.failures
	b.failures++
	select {
	case <-ctx.Done():
		return false
	case <-time.After(pause):
		return true
	}
}

// download is one attempt to read an object.
type download struct {
	body    io.ReadCloser
	offset  int64  // of the body's next byte in the object
	size    int64  // of the whole object
	version string // changes when the object is replaced
}

// resumingReader reads an object, and continues from the same byte after a temporary failure.
// Progress resets the count of failures, so a large file survives any number of interruptions.
type resumingReader struct {
	ctx  context.Context
	name string
	open func(offset int64) (download, error)

	current download // its body is nil between attempts
	offset  int64    // of the next byte to return
	size    int64
	retry   backoff
	err     error // final
}

// openResuming opens an object at an offset. The function open makes one attempt, and may start the
// body before the offset that it is asked for.
func openResuming(ctx context.Context, name string, offset int64, delay time.Duration, open func(offset int64) (download, error)) (io.ReadCloser, int64, error) {
	r := &resumingReader{ctx: ctx, name: name, open: open, offset: offset, retry: backoff{delay: delay}}
	for {
		d, err := open(offset)
		if err == nil {
			r.current, r.size = d, d.size
			return r, d.size, nil
		}
		if !r.retry.wait(ctx, err) {
			return nil, 0, err
		}
	}
}

func (r *resumingReader) Read(p []byte) (int, error) {
	for r.err == nil {
		n, err := r.attempt(p)
		if n > 0 {
			r.offset += int64(n)
			r.retry.failures = 0
		}
		switch {
		case err == nil:
			return n, nil
		case errors.Is(err, io.EOF), r.offset == r.size:
			r.err = io.EOF
		default:
			_ = r.closeBody() // It has already failed.
			if !r.retry.wait(r.ctx, err) {
				r.err = err
			}
		}
		if n > 0 {
			return n, nil
		}
	}
	return 0, r.err
}

// attempt reads once, after reopening the object if the last read failed.
func (r *resumingReader) attempt(p []byte) (int, error) {
	if r.current.body == nil {
		d, err := r.open(r.offset)
		if err != nil {
			return 0, err
		}
		r.current.body, r.current.offset = d.body, d.offset
		if d.version != r.current.version {
			return 0, cluster.Errorf(cluster.Unavailable, "%s was replaced while it was being read: try again", r.name)
		}
	}
	if skip := r.offset - r.current.offset; skip > 0 {
		if _, err := io.CopyN(io.Discard, r.current.body, skip); err != nil {
			return 0, err
		}
	}
	n, err := r.current.body.Read(p)
	r.current.offset = r.offset + int64(n)
	return n, err
}

func (r *resumingReader) closeBody() error {
	body := r.current.body
	if body == nil {
		return nil
	}
	r.current.body = nil
	return body.Close()
}

func (r *resumingReader) Close() error {
	r.err = io.ErrClosedPipe
	return r.closeBody()
}
