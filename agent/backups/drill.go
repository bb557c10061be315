package backups

import (
	"bytes"
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/roles/backup"
)

// drillRetry is how long a drill that could not be begun waits.
const drillRetry = 15 * time.Minute

// failedDrillRetry is how soon a failed drill is repeated if the result could be different.
const failedDrillRetry = 24 * time.Hour

// drillCheck is how often drills looks for one that is due. Looking reads nothing.
const drillCheck = time.Hour

// coveredByDrills reports whether automatic drills already read all of p as often as background
// verification would.
func (b *Backups) coveredByDrills(p *backupPlace) bool {
	if b.cfg.RecoveryKey == "" || b.cfg.DrillEvery == 0 || b.cfg.DrillEvery > b.cfg.VerifyEvery {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.drill != nil && p.drill.Proven() && time.Since(p.drill.Made) < b.cfg.DrillEvery+failedDrillRetry
}

// drills proves a restore of each place now and then, if this machine was given the
// key.
func (b *Backups) drills(ctx context.Context) {
	key, err := backup.ParseKey(string(b.cfg.RecoveryKey))
	if err != nil || b.cfg.DrillEvery == 0 {
		return
	}
	tick := time.NewTimer(min(b.cfg.DrillEvery, time.Minute))
	defer tick.Stop()
	for {
		select {
		case <-ctx.Done():
			return
		case <-tick.C:
		}
		next := min(b.cfg.DrillEvery, drillCheck)
		for _, p := range b.places {
			if !p.hasBackup() {
				next = min(next, time.Minute)
			}
			if err := b.drillIfDue(ctx, p, key); err != nil && ctx.Err() == nil {
				b.log.Error("could not run the restore drill", "place", p.vault.Place(), "err", err)
				next = min(next, drillRetry)
			}
		}
		tick.Reset(next)
	}
}

// drillDue reports whether p needs an automatic drill. A drill downloads the whole backup, so a
// failed one is repeated early only if it could now pass. A newer backup that is incomplete does
// not count: it is retried at every turn, and its drill would always fail.
func (p *backupPlace) drillDue(every time.Duration) bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch {
	case p.last == nil:
		return false
	case p.drill == nil || time.Since(p.drill.Made) >= every:
		return true
	case p.drill.Proven() || time.Since(p.drill.Made) < failedDrillRetry:
		return false
	}
	newer := p.last.Name > p.drill.Backup // names start with the UTC time
	return p.last.Missing == 0 && (newer || p.drillInterrupted)
}

