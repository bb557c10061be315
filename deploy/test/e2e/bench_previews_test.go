//go:build e2e

package e2e_test

import (
	"fmt"
	"math"
	"os"
	"slices"
	"strconv"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// cpu is the processor time of a process so far, in seconds.
func cpu(t testing.TB, pid int) float64 {
	t.Helper()
	raw, err := os.ReadFile(fmt.Sprintf("/proc/%d/stat", pid))
	if err != nil {
		t.Skipf("no /proc here: %v", err)
	}
	f := strings.Fields(string(raw[slices.Index(raw, ')')+1:]))
	var ticks float64
	for _, s := range f[11:13] { // utime and stime
		n, err := strconv.ParseFloat(s, 64)
		if err != nil {
			t.Fatal(err)
		}
		ticks += n
	}
	return ticks / 100
}

// watched is one person's page while their job shows previews.
type watched struct {
	mu     sync.Mutex
	delays []float64 // ms
	ended  bool
}

func (w *watched) watch(ws *e2e.Socket, prompt string) {
	for {
		m, err := ws.Next(2 * time.Minute)
		if err != nil {
			return // what it has seen by then is too little
		}
		w.mu.Lock()
		if at, ok := m.Shown(); ok {
			w.delays = append(w.delays, time.Since(at).Seconds()*1000)
		}
		w.ended = w.ended || m.EndOf(prompt)
		over := w.ended
		w.mu.Unlock()
		if over {
			return
		}
	}
}

// screening has people's jobs show previews to their pages for a while, over a machine that only
// runs jobs and a gateway on another. The ComfyUIs are stand-ins that say when they sent what.
func screening(t *testing.T, people, seconds, fps, size int) (door, gpu *e2e.Agent, pages []*watched) {
	t.Helper()
	env, client := class(people)
	hall := e2e.Hall(t)
	door = e2e.Start(t, e2e.Options{Env: env, Roles: "queue,gateway", Hall: hall, Name: "mello"})
	var args []string
	for range people {
		args = append(args, "--comfyui-url", e2e.NewProjector(t).URL)
	}
	gpu = e2e.Start(t, e2e.Options{Roles: "gpu", Hall: hall, Name: "verda", Args: args})
	e2e.Until(t, time.Minute, "the machine's nodes are known", func() bool {
		_, _, raw, err := client(door, 0).Do("GET", "/object_info/Show", nil)
		return err == nil && len(raw) > 10
	})
	pages = make([]*watched, people)
	for i := range people {
		c, w := client(door, i), &watched{}
		ws := c.Socket(t, "page")
		if err := ws.WriteMessage(1, []byte(`{"type":"feature_flags","data":{"supports_preview_metadata":true}}`)); err != nil {
			t.Fatal(err)
		}
		var accepted struct {
			PromptID string `json:"prompt_id"`
		}
		c.JSON(t, "POST", "/prompt", map[string]any{"prompt": e2e.Show(float64(seconds), float64(fps), size), "client_id": "page"}, &accepted)
		go w.watch(ws, accepted.PromptID)
		pages[i] = w
	}
	seen := func() (least int) {
		least = math.MaxInt
		for _, w := range pages {
			w.mu.Lock()
			least = min(least, len(w.delays))
			w.mu.Unlock()
		}
		return least
	}
	e2e.Until(t, 2*time.Minute, "all jobs show something", func() bool { return seen() > 2*fps })
	return door, gpu, pages
}

// TestBenchPreviews measures 20 people whose jobs all show previews at once: from
// the ComfyUI's sending to the page.
func TestBenchPreviews(t *testing.T) {
	benchOnly(t)
	const fps, size = 10, 30_000
	people, seconds := sized(20, 3), sized(30, 3)
	door, gpu, pages := screening(t, people, seconds+10, fps, size)
	for _, w := range pages {
		w.mu.Lock()
		w.delays = nil
		w.mu.Unlock()
	}
	before := spent(t)
	begin, doorCPU, gpuCPU, peak := time.Now(), cpu(t, door.PID()), cpu(t, gpu.PID()), 0.0
	tick := time.NewTicker(500 * time.Millisecond)
	defer tick.Stop()
	for time.Since(begin) < time.Duration(seconds)*time.Second {
		<-tick.C
		peak = max(peak, rss(t, door.PID()))
	}
	took, others := time.Since(begin).Seconds(), before.others(t)
	doorCPU, gpuCPU = cpu(t, door.PID())-doorCPU, cpu(t, gpu.PID())-gpuCPU
	var all []float64
	for _, w := range pages {
		w.mu.Lock()
		all = append(all, w.delays...)
		w.mu.Unlock()
	}
	rate := float64(len(all)) / took / float64(people)
	fmt.Printf("previews users=%d fps=%.1f kb=%d delay_p50_ms=%.1f delay_p95_ms=%.1f delay_max_ms=%.1f door_cpu_percent=%.1f gpu_node_cpu_percent=%.1f door_rss_mb=%.1f others_cores=%.2f goal_p95_ms=150 goal_cpu_percent=15 goal_rss_mb=150\n",
		people, rate, size/1000, at(all, 50), at(all, 95), at(all, 100), 100*doorCPU/took, 100*gpuCPU/took, peak, others)
	if rate < fps*0.9 {
		t.Errorf("only %.1f previews a second reach a page", rate)
	}
	e2e.Until(t, time.Minute, "all jobs have ended", func() bool {
		for _, w := range pages {
			w.mu.Lock()
			ended := w.ended
			w.mu.Unlock()
			if !ended {
				return false
			}
		}
		return true
	})
}
