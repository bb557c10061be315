package h2

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"net/http"
	"strconv"
	"sync"
	"time"

	"github.com/valyala/fasthttp"
)

var buffers = sync.Pool{New: func() any { return new([frameSize]byte) }}

// sender writes one response.
type sender struct {
	w       http.ResponseWriter
	control *http.ResponseController
	timeout time.Duration
}

func (s *sender) send(r *http.Request, resp *fasthttp.Response, t *ticket) error {
	status, head := resp.StatusCode(), r.Method == http.MethodHead
	length := resp.Header.ContentLength()
	if !resp.IsBodyStream() && (!head || len(resp.Body()) > 0) {
		length = len(resp.Body())
	}
	bodiless := status == http.StatusNoContent || status == http.StatusNotModified
	copyHeader(s.w.Header(), &resp.Header)
	if length >= 0 && !bodiless {
		s.w.Header().Set(fasthttp.HeaderContentLength, strconv.Itoa(length))
	}
	s.w.WriteHeader(status)
	switch {
	case head || bodiless || length == 0:
		_, _ = s.Write(nil) // flushing a complete response reports that its stream is closed
		return nil
	case !resp.IsBodyStream():
		_, err := s.Write(resp.Body())
		if err != nil {
			resp.SwapBody(nil) // net/http may still be reading the buffer, so it must not be reused
		}
		return err
	}
	if length < 0 { // such as an event stream, which stays open as long as its page
		t.yield()
	}
	if resp.ImmediateHeaderFlush {
		if _, err := s.Write(nil); err != nil {
			return err
		}
	}
	return s.copyBody(r.Context(), resp.BodyStream(), int64(length))
}

// copyHeader leaves out the fields that frame an HTTP/1.1 message. In particular,
// "Connection: close" would make net/http shut down the connection that other streams share.
func copyHeader(to http.Header, from *fasthttp.ResponseHeader) {
	to[fasthttp.HeaderContentType] = nil // never guessed from the body
	for name, value := range from.All() {
		switch name := string(name); name {
		case fasthttp.HeaderConnection, fasthttp.HeaderContentLength, fasthttp.HeaderKeepAlive, fasthttp.HeaderTransferEncoding, fasthttp.HeaderUpgrade:
		default:
			to.Add(name, string(value))
		}
	}
}

// copyBody sends a body as it is produced. A negative length is unknown.
func (s *sender) copyBody(ctx context.Context, body io.Reader, length int64) error {
	if pipe, ok := body.(net.Conn); ok { // from SetBodyStreamWriter, which can be silent for a long time
		defer context.AfterFunc(ctx, func() { _ = pipe.Close() })()
	}
	if length >= 0 {
		body = io.LimitReader(body, length)
	}
	buf, _ := buffers.Get().(*[frameSize]byte)
	n, err := io.CopyBuffer(s, struct{ io.Reader }{body}, buf[:]) // WriteTo would allocate its own buffer
	if err != nil {
		return err // net/http may still be reading buf, so it is not reused
	}
	buffers.Put(buf)
	if n < length {
		return fmt.Errorf("the body ended after %d of %d bytes", n, length)
	}
	return nil
}

// Write sends and flushes p, or only the header if p is empty. The stream is reset if the client
// stops accepting it. Time between writes is not limited.
func (s *sender) Write(p []byte) (n int, err error) {
	for more := true; more && err == nil; more = n < len(p) {
		if err = s.control.SetWriteDeadline(time.Now().Add(s.timeout)); err != nil {
			break
		}
		var written int
		if len(p) > 0 {
			written, err = s.w.Write(p[n:min(len(p), n+frameSize)])
		}
		n += written
	}
	if err == nil {
		err = s.control.Flush()
	}
	return n, errors.Join(err, s.control.SetWriteDeadline(time.Time{}))
}
