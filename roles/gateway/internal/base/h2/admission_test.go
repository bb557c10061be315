package h2

import (
	"context"
	"io"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"github.com/valyala/fasthttp"

	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/listener"
	"github.com/ahelme/comfyume/deploy/test/race"
)

func (f *fixture) charged(user cluster.User) int64 { return f.server.budget.add(user, 0) }

// slowHandler takes a second for each request, and counts how many are running.
func slowHandler(running *atomic.Int64) fasthttp.RequestHandler {
	return func(ctx *fasthttp.RequestCtx) {
		running.Add(1)
		defer running.Add(-1)
		time.Sleep(time.Second)
		if user := ctx.QueryArgs().Peek("user"); user != nil {
			listener.Of(ctx.Conn()).Asked(true)
			SignedIn(ctx, cluster.User(user))
		}
	}
}

func wantAll(t *testing.T, results <-chan result) {
	t.Helper()
	for range cap(results) {
		if got := <-results; got.status != 200 || got.err != nil {
			t.Fatalf("got %+v", got)
		}
	}
}

// All laptops share an address, none has been identified yet, and the open-file limit is 1024.
func TestColdPageLoadsOfAClassAreNeverRefused(t *testing.T) {
	race.SkipSlow(t)
	const laptops, requests = 20, 430
	limits := listener.Limits{All: 693, Strangers: 346, PerAddress: 173}
	var running atomic.Int64
	run(t, limits, slowHandler(&running), func(t *testing.T, f *fixture) {
		var loads []<-chan result
		for range laptops {
			loads = append(loads, f.connect().start(requests, "/?user=shared"))
		}
		if n := running.Load(); n > laptops+int64(limits.All)/8 {
			t.Errorf("%d requests are running before anyone has signed in", n)
		}
		for _, load := range loads {
			wantAll(t, load)
		}
	})
}

func TestRequestsBeyondTheLimitWaitButUploadsDoNot(t *testing.T) {
	var running atomic.Int64
	run(t, unlimited, slowHandler(&running), func(t *testing.T, f *fixture) {
		c, began := f.connect(), time.Now()
		results := c.start(2*maxRunning, "/")
		if n := running.Load(); n != maxRunning {
			t.Errorf("%d requests are running", n)
		}
		if got := c.do(c.request("POST", "/ping", strings.NewReader("body"))); got.status != 200 || time.Since(began) > 0 {
			t.Errorf("an upload got %+v after %v", got, time.Since(began))
		}
		ctx, cancel := context.WithTimeout(t.Context(), time.Millisecond)
		defer cancel()
		c.do(c.request("GET", "/", nil).WithContext(ctx)) // cancelled while it waits
		wantAll(t, results)
		c.ping()
	})
}

func TestWaitingRequestStartsWhenAnotherConnectionMakesRoom(t *testing.T) {
	var running atomic.Int64
	run(t, listener.Limits{All: 16}, func(ctx *fasthttp.RequestCtx) {
		if string(ctx.Path()) == "/download" {
			ctx.SetBodyStream(new(zeros), 1<<30)
			return
		}
		slowHandler(&running)(ctx)
	}, func(t *testing.T, f *fixture) {
		f.connect().start(3, "/") // borrows all that anonymous clients may
		c, began := f.connect(), time.Now()
		c.open("/download")
		if got, took := c.get("/ping"), time.Since(began); got.status != 200 || took < time.Second || took > time.Second+retryEvery {
			t.Errorf("got %+v after %v", got, took)
		}
	})
}

func TestConnectionIsIdleOnlyAfterItsLastRequest(t *testing.T) {
	run(t, listener.Limits{All: 4}, func(ctx *fasthttp.RequestCtx) {
		listener.Of(ctx.Conn()).Asked(true)
		if string(ctx.Path()) == "/slow" {
			time.Sleep(time.Second)
		}
	}, func(t *testing.T, f *fixture) {
		busy, idle := f.connect(), f.connect()
		results := busy.start(1, "/slow")
		busy.get("/")
		idle.get("/")
		for range 3 { // the last takes the place of the oldest idle connection
			f.connect().get("/")
		}
		wantAll(t, results)
		if idle.get("/").err == nil {
			t.Error("the idle connection was not the one that was closed")
		}
	})
}

func TestUnreadBodiesAreChargedToTheirUser(t *testing.T) {
	run(t, unlimited, func(ctx *fasthttp.RequestCtx) {
		time.Sleep(time.Second)
		SignedIn(ctx, "ann")
		time.Sleep(time.Second)
	}, func(t *testing.T, f *fixture) {
		upload := func(c client) <-chan result {
			done := make(chan result, 1)
			silent, _ := io.Pipe()
			go func() { done <- c.do(c.request("POST", "/", silent)) }()
			synctest.Wait()
			return done
		}
		for range maxUserBytes / (streamWindow - freeBytes + streamBytes) {
			upload(f.connect())
		}
		late := f.connect()
		first := upload(late)
		if got := <-upload(late); got.err == nil {
			t.Errorf("an upload over the budget got %+v", got)
		}
		f.connect().ping()
		time.Sleep(time.Second)
		synctest.Wait()
		if f.charged("") != 0 || f.charged("ann") < maxUserBytes-streamWindow {
			t.Errorf("after sign-in, %d bytes are anonymous and %d are Ann's", f.charged(""), f.charged("ann"))
		}
		if got := <-upload(late); got.err == nil {
			t.Errorf("an upload over Ann's budget got %+v", got)
		}
		wantAll(t, first)
		synctest.Wait()
		wantAll(t, upload(late))
	})
}

func TestFirstRequestsOfConnectionsAreBounded(t *testing.T) {
	var b budget
	for {
		if _, err := newConnection(nil, &b).admit(t.Context(), 0, -1); err != nil {
			break
		}
		if used := b.add("", 0); used > 2*maxUserBytes {
			t.Fatalf("%d bytes are charged", used)
		}
	}
	if used := b.add("", 0); used < 2*maxUserBytes-streamWindow {
		t.Errorf("a first request was refused at %d bytes", used)
	}
	if _, err := newConnection(nil, &b).admit(t.Context(), 1000, 100); err != nil {
		t.Errorf("a sign-in got %v", err)
	}
}
