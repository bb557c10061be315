package web_test

import (
	"bytes"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"net/http/httptest"
	"strings"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/roles/gateway/internal/base/handlertest"
	"github.com/ahelme/comfyume/roles/gateway/web"
	"github.com/ahelme/comfyume/ui/static"
)

func get(t *testing.T) handlertest.Request { return handlertest.NewRequest(t, "ann", "GET /", "") }

func TestRangesMatchTheStandardLibrary(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 2))
	for range 1000 {
		content := "abcdefghij"[:1+random.IntN(10)]
		first, last := random.IntN(12), random.IntN(12)
		header := []string{fmt.Sprintf("bytes=%d-%d", first, last), fmt.Sprintf("bytes=%d-", first), fmt.Sprintf("bytes=-%d", last+1)}[random.IntN(3)]
		ifRange := []string{"", `"v2"`, `"v1"`, `W/"v2"`}[random.IntN(4)]
		want := httptest.NewRecorder()
		want.Header().Set("ETag", `"v2"`)
		http.ServeContent(want, &http.Request{Method: "GET", Header: http.Header{"Range": {header}, "If-Range": {ifRange}}}, "", time.Time{}, strings.NewReader(content))

		r := get(t).WithHeader("Range", header).WithHeader("If-Range", ifRange)
		start, end, ok := r.Part("v2", int64(len(content)))
		if r.Response.StatusCode() != want.Code || ok != (want.Code < 300) {
			t.Fatalf("%s of %q, If-Range %s: status %d, want %d", header, content, ifRange, r.Response.StatusCode(), want.Code)
		}
		if ok && (content[start:end+1] != want.Body.String() || r.Header("Content-Range") != want.Header().Get("Content-Range")) {
			t.Fatalf("%s of %q: got %d-%d, want %q", header, content, start, end, want.Body)
		}
	}
}

// A proxy that compresses a response marks its tag as weak, and the browser sends it back that way.
func TestWeakAndListedTagsRevalidate(t *testing.T) {
	set := static.New(map[string][]byte{"a.js": []byte("a")})
	for name, handler := range map[string]func(*web.Call){
		"static file": func(c *web.Call) { c.Static(set, "a.js", false) },
		"page file":   func(c *web.Call) { c.PageFile([]byte("a"), "text/css", false) },
		"stored file": func(c *web.Call) { c.Part("v1", 10) },
	} {
		t.Run(name, func(t *testing.T) {
			first := get(t)
			first.Serve(handler, 200)
			tag := first.Header("ETag")
			for sent, want := range map[string]int{tag: 304, "W/" + tag: 304, `"other", ` + tag: 304, `"other"`: 200} {
				get(t).WithHeader("If-None-Match", sent).Serve(handler, want)
			}
		})
	}
}

func TestOnlyAcceptedEncodingsAreSent(t *testing.T) {
	body := bytes.Repeat([]byte("1"), 2000)
	for header, want := range map[string]string{
		"br, GZIP": "gzip", "gzip;q=0.001": "gzip", "gzip;q=1.0": "gzip", "": "", "br": "", "gzip; q=0": "", "gzip;q=0.0": "", "gzip;Q=0.000": "",
	} {
		r := get(t).WithHeader("Accept-Encoding", header)
		r.Compressed(body)
		if got, err := r.Response.BodyUncompressed(); err != nil || !bytes.Equal(got, body) || r.Header("Content-Encoding") != want {
			t.Errorf("%q: encoding %q, %d bytes, %v", header, r.Header("Content-Encoding"), len(got), err)
		}
	}
}

func TestPathsThatLeaveTheirFolderAreRefused(t *testing.T) {
	for path, want := range map[string]bool{
		"/a%2Fb..c.json": true, "/100%25.json": true, "/Gr%C3%B6%C3%9Fe": true,
		"a": false, "/a/../b": false, "/a%2F%2E%2E": false, "/%252e%252e/b": false, "/a%5Cb": false, "/a%00": false, "/%ff": false, "/%zz": false,
	} {
		if web.SanePath(path) != want {
			t.Errorf("%s: want %t", path, want)
		}
	}
}

func TestIncompleteAndOversizedBodiesAreRefused(t *testing.T) {
	for _, tt := range []struct {
		sent, announced int
		want            cluster.Code
	}{{10, 10, ""}, {10, -1, ""}, {9, 10, cluster.Invalid}, {11, -1, cluster.TooLarge}} {
		r := get(t)
		r.Request.SetBodyStream(bytes.NewReader(make([]byte, tt.sent)), tt.announced)
		if err := web.ReadBody(r.RequestCtx, r.Hold(), 10); cluster.CodeOf(err) != tt.want {
			t.Errorf("%+v: got error %v", tt, err)
		}
	}
}

func TestMemoryIsLimitedPerUserAndReleasedOnce(t *testing.T) {
	memory := web.NewMemory(10)
	hold := func(u cluster.User, n int, want cluster.Code) *web.Held {
		held := (&web.Call{User: u, Memory: memory}).Hold()
		if _, err := held.Write(make([]byte, n)); cluster.CodeOf(err) != want {
			t.Errorf("%d bytes for %s: got %v, want code %q", n, u, err, want)
		}
		return held
	}
	first := hold("ann", 3, "")
	hold("ann", 7, "")
	hold("ann", 1, cluster.Quota)
	hold("bob", 10, "")
	if err := errors.Join(first.Close(), first.Close()); err != nil || memory.HeldBy("ann") != 7 {
		t.Errorf("%d bytes are held: %v", memory.HeldBy("ann"), err)
	}
}
