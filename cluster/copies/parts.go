package copies

import (
	"context"
	"errors"
	"io"
	"net/http"
	"net/url"
	"os"
	"strconv"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/peer"
)

// A large blob travels in chunks, by the same verb and with the same rights:
//
//	GET ?ref&list        its size (a header) and the sums of its chunks; of a small
//	                     blob, its bytes
//	GET ?ref&from=BYTE   its bytes from there on, 206
//	GET ?ref&part&size   how much of it is there, if there is room for the rest
//	PUT ?ref&from&size   the sums, and then the bytes from there on
//
// Whoever receives checks each chunk as it ends, and goes on after a break where
// the last one ended.
const sizeHeader = "Comfyume-Size"

// maxLarge bounds a file, in bytes: memory for the sums of its chunks is taken at its
// sender's word.
const maxLarge = 1 << 42

// number reads a number of bytes in a request.
func number(q url.Values, name string) (int64, error) {
	n, err := strconv.ParseInt(q.Get(name), 10, 64)
	if err != nil || n < 0 {
		return 0, cluster.Errorf(cluster.Invalid, "the request's %s parameter is missing or invalid", name)
	}
	return n, nil
}

// list answers with the sums of a blob's chunks as they become known.
func (h *holder) list(w http.ResponseWriter, r *http.Request, ref cluster.Ref, size int64) error {
	w.Header().Set(sizeHeader, strconv.FormatInt(size, 10))
	w.Header().Set("Content-Length", strconv.FormatInt(blob.SumBytes(size), 10))
	flush := http.NewResponseController(w)
	begun := false
	_, err := h.store.Chunks(r.Context(), ref, func(sums []byte) error {
		begun = true
		_, err := w.Write(sums)
		return errors.Join(err, flush.Flush())
	})
	if err == nil || begun {
		return nil // a list that is too short says that something went wrong
	}
	w.Header().Del(sizeHeader)
	w.Header().Del("Content-Length")
	return err
}

// rest answers with the bytes from some place on.
func (h *holder) rest(w http.ResponseWriter, ref cluster.Ref, q url.Values) error {
	from, err := number(q, "from")
	if err != nil {
		return err
	}
	f, err := h.store.OpenAt(ref, from)
	if err != nil {
		return err
	}
	defer f.Close()
	w.Header().Set("Content-Type", "application/octet-stream")
	w.Header().Set("Content-Length", strconv.FormatInt(f.Size()-from, 10))
	w.WriteHeader(http.StatusPartialContent)
	_, _ = io.Copy(w, f) // the reader checks each chunk: a break is its to find
	return nil
}

// part answers how much of a blob is here, whole or not, so that the rest can be
// sent. It refuses when there is no room for it: a refusal in the middle of an
// upload may get lost.
func (h *holder) part(ctx context.Context, w http.ResponseWriter, ref cluster.Ref, q url.Values) error {
	size, err := number(q, "size")
	if err != nil {
		return err
	}
	p, err := h.store.Partial(ctx, ref)
	if err != nil {
		return err
	}
	defer p.Close()
	if n, ok := h.whole(ctx, ref); ok {
		return answerKept(w, kept{ref, n})
	}
	if err := h.store.Fits(size - p.Size()); err != nil {
		return err
	}
	return answerKept(w, kept{Size: p.Size()})
}

// whole reports a blob that is here and undamaged: who is told so drops its own.
// The look at it goes on when who asked has given up: it is known the next time.
func (h *holder) whole(ctx context.Context, ref cluster.Ref) (int64, bool) {
	f, err := h.store.Open(context.WithoutCancel(ctx), ref)
	if err != nil {
		return 0, false
	}
	defer f.Close()
	return f.Size(), h.store.Renew(ref) // or it could be purged before the sender refers to it
}

// putRest keeps the rest of a large blob.
func (h *holder) putRest(w http.ResponseWriter, r *http.Request, body io.Reader, who peer.Who) error {
	q := r.URL.Query()
	ref := cluster.Ref(q.Get("ref"))
	size, err := number(q, "size")
	if err != nil {
		return err
	}
	from, err := number(q, "from")
	if err != nil {
		return err
	}
	if size > maxLarge {
		return cluster.Errorf(cluster.TooLarge, "the file is too large (%d bytes; the limit is %d)", size, int64(maxLarge))
	}
	list := blob.Chunks{Size: size, Sums: make([]byte, blob.SumBytes(size)), From: who.Node}
	if _, err := io.ReadFull(body, list.Sums); err != nil {
		return cluster.Errorf(cluster.Unavailable, "the transfer ended before any data arrived")
	}
	p, err := h.store.Partial(r.Context(), ref)
	if err != nil {
		return err
	}
	defer p.Close()
	if n, ok := h.whole(r.Context(), ref); ok {
		return answerKept(w, kept{ref, n})
	}
	if err := p.Adopt(r.Context(), list); err != nil {
		return err
	}
	if p.Size() != from {
		return cluster.Errorf(cluster.Unavailable, "the upload must resume from byte %d, not %d", p.Size(), from)
	}
	if err := p.Take(r.Context(), body); err != nil {
		return err
	}
	h.brought(who, ref, size)
	return answerKept(w, kept{ref, size})
}

// arriving is the body of an upload, which may not stand still: who has gone
// would else hold the file, and the space for it, for many minutes.
type arriving struct {
	io.Reader
	conn *http.ResponseController
}

func (a arriving) Read(p []byte) (int, error) {
	_ = a.conn.SetReadDeadline(time.Now().Add(stillFor)) // where that cannot be set, the network gives up some day
	n, err := a.Reader.Read(p)
	if err != nil {
		_ = a.conn.SetReadDeadline(time.Time{}) // it is the next request's as well
	}
	switch {
	case err == nil, errors.Is(err, io.EOF), cluster.CodeOf(err) != cluster.Internal:
		return n, err
	case errors.Is(err, os.ErrDeadlineExceeded):
		return n, peer.ErrStill
	}
	return n, errors.Join(errBroke, err)
}

var errBroke = cluster.Errorf(cluster.Unavailable, "the connection dropped; the transfer will resume after reconnecting")
