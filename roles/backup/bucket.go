package backup

import (
	"bytes"
	"context"
	"crypto/md5" //nolint:gosec // S3 checks parts by it; sha256 goes with it
	"crypto/sha256"
	"crypto/tls"
	"crypto/x509"
	"encoding/base64"
	"encoding/hex"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"os"
	"slices"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/written"
)

// bucket is a shelf in S3-compatible storage. Every request carries the digests of
// its bytes, which the server compares; a large object goes in parts, and those that
// are there are not sent again.
type bucket struct {
	t    Target
	core *minio.Core
	log  *slog.Logger
}

var _ shelf = (*bucket)(nil)

// partSize of a large object, in bytes.
const partSize = 64 << 20

func newBucket(t Target, log *slog.Logger) (*bucket, error) {
	if t.keys.ID == "" || t.keys.Secret == "" {
		return nil, cluster.Errorf(cluster.Invalid, "%s requires access keys: set R2_ACCESS_KEY_ID and R2_SECRET_ACCESS_KEY (or their _FILE variants) and restart the agent", t)
	}
	carrier, err := t.carrier()
	if err != nil {
		return nil, err
	}
	core, err := minio.NewCore(t.host, &minio.Options{
		Creds: credentials.NewStaticV4(t.keys.ID, t.keys.Secret, ""), Secure: !t.plain, Region: t.region,
		BucketLookup: minio.BucketLookupPath, Transport: carrier,
		MaxRetries: 1, // request retries instead: the library does not after a stall or a broken response
	})
	if err != nil {
		return nil, fmt.Errorf("could not open %s: %w", t, err)
	}
	return &bucket{t: t, core: core, log: log}, nil
}

// carrier makes the connections.
func (t Target) carrier() (http.RoundTripper, error) {
	if t.transport != nil {
		return t.transport, nil
	}
	c, err := minio.DefaultTransport(!t.plain)
	if host, _, _ := strings.Cut(t.host, ":"); err == nil && strings.HasSuffix(host, localR2Domain) {
		c.Proxy, c.DialContext = nil, dialLocalhost
	}
	if err != nil || t.keys.CA == "" || t.plain {
		return c, err
	}
	raw, err := os.ReadFile(t.keys.CA)
	roots := x509.NewCertPool()
	if err == nil && !roots.AppendCertsFromPEM(written.PEM(raw)) {
		err = errors.New("no valid PEM certificate found")
	}
	if err != nil {
		return nil, cluster.Errorf(cluster.Invalid, "--backup-ca=%s does not contain a readable certificate (%v)", t.keys.CA, err)
	}
	c.TLSClientConfig.RootCAs = roots
	return c, nil
}

func (b *bucket) at(name string) string { return b.t.prefix + name }

// failed says what a bucket answered, so that a wrong key or name is seen for what
// it is.
func (b *bucket) failed(do, name string, err error) error {
	var known *cluster.Error
	if errors.As(err, &known) {
		return err
	}
	if b.t.fromForm {
		if cause := b.explain(do, err); cause != nil {
			cause.explained = true
			return cause
		}
	}
	r := minio.ToErrorResponse(err)
	switch {
	case r.Code == "NoSuchKey":
		return cluster.Errorf(cluster.NotFound, "%s was not found in %s", name, b.t)
	case r.Code == "NoSuchBucket":
		return cluster.Errorf(cluster.Unavailable, "bucket %s does not exist at %s: create it, or correct --backup-to", b.t.bucket, b.t.host)
	case r.StatusCode == http.StatusUnauthorized, slices.Contains([]string{"AccessDenied", "InvalidAccessKeyId", "SignatureDoesNotMatch"}, r.Code):
		return &accessError{err: cluster.Errorf(cluster.Forbidden, "%s rejected the access keys (%s: %s): check that R2_ACCESS_KEY_ID and R2_SECRET_ACCESS_KEY are correct, have not expired, and have read and write access to this bucket", b.t, r.Code, r.Message)}
	case r.Code == "PreconditionFailed":
		return cluster.Errorf(cluster.Conflict, "%s already exists", name)
	case r.Code == "":
		_, untrusted := errors.AsType[*tls.CertificateVerificationError](err)
		return &accessError{err: cluster.Errorf(cluster.Unavailable, "%s is not responding (could not %s %s: %v)", b.t, do, name, err), temporary: !untrusted}
	}
	// The codes describe an upload that broke off or was altered on its way, or a failure that S3 reports with status 200.
	temporary := r.StatusCode >= http.StatusInternalServerError || r.StatusCode == http.StatusTooManyRequests || r.StatusCode == http.StatusRequestTimeout ||
		slices.Contains([]string{"IncompleteBody", "ClientDisconnect", "RequestTimeout", "BadDigest", "InternalError", "SlowDown"}, r.Code)
	return &accessError{err: cluster.Errorf(cluster.Unavailable, "could not %s %s: %s returned %s (%s)", do, name, b.t, r.Code, r.Message), temporary: temporary}
}

