//go:build e2e

package e2e_test

import (
	"bufio"
	"encoding/binary"
	"encoding/json"
	"fmt"
	"io"
	"net/http"
	"sync"
	"testing"
	"time"

	"github.com/ahelme/comfyume/deploy/test/e2e"
)

// dashboard is an open one: what it has of each person, and how much has come.
type dashboard struct {
	mu     sync.Mutex
	newest map[string]time.Time // when the picture that it shows was sent
	bytes  int
}

// open asks for something of the dashboard that has no end.
func open(t testing.TB, door *e2e.Agent, path string) io.Reader {
	t.Helper()
	req, err := http.NewRequestWithContext(t.Context(), http.MethodGet, door.URL+"/admin/api/"+path, http.NoBody)
	if err != nil {
		t.Fatal(err)
	}
	req.SetBasicAuth("admin", "secret-admin")
	resp, err := http.DefaultClient.Do(req)
	if err != nil || resp.StatusCode != http.StatusOK {
		t.Fatalf("%s: %v, %v", path, resp, err)
	}
	t.Cleanup(func() { _ = resp.Body.Close() })
	return resp.Body
}

// look reads pictures as they come.
func (d *dashboard) look(from io.Reader) {
	in := bufio.NewReaderSize(from, 64<<10)
	part := func() []byte {
		var n [4]byte
		if _, err := io.ReadFull(in, n[:]); err != nil {
			return nil
		}
		b := make([]byte, binary.BigEndian.Uint32(n[:]))
		if _, err := io.ReadFull(in, b); err != nil {
			return nil
		}
		return b
	}
	for {
		head, picture := part(), part()
		if picture == nil {
			return // what it has by then is too old
		}
		var of struct{ User string }
		at, ok := e2e.Sent(picture)
		d.mu.Lock()
		if d.bytes += 8 + len(head) + len(picture); json.Unmarshal(head, &of) == nil && ok {
			d.newest[of.User] = at
		}
		d.mu.Unlock()
	}
}

// ages adds how old each tile is now, in ms.
func (d *dashboard) ages(to []float64) []float64 {
	d.mu.Lock()
	defer d.mu.Unlock()
	for _, at := range d.newest {
		to = append(to, ms(time.Since(at)))
	}
	return to
}

func (d *dashboard) has() (people, bytes int) {
	d.mu.Lock()
	defer d.mu.Unlock()
	return len(d.newest), d.bytes
}

// TestBenchWall measures what it costs a gateway that four dashboards show 24 people whose
// jobs all show previews, 3 MB a second in all, and how old the pictures there are.
func TestBenchWall(t *testing.T) {
	benchOnly(t)
	const fps, size = 5, 25_000
	people, seconds := sized(24, 3), sized(20, 3)
	door, _, _ := screening(t, people, 2*seconds+40, fps, size)
	before := spent(t)
	used := func(meanwhile func()) (percent float64) {
		begin, had := time.Now(), cpu(t, door.PID())
		tick := time.NewTicker(100 * time.Millisecond)
		defer tick.Stop()
		for time.Since(begin) < time.Duration(seconds)*time.Second {
			<-tick.C
			meanwhile()
		}
		return 100 * (cpu(t, door.PID()) - had) / time.Since(begin).Seconds()
	}
	without, memory := used(func() {}), rss(t, door.PID())
	all := make([]*dashboard, 4)
	for i := range all {
		all[i] = &dashboard{newest: map[string]time.Time{}}
		go all[i].look(open(t, door, "pictures"))
		feed := open(t, door, "events")
		go func() { _, _ = io.Copy(io.Discard, feed) }() // until the test is over
	}
	e2e.Until(t, time.Minute, "each dashboard shows everybody", func() bool {
		for _, d := range all {
			if n, _ := d.has(); n < people {
				return false
			}
		}
		return true
	})
	sum := func() (bytes int) {
		for _, d := range all {
			_, n := d.has()
			bytes += n
		}
		return bytes
	}
	var ages []float64
	peak, came, begin := 0.0, sum(), time.Now()
	with := used(func() {
		for _, d := range all {
			ages = d.ages(ages)
		}
		peak = max(peak, rss(t, door.PID()))
	})
	rate := float64(sum()-came) / time.Since(begin).Seconds()
	fmt.Printf("wall people=%d dashboards=%d age_p50_ms=%.0f age_p95_ms=%.0f age_max_ms=%.0f cpu_percent=%.1f cpu_without_percent=%.1f cpu_more_percent=%.1f rss_mb=%.1f rss_without_mb=%.1f out_kb_s=%.0f others_cores=%.2f goal_age_ms=2000 goal_cpu_more_percent=15\n",
		people, len(all), at(ages, 50), at(ages, 95), at(ages, 100), with, without, with-without, peak, memory, rate/1000, before.others(t))
}