// retryIsHopeless reports whether the next drill is not scheduled yet and key is
// not the one that this machine encrypts its backups for. No newer backup would pass either.
func (b *Backups) retryIsHopeless(p *backupPlace, key backup.Key) bool {
	if lock, err := readOwn(b.cfg.StateDir, lockFile); err != nil || lock == "" || lock == key.Lock() {
		return false
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.drill != nil && time.Since(p.drill.Made) < b.cfg.DrillEvery
}

// drillIfDue runs the automatic drill of p if it is due, on a backup that has this machine's
// current identity files.
func (b *Backups) drillIfDue(ctx context.Context, p *backupPlace, key backup.Key) error {
	if !p.drillDue(b.cfg.DrillEvery) || b.retryIsHopeless(p, key) {
		return nil
	}
	if b.identityChanged(p) {
		if m, err := b.make(ctx, p); m == nil && backup.Unreachable(err) { // otherwise, test the latest backup that there is
			return err
		}
	}
	d, err := b.drill(ctx, p, key)
	if err == nil && d.Restored < d.Files { // verifying marks the damaged files, so that the next backup replaces them
		_, err = b.verify(ctx, p, "")
	}
	p.mu.Lock()
	defer p.mu.Unlock()
	p.drillInterrupted = backup.Unreachable(err)
	return err
}

// drill tests a restore of this history's newest backup in a place, with the key alone, and records the result.
func (b *Backups) drill(ctx context.Context, p *backupPlace, key backup.Key) (*backup.Drill, error) {
	return b.drillWithProgress(ctx, p, key, nil)
}

func (b *Backups) drillWithProgress(ctx context.Context, p *backupPlace, key backup.Key, progress func(done, total int)) (*backup.Drill, error) {
	b.drilling.Lock()
	defer b.drilling.Unlock()
	own, err := identityFiles(b.cfg) // read first, because a certificate may be renewed during the download
	if err != nil {
		return nil, err
	}
	_ = os.RemoveAll(filepath.Join(b.cfg.StateDir, "drill")) // An earlier release may have left its scratch folder.
	d, err := drillPlace(ctx, backup.Config{Target: p.vault.Target(), Logger: logger(b.cfg), Progress: progress}, b.ownName(ctx, p, ""), key)
	if err != nil {
		return nil, err
	}
	if d.backup.Node == b.node {
		d.compare(own)
	} else if d.Identity == backup.SameIdentity {
		d.Identity = backup.OtherIdentity + d.backup.Node // there is nothing to compare it with here
	}
	d.Node, d.Lock, d.Target = b.node, key.Lock(), b.targetDigest(p)
	if err := p.vault.Record(ctx, &d.Drill); err != nil {
		b.log.Warn("could not save the restore drill result to the backup target", "place", p.vault.Place(), "err", err)
	}
	p.mu.Lock()
	p.drill = &d.Drill
	if d.Proven() { // It read everything that verification reads.
		p.verifyErr = nil
	}
	p.mu.Unlock()
	b.log.Info("drill", "place", p.vault.Place(), "result", d.String())
	return &d.Drill, nil
}

// targetDigest identifies a target. The page's includes its access key, without which a kit can't reach it.
func (b *Backups) targetDigest(p *backupPlace) string {
	if b.manager == nil || !p.vault.Target().Bucket() {
		return secretDigest(p.vault.Place())
	}
	return secretDigest(p.vault.Place() + "\n" + b.cfg.KeepKeys.ID)
}

// changedSince returns why a drill no longer counts for p, or "".
func (b *Backups) changedSince(d *backup.Drill, p *backupPlace) status.BackupChange {
	switch lock := *b.lock.Load(); {
	case d.Lock == "" && d.Made.UnixMilli() < b.kitMade, d.Lock != "" && lock != "" && d.Lock != lock:
		return status.KitChanged
	case d.Target != "" && d.Target != b.targetDigest(p):
		return status.TargetChanged
	}
	return ""
}

// drilled is a drill with what it found.
type drilled struct {
	backup.Drill
	backup *backup.Manifest
	own    map[string][]byte
}

// drillPlace reads a backup with nothing but the key. It streams and verifies every file,
// loads the workshop data into empty tables, and decrypts the machine's identity files.
func drillPlace(ctx context.Context, place backup.Config, name string, key backup.Key) (*drilled, error) {
	begin := time.Now()
	v, err := backup.New(place)
	if err != nil {
		return nil, err
	}
	m, err := v.Find(ctx, name)
	if err != nil {
		return nil, err
	}
	tally, err := v.Rehearse(ctx, m, everything(m))
	if err != nil {
		return nil, err
	}
	d := &drilled{backup: m, Drill: backup.Drill{
		Schema: 1, Made: time.Now().UTC(), Backup: m.Name, Files: tally.Files, Bytes: tally.Bytes, Restored: tally.Restored,
		Mismatched: len(tally.Mismatched) + len(m.Missing), Identity: backup.SameIdentity, Lost: backup.DescribeLost(m.Head().Lost, maxListedLost),
	}}
	table, err := v.OpenTable(ctx, m, key)
	if backup.Unreachable(err) { // says nothing about the backup, so no result is recorded
		return nil, err
	}
	if err == nil {
		err = d.table(m, table)
	}
	if err != nil {
		d.Mismatched++
		d.Identity = "workshop data: " + life.Sentence(err)
	}
	d.own, err = v.OpenSecrets(ctx, m, key)
	switch {
	case ctx.Err() != nil:
		return nil, context.Cause(ctx)
	case backup.Unreachable(err):
		return nil, err
	case err != nil:
		d.Identity = life.Sentence(err)
	}
	d.Seconds = time.Since(begin).Seconds()
	return d, nil
}

// everything are all files of a backup: those that people have names for, and what
// only the table names, under its digest.
func everything(m *backup.Manifest) []backup.File {
	named := map[cluster.Ref]bool{}
	for _, f := range m.Files {
		named[f.Ref] = true
	}
	out := slices.Clone(m.Files)
	for _, b := range m.Blobs {
		if !named[b.Ref] {
			out = append(out, backup.File{Path: "by-digest/" + string(b.Ref), Ref: b.Ref})
		}
	}
	return out
}

// table reads the restored table into an empty one, and compares what it names with
// what the backup has.
func (d *drilled) table(m *backup.Manifest, raw []byte) error {
	r := bytes.NewReader(raw)
	if _, err := consensus.ReadImage(r); err != nil {
		return err
	}
	fresh := state.New(slog.New(slog.DiscardHandler))
	if err := fresh.Restore(r); err != nil {
		return err
	}
	fresh.Jobs(func(t *jobs.Table) {
		c := t.Count()
		d.Jobs = c.Waiting + c.Running + c.Done + c.Failed + c.Cancelled
	})
	have := map[cluster.Ref]bool{}
	for _, b := range m.Blobs {
		have[b.Ref] = true
	}
	for _, f := range m.Lost {
		have[f.Ref] = true
	}
	for _, ref := range fresh.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}}) {
		if ref.Valid() && !have[ref] {
			d.Mismatched++
		}
	}
	return nil
}

// compare says whether the backup would make this machine again.
func (d *drilled) compare(now map[string][]byte) {
	if d.Identity != backup.SameIdentity {
		return
	}
	var differ []string
	for name, raw := range now {
		if !bytes.Equal(raw, d.own[name]) {
			differ = append(differ, name)
		}
	}
	if len(differ) > 0 {
		slices.Sort(differ)
		d.Identity = "differs: " + strings.Join(differ, ",")
	}
}