// request calls send until it succeeds, fails permanently or has used up its retries. An attempt
// is abandoned when it stalls.
func (b *bucket) request(ctx context.Context, do, name string, send func(context.Context, *watch) error) error {
	retry := backoff{delay: b.t.retryDelay}
	for {
		attempt, w := whileItMoves(ctx, b.t.still)
		err := send(attempt, w)
		if err != nil {
			err = b.failed(do, name, w.why(err))
		}
		w.stop()
		if !retry.wait(ctx, err) {
			return err
		}
		b.log.Debug("retrying a request to the backup target", "err", err)
	}
}

// sums are the digests of a piece, as S3 wants them.
func sums(ctx context.Context, from io.Reader) (md5Hex, sha256Hex string, n int64, err error) {
	m, s := md5.New(), sha256.New() //nolint:gosec // see the import
	n, err = io.Copy(io.MultiWriter(m, s), &stoppable{ctx, from})
	return hex.EncodeToString(m.Sum(nil)), hex.EncodeToString(s.Sum(nil)), n, err
}

func base64Of(hexed string) string {
	raw, err := hex.DecodeString(hexed)
	if err != nil {
		return ""
	}
	return base64.StdEncoding.EncodeToString(raw)
}

func (b *bucket) Put(ctx context.Context, name string, from io.ReaderAt, size int64, sum string) error {
	var err error
	if size > b.t.part {
		err = b.putParts(ctx, name, from, size, sum)
	} else {
		err = b.putWhole(ctx, name, from, size, sum, minio.PutObjectOptions{})
	}
	if err != nil {
		return err
	}
	return b.checkSize(ctx, name, size)
}

// checkSize confirms that an upload is stored.
func (b *bucket) checkSize(ctx context.Context, name string, size int64) error {
	return b.request(ctx, "check", name, func(ctx context.Context, _ *watch) error {
		info, err := b.core.StatObject(ctx, b.t.bucket, b.at(name), minio.StatObjectOptions{})
		if err == nil && info.Size != size {
			return cluster.Errorf(cluster.Internal, "%s stored %d bytes of %s, but %d were sent", b.t, info.Size, name, size)
		}
		return err
	})
}

func (b *bucket) putWhole(ctx context.Context, name string, from io.ReaderAt, size int64, sum string, o minio.PutObjectOptions) error {
	m, s, n, err := sums(ctx, io.NewSectionReader(from, 0, size))
	if err != nil {
		return fmt.Errorf("could not read %s: %w", name, err)
	}
	if n != size || s != sum {
		return cluster.Errorf(cluster.Internal, "%s did not match its checksum and was not stored", name)
	}
	return b.request(ctx, "upload", name, func(ctx context.Context, w *watch) error {
		_, err := b.core.PutObject(ctx, b.t.bucket, b.at(name), w.reader(io.NewSectionReader(from, 0, size)), size, base64Of(m), s, o)
		return err
	})
}

func (b *bucket) Create(ctx context.Context, name string, data []byte) error {
	sum := sha256.Sum256(data)
	var o minio.PutObjectOptions
	o.SetMatchETagExcept("*")
	err := b.putWhole(ctx, name, bytes.NewReader(data), int64(len(data)), hex.EncodeToString(sum[:]), o)
	if cluster.CodeOf(err) == cluster.Conflict { // possibly with an earlier attempt, whose response was lost
		if stored, readErr := small(ctx, b, name); readErr == nil && bytes.Equal(stored, data) {
			return nil
		}
	}
	return err
}

func (b *bucket) Open(ctx context.Context, name string) (io.ReadCloser, int64, error) {
	return b.open(ctx, name, 0)
}

func (b *bucket) OpenAt(ctx context.Context, name string, offset int64) (io.ReadCloser, error) {
	quick := *b
	quick.t.still /= 3 // so that a stream can retry within openTimeout
	r, _, err := quick.open(ctx, name, offset)
	return r, err
}

func (b *bucket) Size(ctx context.Context, name string) (size int64, err error) {
	quick := *b
	quick.t.retryDelay /= 4
	err = quick.request(ctx, "check", name, func(ctx context.Context, _ *watch) error {
		info, err := b.core.StatObject(ctx, b.t.bucket, b.at(name), minio.StatObjectOptions{})
		size = info.Size
		return err
	})
	return size, err
}

