package web

import (
	"fmt"
	"strconv"
	"strings"

	"github.com/valyala/fasthttp"
)

// Part answers all but the bytes of something that has so many, and says which of them were
// asked for: the last one is end. Not ok is an answer without any. mark is another one when the
// bytes are others: who goes on after a break gets the whole anew then.
func (c *Call) Part(mark string, size int64) (start, end int64, ok bool) {
	asked, h, etag := &c.Request.Header, &c.Response.Header, `"`+mark+`"`
	h.Set(fasthttp.HeaderAcceptRanges, "bytes")
	h.Set(fasthttp.HeaderETag, etag)
	if HasETag(c.RequestCtx, etag) {
		c.SetStatusCode(fasthttp.StatusNotModified)
		return 0, 0, false
	}
	if before := string(asked.Peek(fasthttp.HeaderIfRange)); before != "" && before != etag {
		return 0, size - 1, true
	}
	start, end, ranged, ok := parseRange(string(asked.Peek(fasthttp.HeaderRange)), size)
	switch {
	case !ok:
		h.Set(fasthttp.HeaderContentRange, fmt.Sprintf("bytes */%d", size))
		c.SetStatusCode(fasthttp.StatusRequestedRangeNotSatisfiable)
	case ranged:
		h.Set(fasthttp.HeaderContentRange, fmt.Sprintf("bytes %d-%d/%d", start, end, size))
		c.SetStatusCode(fasthttp.StatusPartialContent)
	}
	return start, end, ok
}

// parseRange reads a single range. An absent or foreign unit means the whole;
// ok is false when the range lies outside.
func parseRange(header string, size int64) (start, end int64, ranged, ok bool) {
	spec, found := strings.CutPrefix(header, "bytes=")
	if !found || strings.Contains(spec, ",") {
		return 0, size - 1, false, true
	}
	from, to, dash := strings.Cut(strings.TrimSpace(spec), "-")
	if !dash {
		return 0, size - 1, false, true
	}
	if from == "" { // the last n bytes
		n, err := strconv.ParseInt(to, 10, 64)
		if err != nil || n <= 0 || size == 0 {
			return 0, 0, false, false
		}
		return max(0, size-n), size - 1, true, true
	}
	start, err := strconv.ParseInt(from, 10, 64)
	if err != nil || start < 0 || start >= size {
		return 0, 0, false, false
	}
	end = size - 1
	if to != "" {
		e, err := strconv.ParseInt(to, 10, 64)
		if err != nil || e < start {
			return 0, 0, false, false
		}
		end = min(e, end)
	}
	return start, end, true, true
}
