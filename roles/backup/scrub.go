package backup

import (
	"bytes"
	"cmp"
	"context"
	"crypto/sha256"
	"encoding/binary"
	"encoding/hex"
	"encoding/json"
	"slices"
	"time"
)

// scrubFile holds the progress of background verification. It is kept in the target, so that
// machines with the same target share the work, and a restarted or restored one continues it.
const scrubFile = "verification.json"

const (
	scrubInterval  = time.Hour       // between batches
	scrubRetry     = 5 * time.Minute // after a batch that could not be read
	scrubCatchUp   = 6               // how many intervals a batch may cover after downtime
	scrubSaveBytes = 256 << 20       // read between saves of the progress within a batch
)

// ScrubConfig configures background verification. All functions are required.
type ScrubConfig struct {
	// Period is how often each file is read. Zero turns verification off.
	Period time.Duration
	// Workshop returns the workshop's ID. Another workshop's target is left alone.
	Workshop func() string
	// Skip reports that a batch is not needed now, for example because drills read the files.
	Skip func() bool
	// Report receives the number of corrupt or missing files in each batch. The error is set
	// only if the previous batch failed too.
	Report func(damaged int, err error)
}

// Scrub verifies the latest backup in the background until ctx ends. Each file has a fixed moment
// in the period, derived from its checksum. That spreads the reading evenly however files come
// and go, and makes a single time enough to record the progress. Corrupt files are quarantined,
// and the next backup copies them again.
func (v *Vault) Scrub(ctx context.Context, cfg ScrubConfig) {
	if cfg.Period <= 0 {
		return
	}
	s := scrubber{v: v, cfg: cfg, interval: min(scrubInterval, cfg.Period/4)}
	failing := false
	for pause := min(s.interval, time.Minute); ; {
		select {
		case <-ctx.Done():
			return
		case <-time.After(pause):
		}
		damaged, err := s.batch(ctx)
		if ctx.Err() != nil {
			return
		}
		pause = s.interval
		if err != nil {
			v.log.Warn("could not verify a backup; will retry", "place", v.Place(), "err", err)
			pause = min(pause, scrubRetry)
		}
		if failing {
			cfg.Report(damaged, err)
		} else {
			cfg.Report(damaged, nil)
		}
		failing = err != nil
	}
}

type scrubber struct {
	v        *Vault
	cfg      ScrubConfig
	interval time.Duration
	until    time.Time // every file that was due by then has been read
}

type scrubProgress struct {
	Schema int       `json:"schema_version"`
	Until  time.Time `json:"verified_until"`
}

// batch reads the files that have become due.
func (s *scrubber) batch(ctx context.Context) (damaged int, err error) {
	if s.cfg.Skip() {
		return 0, nil
	}
	known, err := s.v.marker(ctx)
	if err != nil || !slices.Contains(known.Workshops, s.cfg.Workshop()) {
		return 0, err
	}
	m, err := s.v.newestManifest(ctx)
	if m == nil {
		return 0, err
	}
	now := time.Now().UTC()
	if err := s.load(ctx, now); err != nil {
		return 0, err
	}
	from, window := s.until, min(now.Sub(s.until), scrubCatchUp*s.interval)
	if window < 0 { // another machine's clock is ahead
		return 0, nil
	}
	unsaved := int64(0)
	for _, o := range dueObjects(m, from, window, s.cfg.Period) {
		n, err := s.v.look(ctx, o.name, o.digest)
		if ctx.Err() != nil || Unreachable(err) {
			return damaged, err
		}
		if err != nil {
			damaged++
		}
		s.until = from.Add(o.after)
		unsaved += n
		if unsaved >= scrubSaveBytes {
			s.save(ctx)
			unsaved = 0
		}
	}
	s.until = from.Add(window)
	s.save(ctx)
	return damaged, nil
}

// load adopts the stored progress if it is ahead of this process's own.
func (s *scrubber) load(ctx context.Context, now time.Time) error {
	raw, err := small(ctx, s.v.shelf, scrubFile)
	if err = s.v.diagnose(ctx, err); Unreachable(err) {
		return err
	}
	var stored scrubProgress
	if err == nil && json.Unmarshal(raw, &stored) == nil && stored.Until.After(s.until) {
		s.until = stored.Until
	}
	if s.until.IsZero() || s.until.After(now.Add(s.interval)) { // the first batch, or a clock was wrong
		s.until = now
	}
	// Whole periods that were missed are not made up for.
	s.until = s.until.Add(now.Sub(s.until).Truncate(s.cfg.Period))
	return nil
}

// save stores the progress. Verification continues without it, for example on a full disk.
func (s *scrubber) save(ctx context.Context) {
	raw, err := json.Marshal(scrubProgress{Schema: 1, Until: s.until})
	if err == nil {
		sum := sha256.Sum256(raw)
		err = s.v.shelf.Put(ctx, scrubFile, bytes.NewReader(raw), int64(len(raw)), hex.EncodeToString(sum[:]))
	}
	if err != nil && ctx.Err() == nil {
		s.v.log.Warn("could not save the progress of backup verification", "place", s.v.Place(), "err", err)
	}
}

type dueObject struct {
	name, digest string
	after        time.Duration // from the start of the batch
}

// dueObjects returns the objects whose moment lies in the window after from, earliest first.
func dueObjects(m *Manifest, from time.Time, window, period time.Duration) []dueObject {
	var due []dueObject
	add := func(name, digest string) {
		sum := sha256.Sum256([]byte(digest))
		moment := time.Duration(binary.BigEndian.Uint64(sum[:])>>1) % period //nolint:gosec // 63 bits fit
		after := moment - time.Duration(from.UnixNano())%period
		if after <= 0 {
			after += period
		}
		if after <= window {
			due = append(due, dueObject{name, digest, after})
		}
	}
	add(m.Table.File, m.Table.SHA256)
	if m.Secrets != nil {
		add(m.Secrets.File, m.Secrets.SHA256)
	}
	for _, b := range m.Blobs {
		add(blobName(b.Ref), string(b.Ref))
	}
	slices.SortFunc(due, func(a, b dueObject) int { return cmp.Compare(a.after, b.after) })
	return due
}

// newestManifest returns the latest backup, or nil if there is none. A manifest can be several
// megabytes, so it is only downloaded when it is new.
func (v *Vault) newestManifest(ctx context.Context) (*Manifest, error) {
	all, err := v.List(ctx)
	if len(all) == 0 {
		return nil, err
	}
	v.read.Lock()
	m := v.read.newest
	v.read.Unlock()
	if m != nil && m.Name == all[0].Name {
		return m, nil
	}
	if m, err = v.manifest(ctx, all[0].Name); err != nil {
		return nil, err
	}
	v.read.Lock()
	v.read.newest = m
	v.read.Unlock()
	return m, nil
}