func (b *bucket) open(ctx context.Context, name string, offset int64) (io.ReadCloser, int64, error) {
	return openResuming(ctx, name, offset, b.t.retryDelay, func(offset int64) (download, error) {
		var o minio.GetObjectOptions
		if offset > 0 {
			o.Set("Range", fmt.Sprintf("bytes=%d-", offset))
		}
		ctx, w := whileItMoves(ctx, b.t.still)
		failed := func(err error) error { return b.failed("download", name, w.why(err)) }
		body, info, header, err := b.core.GetObject(ctx, b.t.bucket, b.at(name), o)
		if err != nil {
			defer w.stop()
			return download{}, failed(err)
		}
		d := download{body: &watched{Reader: w.reader(body), w: w, body: body, failed: failed}, size: info.Size, version: info.ETag}
		if header.Get("Content-Range") != "" { // a server may ignore the range
			d.offset, d.size = offset, offset+info.Size
		}
		return d, nil
	})
}

// watched is an object that is being read.
type watched struct {
	io.Reader
	w      *watch
	body   io.Closer
	failed func(error) error
}

func (w *watched) Read(p []byte) (int, error) {
	n, err := w.Reader.Read(p)
	if err != nil && !errors.Is(err, io.EOF) {
		err = w.failed(err)
	}
	return n, err
}

func (w *watched) Close() error {
	defer w.w.stop()
	return w.body.Close()
}

func (b *bucket) Walk(ctx context.Context, prefix string, visit func(string, int64, time.Time)) error {
	return b.request(ctx, "list", prefix, func(ctx context.Context, w *watch) error {
		for o := range b.core.Client.ListObjects(ctx, b.t.bucket, minio.ListObjectsOptions{Prefix: b.at(prefix), Recursive: true}) {
			if o.Err != nil {
				return o.Err
			}
			w.timer.Reset(w.still)
			if !strings.HasSuffix(o.Key, "/") { // some servers keep folders as objects
				visit(strings.TrimPrefix(o.Key, b.t.prefix), o.Size, o.LastModified)
			}
		}
		return context.Cause(ctx)
	})
}

func (b *bucket) Move(ctx context.Context, from, to string) error {
	err := b.request(ctx, "move", from, func(ctx context.Context, w *watch) error {
		w.timer.Reset(serverWorkTimeout) // copying a large object takes the server a while
		_, err := b.core.Client.CopyObject(ctx, minio.CopyDestOptions{Bucket: b.t.bucket, Object: b.at(to)}, minio.CopySrcOptions{Bucket: b.t.bucket, Object: b.at(from)})
		return err
	})
	if err != nil {
		return err
	}
	return b.Remove(ctx, from)
}

func (b *bucket) Remove(ctx context.Context, name string) error {
	return b.request(ctx, "remove", name, func(ctx context.Context, _ *watch) error {
		return b.core.Client.RemoveObject(ctx, b.t.bucket, b.at(name), minio.RemoveObjectOptions{})
	})
}

// stillFor is how long a transfer with a bucket may stand still.
const stillFor = 30 * time.Second

// serverWorkTimeout replaces stillFor for a request that transfers nothing while the server works.
const serverWorkTimeout = 5 * time.Minute

var errStill = errors.New("the transfer stalled")

// watch ends a transfer that stands still.
type watch struct {
	still time.Duration
	timer *time.Timer
	end   context.CancelCauseFunc
	cause func() error
}

func whileItMoves(ctx context.Context, still time.Duration) (context.Context, *watch) {
	ctx, end := context.WithCancelCause(ctx)
	return ctx, &watch{still: still, timer: time.AfterFunc(still, func() { end(errStill) }), end: end, cause: func() error { return context.Cause(ctx) }}
}

func (w *watch) stop() {
	w.timer.Stop()
	w.end(nil)
}

// why is the reason of an end that a watch made, else the error itself.
func (w *watch) why(err error) error {
	if c := w.cause(); c != nil {
		return c
	}
	return err
}

// reader counts each read as movement. It can be read again from its start.
func (w *watch) reader(r io.Reader) io.Reader {
	s, seeks := r.(io.Seeker)
	if !seeks {
		return &moving{r, w}
	}
	return &struct {
		*moving
		io.Seeker
	}{&moving{r, w}, s}
}

type moving struct {
	r io.Reader
	w *watch
}

func (m *moving) Read(p []byte) (int, error) {
	n, err := m.r.Read(p)
	if n > 0 {
		m.w.timer.Reset(m.w.still)
	}
	return n, err
}
