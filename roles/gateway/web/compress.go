package web

import (
	"bytes"
	"encoding/json"
	"fmt"
	"io"
	"strings"
	"sync"

	"github.com/klauspost/compress/gzip"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/ui/static"
)

// Accepts reports whether an Accept-Encoding header names an encoding.
func Accepts(header, encoding string) bool { return static.Accepts(header, encoding) }

// smallBody is the size in bytes under which compressing is not worth it.
const smallBody = 1024

// Compressed answers 200 with JSON, gzipped for those who take it.
func (c *Call) Compressed(body []byte) {
	if len(body) < smallBody || !c.takesGzip() {
		c.JSON(body)
		return
	}
	c.Gzipped(fasthttp.AppendGzipBytesLevel(nil, body, fasthttp.CompressBestSpeed))
}

// Gzipped answers 200 with a gzipped body, unpacked for those who do not take it.
func (c *Call) Gzipped(packed []byte) {
	c.Response.Header.Set(fasthttp.HeaderVary, "Accept-Encoding")
	if c.takesGzip() {
		c.Response.Header.Set(fasthttp.HeaderContentEncoding, "gzip")
		c.JSON(packed)
		return
	}
	var out bytes.Buffer
	if _, err := fasthttp.WriteGunzip(&out, packed); err != nil {
		c.Fail(fmt.Errorf("could not decompress the response: %w", err))
		return
	}
	c.JSON(out.Bytes())
}

// PageFile answers with a file that is part of the ComfyUI page and held in memory.
// Browsers keep it and ask whether there is a newer one.
func (c *Call) PageFile(body []byte, kind string, online bool) {
	etag := etagOf(body)
	AsPage(c.RequestCtx, online)
	c.Response.Header.Set(fasthttp.HeaderETag, etag)
	c.Response.Header.Set(fasthttp.HeaderCacheControl, "no-cache")
	if HasETag(c.RequestCtx, etag) {
		c.SetStatusCode(fasthttp.StatusNotModified)
		return
	}
	if strings.HasPrefix(kind, "text/") || kind == "application/json" || kind == "image/svg+xml" {
		c.Compressed(body)
	} else {
		c.Response.SetBodyRaw(body)
	}
	c.SetContentType(kind)
}

func (c *Call) takesGzip() bool {
	return Accepts(string(c.Request.Header.Peek(fasthttp.HeaderAcceptEncoding)), "gzip")
}

// LongAnswer is a list of whole workflows, compressed while it is written: all of it
// at once can be tens of MB.
type LongAnswer struct {
	c    *Call
	body bytes.Buffer
	z    *gzip.Writer
}

var packers = sync.Pool{New: func() any {
	z, err := gzip.NewWriterLevel(nil, gzip.BestSpeed)
	if err != nil {
		panic(err) // the level is a valid one
	}
	return z
}}

// Long begins a long answer; Send ends it.
func (c *Call) Long() *LongAnswer {
	a := &LongAnswer{c: c, z: packers.Get().(*gzip.Writer)}
	a.z.Reset(&a.body)
	return a
}

// Add appends a text and JSON after it.
func (a *LongAnswer) Add(text string, raw json.RawMessage) {
	_, _ = io.WriteString(a.z, text) // into memory: it cannot fail
	_, _ = a.z.Write(raw)
}

// Send answers with what was added.
func (a *LongAnswer) Send() {
	err := a.z.Close()
	packers.Put(a.z)
	if err != nil {
		a.c.Fail(fmt.Errorf("could not compress the response: %w", err))
		return
	}
	a.c.Gzipped(a.body.Bytes())
}
