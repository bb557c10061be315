package s3test

import (
	"bytes"
	"crypto/md5" //nolint:gosec // an S3 ETag is an MD5 digest
	"fmt"
	"io"
	"maps"
	"net/http"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"
)

// Fault is a way in which a request to an R2 fails.
type Fault int

// The errors are those of https://developers.cloudflare.com/r2/api/error-codes/.
const (
	NoFault          Fault = iota
	DropRequest            // the connection closes before the request has any effect
	DropResponse           // the request takes effect, and the connection closes halfway through the response
	Stall                  // like DropResponse, but the connection stays open
	IgnoreRange            // the whole object is sent, as HTTP allows
	Unauthorized           // 401
	ClientDisconnect       // 400, for a request with a body
	TooManyRequests        // 429
	Unavailable            // 503
)

// R2 is an in-memory mock of one Cloudflare R2 bucket, for tests of failures that a real server
// does not produce on demand. It does not check signatures. The zero value is an empty bucket.
type R2 struct {
	mu      sync.Mutex
	objects map[string][]byte
	uploads map[string]map[int][]byte // parts by key and number
	fault   func(r *http.Request) Fault
	sent    int64
}

// Inject sets the function that chooses each request's fault, or removes it. Calls to it are serialised.
func (b *R2) Inject(fault func(r *http.Request) Fault) {
	b.mu.Lock()
	defer b.mu.Unlock()
	b.fault = fault
}

// Sent returns the bytes in all response bodies so far.
func (b *R2) Sent() int64 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.sent
}

// Keys returns the sorted keys that start with prefix.
func (b *R2) Keys(prefix string) []string {
	b.mu.Lock()
	defer b.mu.Unlock()
	return b.keys(prefix)
}

func (b *R2) keys(prefix string) (keys []string) {
	for key := range b.objects {
		if strings.HasPrefix(key, prefix) {
			keys = append(keys, key)
		}
	}
	slices.Sort(keys)
	return keys
}

// Corrupt changes the last byte of an object.
func (b *R2) Corrupt(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	data := bytes.Clone(b.objects[key])
	data[len(data)-1] ^= 1
	b.objects[key] = data
}

// Put stores an object.
func (b *R2) Put(key string, data []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.objects == nil {
		b.objects, b.uploads = map[string][]byte{}, map[string]map[int][]byte{}
	}
	b.objects[key] = data
}

// Remove deletes an object, as its owner could in Cloudflare's dashboard.
func (b *R2) Remove(key string) {
	b.mu.Lock()
	defer b.mu.Unlock()
	delete(b.objects, key)
}

// Clone returns another bucket with the same objects.
func (b *R2) Clone() *R2 {
	b.mu.Lock()
	defer b.mu.Unlock()
	return &R2{objects: maps.Clone(b.objects), uploads: map[string]map[int][]byte{}}
}

func (b *R2) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	var sent []byte
	if r.Body != nil {
		var err error
		if sent, err = io.ReadAll(r.Body); err != nil {
			panic(http.ErrAbortHandler)
		}
	}
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING-") {
		sent = unchunk(sent)
	}
	fault, status, body := b.respond(w.Header(), r, sent)
	broken := fault == DropRequest || fault == DropResponse || fault == Stall
	if !broken || len(body) > 0 && r.Method != http.MethodHead {
		w.Header().Set("Content-Length", strconv.Itoa(len(body)))
		w.WriteHeader(status)
		if broken {
			body = body[:len(body)/2]
		}
		if r.Method != http.MethodHead {
			b.mu.Lock()
			b.sent += int64(len(body))
			b.mu.Unlock()
			_, _ = w.Write(body) // The client may be gone.
		}
		_ = http.NewResponseController(w).Flush() // likewise
	}
	if fault == Stall {
		<-r.Context().Done()
	}
	if broken {
		panic(http.ErrAbortHandler)
	}
}

// unchunk decodes an aws-chunked body, which clients send over plain HTTP.
func unchunk(raw []byte) (data []byte) {
	for {
		head, rest, _ := bytes.Cut(raw, []byte("\r\n"))
		hex, _, _ := strings.Cut(string(head), ";")
		n, err := strconv.ParseInt(hex, 16, 32)
		if err != nil || n == 0 {
			return data
		}
		data, raw = append(data, rest[:n]...), rest[n+2:]
	}
}

func failure(status int, code string) (int, []byte) {
	return status, fmt.Appendf(nil, `<?xml version="1.0" encoding="UTF-8"?><Error><Code>%s</Code><Message>%[1]s</Message></Error>`, code)
}

