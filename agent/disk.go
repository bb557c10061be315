package agent

import (
	"context"
	"fmt"
	"path/filepath"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/dustin/go-humanize"
)

// Disk use in per cent of the state folder's disk. From diskNew on nothing new is
// taken, so that queued jobs have room. At DiskFull the queue is held.
const (
	diskWarn = 70
	diskNew  = blob.NewUntil
	DiskFull = blob.RefuseAt
)

// gauge measures the disk of a folder, and tells from how it grew in the last hours
// when it will be full.
type gauge struct {
	measure func(dir string) (free, total int64, err error)
	dir     string
	now     func() time.Time

	mu   sync.Mutex
	last status.Space
	ring []sample // the oldest first

	usage   blob.Usage
	counted time.Time // when usage was
}

// sample is how much was used at a time.
type sample struct {
	at   time.Time
	used int64
}

// What is remembered of the growth: six hours. Less than leastSpan tells nothing.
const (
	sampleEvery = 5 * time.Minute
	samples     = 72
	leastSpan   = 10 * time.Minute
)

func newGauge(dir string, now func() time.Time) *gauge {
	return &gauge{measure: blob.Space, dir: dir, now: now, last: status.Space{Used: -1, Full: status.FullUnknown}}
}

// look measures now.
func (g *gauge) look() (status.Space, error) {
	free, total, err := g.measure(g.dir)
	if err != nil {
		return status.Space{}, fmt.Errorf("could not measure disk usage: %w", err)
	}
	g.mu.Lock()
	defer g.mu.Unlock()
	now := sample{g.now(), total - free}
	if n := len(g.ring); n == 0 || now.at.Sub(g.ring[n-1].at) >= sampleEvery {
		g.ring = append(g.ring, now)
		g.ring = g.ring[max(0, len(g.ring)-samples):]
	}
	g.last = status.Space{Used: blob.Percent(free, total), Free: free, Total: total, Full: g.forecast(now, total/100*DiskFull)}
	return g.last, nil
}

// forecast is in how many seconds the disk is full. What was freed says nothing of
// what is being written: growth is counted from the emptiest moment on.
func (g *gauge) forecast(now sample, limit int64) int64 {
	if now.used >= limit {
		return 0
	}
	low := now
	for i := len(g.ring) - 1; i >= 0; i-- {
		if s := g.ring[i]; s.used < low.used || s.used == low.used && low.at.Equal(now.at) {
			low = s
		}
	}
	span, grown := now.at.Sub(low.at), now.used-low.used
	switch {
	case now.at.Sub(g.ring[0].at) < leastSpan:
		return status.FullUnknown
	case grown <= 0 || span < leastSpan:
		return status.FullNever
	}
	return int64(float64(limit-now.used) / float64(grown) * span.Seconds())
}

// seen is the newest measure; Used is -1 before there is one.
func (g *gauge) seen() status.Space { g.mu.Lock(); defer g.mu.Unlock(); return g.last }

// countEvery is how often what is kept is counted: folders are read for it.
const countEvery = 5 * time.Second

// kept is what a store holds, as it was a moment ago.
func (g *gauge) kept(store *blob.Dir) blob.Usage {
	g.mu.Lock()
	defer g.mu.Unlock()
	if now := g.now(); g.counted.IsZero() || now.Sub(g.counted) >= countEvery {
		if u, err := store.Usage(); err == nil {
			g.usage, g.counted = u, now
		}
	}
	return g.usage
}

// checkDisk warns of a disk that is filling up. stores is set on a machine that keeps participants' files.
func checkDisk(look func() (status.Space, error), stores bool) life.Check {
	advice := cure.GPUDisk
	if stores {
		advice = cure.LargerDisk
	}
	return life.Check{
		Name: reports.NameDisk, Every: 5 * time.Second, Fresh: 30 * time.Second,
		Cure: advice.Say(),
		Do: func(context.Context) (string, error) {
			s, err := look()
			if err != nil {
				return "", err
			}
			forecast := fmt.Sprintf("expected to reach %d%% %s", DiskFull, status.FullWords(s.Full))
			switch s.Full {
			case status.FullUnknown:
				forecast = fmt.Sprintf("time to reach %d%% is unknown", DiskFull)
			case status.FullNever:
				forecast = fmt.Sprintf("not expected to reach %d%%", DiskFull)
			}
			detail := fmt.Sprintf("%d%% used, %s free (%s)", s.Used, humanize.Bytes(uint64(s.Free)), forecast)
			switch {
			case stores && s.Used >= DiskFull:
				return detail + "; new jobs and uploads are being rejected, and queued jobs start only if another server has room", cluster.Errorf(cluster.NoSpace, "the disk is full")
			case stores && s.Used >= diskNew:
				return detail + fmt.Sprintf("; new jobs and uploads are being rejected, and queued jobs continue until %d%%", DiskFull), cluster.Errorf(cluster.NoSpace, "the disk is nearly full")
			case s.Used >= diskWarn:
				return detail, cluster.Errorf(cluster.NoSpace, "the disk is filling up")
			}
			return detail, nil
		},
	}
}

// space is what this node says of its disk and of what it keeps there.
func (a *clusterStage) space() *status.Space {
	s := a.disk.seen()
	u := a.disk.kept(a.node.Blobs)
	s.Blobs, s.Bytes, s.Partial, s.Damaged, s.Trash = u.Blobs, u.Bytes, u.Partial, u.Damaged, u.Trash
	if c := a.node.Core; c != nil && c.Mirror != nil {
		s.Keeper, s.Here, s.Missing = true, c.Mirror.Here(), c.Mirror.Missing()
		if c.Scrub != nil {
			at := c.Scrub.Status()
			s.Scrubbed, s.Found = at.Finished, at.Damaged
		}
	}
	return &s
}

// MeasureDisk measures the disk of a folder, for who asks while no agent runs. Nothing
// is known of its growth then.
func MeasureDisk(dir string) (status.Space, error) {
	whole, err := filepath.Abs(dir)
	if err != nil {
		return status.Space{}, err
	}
	return newGauge(whole, time.Now).look()
}
