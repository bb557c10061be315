//go:build e2e

package e2e_test

import (
	"fmt"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// class is a workshop's worth of people at one agent, each with their password.
func class(n int) (env []string, client func(a *e2e.Agent, i int) *e2e.Client) {
	name := func(i int) string { return fmt.Sprintf("user%03d", i+1) }
	pass := func(i int) string { return "secret of " + name(i) }
	for i := range n {
		env = append(env, fmt.Sprintf("USER_CREDENTIALS_USER%03d=%s:%s", i+1, name(i), pass(i)))
	}
	return env, func(a *e2e.Agent, i int) *e2e.Client {
		return &e2e.Client{Base: a.URL + "/" + name(i), User: name(i), Pass: pass(i)}
	}
}

// idle opens a socket that only answers pings from now on.
func idle(t *testing.T, c *e2e.Client, id string) {
	t.Helper()
	ws := c.Socket(t, id)
	if _, err := ws.Next(30 * time.Second); err != nil {
		t.Fatal(err)
	}
	if err := ws.SetReadDeadline(time.Time{}); err != nil {
		t.Fatal(err)
	}
	go func() {
		for {
			if _, _, err := ws.NextReader(); err != nil {
				return // the test is over
			}
		}
	}()
}

// settled is the resident memory of a process, in MB, once it no longer falls.
func settled(t *testing.T, pid int) float64 {
	t.Helper()
	last, since := rss(t, pid), time.Now()
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for time.Since(since) < time.Duration(sized(6, 1))*time.Second {
		<-tick.C
		if now := rss(t, pid); now < last-0.2 || now > last+0.2 {
			last, since = now, time.Now()
		}
	}
	return last
}

// TestBenchPages measures what 20 and 200 people who have a page open and do nothing cost
// the agent's process, and the list of all nodes that each page loads.
func TestBenchPages(t *testing.T) {
	benchOnly(t)
	people := sized(200, 20)
	env, client := class(people)
	a := e2e.Start(t, e2e.Options{Env: env})
	load := func(i int) float64 {
		begin := time.Now()
		if code, _, _, err := client(a, i).Do("GET", "/object_info", nil, "Accept-Encoding", "gzip"); err != nil || code != 200 {
			t.Fatalf("object_info: %d, %v", code, err)
		}
		return ms(time.Since(begin))
	}
	for i := range people {
		load(i) // signs in
	}
	base := settled(t, a.PID())
	open := 0
	for _, n := range []int{people / 10, people} {
		for ; open < n; open++ {
			idle(t, client(a, open), "page")
		}
		now := settled(t, a.PID())
		fmt.Printf("pages_idle people=%d kib_each=%.1f rss_mb=%.1f without_mb=%.1f object_info_ms=%.1f\n", n, (now-base)*1024/float64(n), now, base, load(0))
	}
}

// TestBenchClass measures a whole workshop in one process, ComfyUI's stand-in
// included, at rest: everybody is signed in and has a page open, and has had
// their share of a thousand jobs done.
func TestBenchClass(t *testing.T) {
	benchOnly(t)
	people, jobs := 20, sized(1000, 40)
	env, client := class(people)
	a := e2e.Start(t, e2e.Options{Env: env})
	for i := range people {
		idle(t, client(a, i), "page")
	}
	begin := time.Now()
	for j := range jobs {
		client(a, j%people).JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Inverted(j, 16, "class"), "client_id": "page"}, nil)
	}
	peak := 0.0
	for i := range people {
		e2e.Until(t, 10*time.Minute, "all jobs are done", func() bool {
			var left struct {
				Exec struct {
					Remaining int `json:"queue_remaining"`
				} `json:"exec_info"`
			}
			client(a, i).JSON(t, "GET", "/prompt", nil, &left)
			peak = max(peak, rss(t, a.PID()))
			return left.Exec.Remaining == 0
		})
	}
	took := time.Since(begin).Seconds()
	done := 0
	for i := range people {
		var history map[string]e2e.Entry
		client(a, i).JSON(t, "GET", "/history", nil, &history)
		for _, e := range history {
			if e.Status.Completed {
				done++
			}
		}
	}
	if done != jobs {
		t.Fatalf("%d of %d jobs are done", done, jobs)
	}
	fmt.Printf("class_idle users=%d jobs=%d rss_mb=%.1f peak_mb=%.1f jobs_per_s=%.1f limit_mb=150 goal_mb=64\n", people, done, settled(t, a.PID()), peak, float64(jobs)/took)
}
