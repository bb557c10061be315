package gpus

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"os"
	"path/filepath"
	"sync"
	"time"

	"github.com/ahelme/comfyume/agent/reports"
	"github.com/ahelme/comfyume/cluster/folder"
	"github.com/ahelme/comfyume/cluster/jobs"
)

// meter counts how long this machine has been rented. It lives in the state
// folder: an agent that is restarted goes on counting, and the time between
// counts too when it was short, since the machine is paid for meanwhile.
type meter struct {
	path  string
	price jobs.Price
	now   func() time.Time

	mu    sync.Mutex
	kept  reading
	dirty time.Time // when it was written last
}

// reading is the meter's file.
type reading struct {
	Since time.Time     `json:"since"` // the first start
	Up    time.Duration `json:"up"`
	At    time.Time     `json:"at"` // of Up
}

// The pace of the meter: restGap is the longest silence that still counts as a
// restart.
const (
	meterEvery = 10 * time.Second
	meterWrite = 5 * time.Minute
	restGap    = 15 * time.Minute
)

func newMeter(dir string, price jobs.Price, now func() time.Time) (*meter, error) {
	m := &meter{path: filepath.Join(dir, "meter.json"), price: price, now: now}
	raw, err := os.ReadFile(m.path)
	switch {
	case errors.Is(err, fs.ErrNotExist):
	case err != nil:
		return nil, fmt.Errorf("could not read this machine's cost record: %w", err)
	default:
		_ = json.Unmarshal(raw, &m.kept) // a damaged one begins anew
	}
	at := now()
	if gap := at.Sub(m.kept.At); m.kept.Since.IsZero() || gap < 0 || gap > restGap {
		m.kept = reading{Since: at, At: at} // another rental
	}
	return m, nil
}

func (m *meter) run(ctx context.Context) error {
	tick := time.NewTicker(meterEvery)
	defer tick.Stop()
	for {
		m.up()
		select {
		case <-ctx.Done():
			m.mu.Lock()
			defer m.mu.Unlock()
			if err := m.write(); !folder.IsFull(err) { // a full disk must not fail the shutdown
				return err
			}
			return nil
		case <-tick.C:
		}
	}
}

// up is how long the machine has been rented, counted up to now.
func (m *meter) up() time.Duration {
	m.mu.Lock()
	defer m.mu.Unlock()
	now := m.now()
	if d := now.Sub(m.kept.At); d > 0 {
		m.kept.Up += d
	}
	m.kept.At = now
	if now.Sub(m.dirty) >= meterWrite {
		m.dirty = now
		_ = m.write() // the next one may go through
	}
	return m.kept.Up
}

func (m *meter) write() error {
	raw, err := json.Marshal(m.kept)
	if err != nil {
		return err
	}
	return folder.Write(m.path, raw)
}

// Bill is what this machine has cost so far; nil when nobody said what it costs.
func (f *Fleet) Bill() *reports.Bill {
	if f.cfg.Price.Hour == 0 {
		return nil
	}
	b := f.meter.bill()
	return &b
}

func (m *meter) bill() reports.Bill {
	up := m.up()
	m.mu.Lock()
	defer m.mu.Unlock()
	return reports.Bill{Price: m.price, Spent: m.price.Of(up), Since: m.kept.Since.UnixMilli()}
}
