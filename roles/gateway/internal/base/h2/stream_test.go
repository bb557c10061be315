package h2

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net"
	"net/http"
	"os"
	"strings"
	"sync/atomic"
	"testing"
	"testing/iotest"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster/listener"
)

var unlimited listener.Limits

func TestHandlerSeesTheRequestAsSent(t *testing.T) {
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		h := &ctx.Request.Header
		ctx.SetBodyString(fmt.Sprintf("%s %s %s %s%s %s %d %s %v %v", h.Method(), h.Host(), h.RequestURI(), h.Cookie("a"), h.Cookie("b"),
			h.PeekAll("X-Twice"), h.ContentLength(), ctx.PostBody(), ctx.IsTLS(), listener.Of(ctx.Conn()) != nil))
	}, func(t *testing.T, f *fixture) {
		c, random := f.connect(), rand.New(rand.NewPCG(1, 2))
		parts := []string{"/", "..", "%2F", "%2e", "a", ";", "+", "%00", "?", "&b=", "%C3%A9"}
		for range 50 {
			target := "/x"
			for range random.IntN(8) {
				target += parts[random.IntN(len(parts))]
			}
			req := c.request("PUT", target, strings.NewReader("hello"))
			req.Header["Cookie"], req.Header["X-Twice"] = []string{"a=1", "b=2"}, []string{"x", "y"}
			if got, want := c.do(req), "PUT gateway.test "+target+" 12 [x y] 5 hello true true"; got.body != want {
				t.Errorf("got %+v, want %q", got, want)
			}
		}
	})
}

func TestResponses(t *testing.T) {
	file := new(zeros)
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		ctx.Response.Header.Add("Set-Cookie", "a=1")
		ctx.Response.Header.Add("Set-Cookie", "b=2")
		ctx.SetConnectionClose()
		switch string(ctx.Path()) {
		case "/bytes":
			ctx.SetBodyString("<html>")
		case "/file":
			ctx.SetBodyStream(file, 100_000)
		case "/cached":
			ctx.SetBodyStream(file, 100_000)
			ctx.SetStatusCode(http.StatusNotModified)
		case "/length":
			ctx.Response.Header.SetContentLength(7)
		case "/unknown":
			ctx.SetBodyStream(strings.NewReader("abc"), -1)
		}
	}, func(t *testing.T, f *fixture) {
		c := f.connect()
		for request, want := range map[string]string{
			"GET /bytes": `200 "6" 6`, "HEAD /bytes": `200 "6" 0`, "GET /file": `200 "100000" 100000`, "HEAD /file": `200 "100000" 0`,
			"GET /cached": `304 "" 0`, "HEAD /length": `200 "7" 0`, "GET /unknown": `200 "" 3`, "GET /empty": `200 "0" 0`,
		} {
			method, path, _ := strings.Cut(request, " ")
			r := c.do(c.request(method, path, nil))
			if got := fmt.Sprintf("%d %q %d", r.status, r.header.Get("Content-Length"), len(r.body)); got != want || r.err != nil {
				t.Errorf("%s: got %s, %v; want %s", request, got, r.err, want)
			}
			if len(r.header["Set-Cookie"]) != 2 || r.header["Content-Type"] != nil {
				t.Errorf("%s: header %v", request, r.header)
			}
		}
		synctest.Wait()
		if file.closed.Load() != 3 || file.read.Load() != 100_000 {
			t.Errorf("the file was closed %d times, and %d bytes were read", file.closed.Load(), file.read.Load())
		}
	})
}

func TestFailureResetsOnlyItsStream(t *testing.T) {
	file := new(zeros)
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		half := strings.NewReader("half")
		switch string(ctx.Path()) {
		case "/error":
			ctx.SetBodyStream(io.MultiReader(half, iotest.ErrReader(io.ErrUnexpectedEOF)), -1)
		case "/short":
			ctx.SetBodyStream(half, 8)
		case "/body-panics":
			ctx.SetBodyStream(io.MultiReader(half, (*strings.Reader)(nil)), -1)
		case "/handler-panics":
			ctx.SetBodyStream(file, 8)
			panic("a defect")
		case "/hijack":
			ctx.Hijack(func(net.Conn) {})
		}
	}, func(t *testing.T, f *fixture) {
		c := f.connect()
		for _, path := range []string{"/error", "/short", "/body-panics", "/handler-panics", "/hijack"} {
			if got := c.get(path); got.err == nil || !strings.Contains(got.err.Error(), "INTERNAL_ERROR") {
				t.Errorf("%s was not reset: %+v", path, got)
			}
			c.ping()
		}
		if file.closed.Load() != 1 {
			t.Error("a panic left the body open")
		}
	})
}

func TestHeaderLimit(t *testing.T) {
	run(t, unlimited, func(*fasthttp.RequestCtx) {}, func(t *testing.T, f *fixture) {
		c := f.connect()
		for size, want := range map[int]int{15 << 10: 200, 17 << 10: 431, 60 << 10: 431} {
			req := c.request("GET", "/", nil)
			req.Header.Set("Cookie", "a="+strings.Repeat("x", size))
			if got := c.do(req); got.status != want {
				t.Errorf("%d bytes: %+v, want %d", size, got, want)
			}
			c.ping()
		}
	})
}

// Go's client cannot send this request.
func TestAnnouncedBodyThatNeverStartsIsRejected(t *testing.T) {
	s := &Server{cfg: Config{MaxHeaderBytes: 1000}}
	r := &http.Request{Method: "POST", Host: "gateway.test", RequestURI: "/", Header: http.Header{"Content-Length": {"5"}}}
	if err := s.translate(r, new(fasthttp.Request)); !errors.Is(err, errContentLength) {
		t.Errorf("got %v", err)
	}
}

