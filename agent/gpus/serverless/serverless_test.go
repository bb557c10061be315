package serverless

import (
	"context"
	"io"
	"log/slog"
	"net"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"sync/atomic"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster/listener"
)

// A container behind a platform: the probe is answered at once, and the request
// that keeps it up is open exactly as long as there is work.
func TestAutoscalerKillsARender(t *testing.T) { // predecessor, section 3: serverless
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	var working atomic.Bool
	var polls atomic.Int64
	working.Store(true)
	r := &replica{ln: listener.New(ln, listener.Config{}), joins: time.Second, rests: 300 * time.Millisecond, working: func() bool { polls.Add(1); return working.Load() }}
	ctx, stop := context.WithCancel(t.Context())
	ended := make(chan error, 1)
	go func() { ended <- r.run(ctx) }()
	defer func() { stop(); <-ended }()
	resp, err := http.Get("http://" + ln.Addr().String() + "/")
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatal(resp, err)
	}
	resp.Body.Close()
	page, err := http.NewRequestWithContext(ctx, http.MethodPost, "http://"+ln.Addr().String()+"/work", nil)
	if err != nil {
		t.Fatal(err)
	}
	page.Header.Set("Origin", "https://evil.example")
	if resp, err = http.DefaultClient.Do(page); err != nil || resp.StatusCode != http.StatusForbidden {
		t.Errorf("a web page keeps the container awake: %v %v", resp, err)
	}
	resp.Body.Close()

	var wanted atomic.Int64
	wanted.Store(3)
	w := &waker{target: "http://" + ln.Addr().String() + "/work", most: 2, wanted: func() int { return int(wanted.Load()) }, log: slog.New(slog.NewTextHandler(io.Discard, nil)), client: &http.Client{}}
	open := func() int { w.mu.Lock(); defer w.mu.Unlock(); return w.open }
	done := make(chan struct{})
	go func() { defer close(done); _ = w.run(ctx) }()
	defer func() { stop(); <-done }()
	until := func(what string, ok func() bool) {
		t.Helper()
		for end := time.Now().Add(time.Minute); !ok(); time.Sleep(10 * time.Millisecond) {
			if time.Now().After(end) {
				t.Fatalf("%s: not within a minute; %d open", what, open())
			}
		}
	}
	until("two requests for three jobs, as two replicas are the most", func() bool { return open() == 2 })
	enough := polls.Load() + 2*int64(2*r.joins/replicaLook)
	until("both requests outlive twice the time to join", func() bool {
		if open() != 2 {
			t.Fatal("a request ended while its replica worked")
		}
		return polls.Load() >= enough
	})
	wanted.Store(0)
	working.Store(false)
	until("no request without work", func() bool { return open() == 0 })
}

func TestWakeCommandIsToldHowMany(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	n := 0
	w := &waker{target: "echo $COMFYUME_REPLICAS >> " + out, most: 4, wanted: func() int { return n }, log: slog.New(slog.NewTextHandler(io.Discard, nil))}
	for _, n = range []int{0, 1, 1, 9, 0, 1} {
		w.look(t.Context(), nil)
	}
	raw, err := os.ReadFile(out)
	if got := strings.Fields(string(raw)); err != nil || strings.Join(got, " ") != "1 4 1" {
		t.Errorf("told %q, %v", got, err)
	}
}

// TestWakeCommandThatFailedIsRunAgain: nobody else would wake the GPU.
func TestWakeCommandThatFailedIsRunAgain(t *testing.T) {
	out := filepath.Join(t.TempDir(), "out")
	w := &waker{target: "echo $COMFYUME_REPLICAS >> " + out + "; exit 1", most: 4, wanted: func() int { return 1 }, log: slog.New(slog.NewTextHandler(io.Discard, nil))}
	before := time.Now()
	w.look(t.Context(), nil)
	if failed := w.again.Add(-wakeAfterFail); failed.Before(before) || failed.After(time.Now()) {
		t.Errorf("the retry is due %s after the first attempt began, want %s after it failed", w.again.Sub(before), wakeAfterFail)
	}
	w.again = time.Now().Add(time.Hour)
	w.look(t.Context(), nil) // too soon
	w.again = time.Now()
	w.look(t.Context(), nil)
	raw, err := os.ReadFile(out)
	if got := strings.Fields(string(raw)); err != nil || strings.Join(got, " ") != "1 1" {
		t.Errorf("told %q, %v", got, err)
	}
}