func (b *R2) respond(h http.Header, r *http.Request, sent []byte) (fault Fault, status int, body []byte) {
	b.mu.Lock()
	defer b.mu.Unlock()
	if b.objects == nil {
		b.objects, b.uploads = map[string][]byte{}, map[string]map[int][]byte{}
	}
	if b.fault != nil {
		fault = b.fault(r)
	}
	if fault == ClientDisconnect && len(sent) == 0 {
		fault = NoFault
	}
	switch fault {
	case DropRequest:
	case Unauthorized:
		status, body = failure(http.StatusUnauthorized, "Unauthorized")
	case ClientDisconnect:
		status, body = failure(http.StatusBadRequest, "ClientDisconnect")
	case TooManyRequests:
		status, body = failure(http.StatusTooManyRequests, "TooManyRequests")
	case Unavailable:
		status, body = failure(http.StatusServiceUnavailable, "ServiceUnavailable")
	case IgnoreRange:
		r.Header.Del("Range")
		fallthrough
	default:
		status, body = b.apply(h, r, sent)
	}
	return fault, status, body
}

func etag(data []byte) string { return fmt.Sprintf(`"%x"`, md5.Sum(data)) } //nolint:gosec // see the import

func (b *R2) apply(h http.Header, r *http.Request, sent []byte) (int, []byte) {
	bucket, key, _ := strings.Cut(r.URL.Path[1:], "/")
	query := r.URL.Query()
	data, exists := b.objects[key]
	switch source := r.Header.Get("X-Amz-Copy-Source"); {
	case query.Has("uploads") && r.Method == http.MethodGet:
		return http.StatusOK, []byte("<ListMultipartUploadsResult></ListMultipartUploadsResult>")
	case query.Has("uploads"):
		b.uploads[key] = map[int][]byte{}
		return http.StatusOK, []byte("<InitiateMultipartUploadResult><UploadId>1</UploadId></InitiateMultipartUploadResult>")
	case query.Has("uploadId") && b.uploads[key] == nil:
		return failure(http.StatusNotFound, "NoSuchUpload")
	case query.Has("partNumber"):
		number, _ := strconv.Atoi(query.Get("partNumber")) // A wrong number gives a wrong object.
		b.uploads[key][number] = sent
		h.Set("ETag", etag(sent))
		return http.StatusOK, nil
	case query.Has("uploadId"):
		data = nil
		for _, number := range slices.Sorted(maps.Keys(b.uploads[key])) {
			data = append(data, b.uploads[key][number]...)
		}
		b.objects[key] = data
		delete(b.uploads, key)
		return http.StatusOK, fmt.Appendf(nil, "<CompleteMultipartUploadResult><Bucket>%s</Bucket><Key>%s</Key></CompleteMultipartUploadResult>", bucket, key)
	case key == "":
		list := []byte("<ListBucketResult>")
		for _, key := range b.keys(query.Get("prefix")) {
			list = fmt.Appendf(list, "<Contents><Key>%s</Key><Size>%d</Size></Contents>", key, len(b.objects[key]))
		}
		return http.StatusOK, append(list, "</ListBucketResult>"...)
	case r.Method == http.MethodDelete:
		delete(b.objects, key)
		return http.StatusNoContent, nil
	case source != "":
		_, from, _ := strings.Cut(strings.TrimPrefix(source, "/"), "/")
		b.objects[key] = b.objects[from]
		return http.StatusOK, []byte("<CopyObjectResult></CopyObjectResult>")
	case r.Method == http.MethodPut && exists && r.Header.Get("If-None-Match") == "*":
		return failure(http.StatusPreconditionFailed, "PreconditionFailed")
	case r.Method == http.MethodPut:
		b.objects[key] = sent
		h.Set("ETag", etag(sent))
		return http.StatusOK, nil
	case !exists:
		return failure(http.StatusNotFound, "NoSuchKey")
	}
	h.Set("ETag", etag(data))
	h.Set("Last-Modified", time.Unix(0, 0).UTC().Format(http.TimeFormat))
	from, to := 0, len(data)-1 // The end of a range is optional, and is limited to the object's (RFC 9110, 14.1.2).
	if n, _ := fmt.Sscanf(r.Header.Get("Range"), "bytes=%d-%d", &from, &to); n == 0 {
		return http.StatusOK, data
	}
	to = min(to, len(data)-1)
	if from > to {
		return failure(http.StatusRequestedRangeNotSatisfiable, "InvalidRange")
	}
	h.Set("Content-Range", fmt.Sprintf("bytes %d-%d/%d", from, to, len(data)))
	return http.StatusPartialContent, data[from : to+1]
}