func TestUploadIsStreamedWithinItsWindow(t *testing.T) {
	const size = 3 * streamWindow
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		time.Sleep(time.Second)
		n, err := io.Copy(io.Discard, ctx.RequestBodyStream())
		ctx.SetBodyString(fmt.Sprint(n, err))
	}, func(t *testing.T, f *fixture) {
		c, source, done := f.connect(), new(zeros), make(chan result)
		go func() { done <- c.do(c.request("POST", "/", io.LimitReader(source, size))) }()
		synctest.Wait()
		// 2 MB per round trip is over 50 Mbit/s at 300 ms. The client reads one frame ahead.
		if sent := source.read.Load(); sent < 2<<20 || sent > streamWindow+frameSize {
			t.Errorf("%d bytes were sent before the handler read any", sent)
		}
		if got := c.do(c.request("POST", "/ping", strings.NewReader("small"))); got.status != 200 {
			t.Errorf("a second body: %+v", got)
		}
		if got := <-done; got.body != fmt.Sprint(size, nil) {
			t.Errorf("got %+v", got)
		}
	})
}

func TestReadDeadlinesArePerStream(t *testing.T) {
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		if string(ctx.Path()) == "/extended" && ctx.SetReadDeadline(time.Now().Add(time.Hour)) != nil {
			return
		}
		began := time.Now()
		_, err := io.Copy(io.Discard, ctx.RequestBodyStream())
		ctx.SetBodyString(fmt.Sprint(time.Since(began), errors.Is(err, os.ErrDeadlineExceeded)))
	}, func(t *testing.T, f *fixture) {
		c, done := f.connect(), make(chan result)
		for _, path := range []string{"/extended", "/default"} {
			silent, _ := io.Pipe()
			go func() { done <- c.do(c.request("POST", path, silent)) }()
		}
		for _, want := range []string{"20s true", "1h0m0s true"} {
			if got := <-done; got.body != want {
				t.Errorf("got %+v, want %s", got, want)
			}
			c.ping()
		}
	})
}

func TestStalledReaderLosesOnlyItsStream(t *testing.T) {
	stalled, slow := new(zeros), new(zeros)
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		ctx.SetBodyStream(map[string]*zeros{"/stalled": stalled, "/slow": slow}[string(ctx.Path())], 1<<30)
	}, func(t *testing.T, f *fixture) {
		c := f.connect()
		first, second := c.open("/stalled"), c.open("/slow")
		for range 10 {
			time.Sleep(stallTimeout / 2)
			_, err := io.CopyN(io.Discard, second.Body, clientWindow)
			check(t, err)
		}
		if stalled.closed.Load() != 1 || stalled.read.Load() > 2*clientWindow || slow.closed.Load() != 0 {
			t.Errorf("stalled: read %d, closed %d; slow: closed %d", stalled.read.Load(), stalled.closed.Load(), slow.closed.Load())
		}
		if _, err := io.ReadAll(first.Body); err == nil {
			t.Error("the stalled response looks complete")
		}
		c.ping()
	})
}

func TestEventStreamsAreFlushedAndBlockNothing(t *testing.T) {
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		ctx.Response.ImmediateHeaderFlush = true
		ctx.SetBodyStreamWriter(func(w *bufio.Writer) {
			for w.Flush() == nil {
				time.Sleep(10 * time.Minute) // longer than every timeout
				_, _ = w.WriteString("event")
			}
		})
	}, func(t *testing.T, f *fixture) {
		c, began := f.connect(), time.Now()
		var feeds []*http.Response
		for range 2 * maxRunning {
			feeds = append(feeds, c.open("/"))
		}
		c.ping()
		for _, feed := range feeds {
			_, err := io.ReadFull(feed.Body, make([]byte, len("event")))
			check(t, errors.Join(err, feed.Body.Close()))
		}
		synctest.Wait()
		if took := time.Since(began); took != 10*time.Minute || f.charged("") != 0 {
			t.Errorf("the first events took %v, and closed streams hold %d bytes", took, f.charged(""))
		}
	})
}

func TestCancellationIsPerStream(t *testing.T) {
	var ended atomic.Int64
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		<-ctx.Conn().(*stream).Context().Done()
		ended.Add(1)
	}, func(t *testing.T, f *fixture) {
		c := f.connect()
		c.start(2, "/")
		ctx, cancel := context.WithTimeout(t.Context(), time.Second)
		defer cancel()
		c.do(c.request("GET", "/", nil).WithContext(ctx))
		synctest.Wait()
		afterCancel := ended.Load()
		check(t, c.Close())
		synctest.Wait()
		if afterCancel != 1 || ended.Load() != 3 {
			t.Errorf("%d handlers ended after one cancellation and %d after the disconnect", afterCancel, ended.Load())
		}
	})
}

func TestIdleConnectionIsClosed(t *testing.T) {
	run(t, unlimited, nil, func(t *testing.T, f *fixture) {
		f.connect().ping()
		time.Sleep(idleTimeout + 2*time.Second)
		if f.listener.Open() != 0 {
			t.Error("it is still open")
		}
	})
}

func TestShutdownWaitsForResponsesUntilItsDeadline(t *testing.T) {
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		time.Sleep(time.Duration(ctx.QueryArgs().GetUintOrZero("seconds")) * time.Second)
	}, func(t *testing.T, f *fixture) {
		c := f.connect()
		quick, slow := c.start(1, "/?seconds=2"), c.start(1, "/?seconds=60")
		ctx, cancel := context.WithTimeout(t.Context(), 5*time.Second)
		defer cancel()
		f.server.Shutdown(ctx)
		if quick, slow := <-quick, <-slow; quick.status != 200 || slow.err == nil {
			t.Errorf("quick: %+v; slow: %+v", quick, slow)
		}
	})
}
