package backups

import (
	"context"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"path"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"github.com/dustin/go-humanize"
	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/config"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/jobs"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
	"github.com/ahelme/comfyume/cluster/takes"
	"github.com/ahelme/comfyume/roles/backup"
	gatewaytakes "github.com/ahelme/comfyume/roles/gateway/takes"
)

// Workshop is what a backup is made of.
type Workshop struct {
	Machine *state.Machine
	Log     *consensus.Log
	// Newest fails unless this node's table has all that was committed before.
	Newest func(context.Context) error
	// CheckBackups asks the leader of several voters whether they were rolled back. It may be nil.
	CheckBackups func(context.Context, []consensus.Position) error
	// Open returns a file of the workshop's, from wherever it is.
	Open func(context.Context, cluster.Ref) (blob.File, error)
	// Announce records the current generation in a target. HasStaleCopy reports whether an old copy of this
	// server's disk has started a generation of its own. Both may be nil.
	Announce     func(context.Context, *backup.Vault) error
	HasStaleCopy func() bool

	// The rest concerns offloaded files.
	Local   blob.Store // this server's own disk; may be nil
	Propose cluster.Proposer
	Targets func() []status.Backup // of all servers; may be nil
}

// Backups makes backups when something has moved, proves them, and says how the
// last of each place went.
type Backups struct {
	cfg    *config.Config
	core   Workshop
	node   string
	log    *slog.Logger
	places []*backupPlace

	manager    *Manager // nil unless the target is the one on the Connections page
	standby    bool
	kitHasKeys bool  // a new kit may contain that target's access keys
	kitMade    int64 // when that target's kit was created, if known

	lock atomic.Pointer[string] // the public key of the current kit; "" if unknown

	missing missingFiles
	copies  onlyCopies

	drilling sync.Mutex // one drill at a time

	retry chan struct{} // starts Run's next turn early

	mu      sync.Mutex
	changed time.Time // when the workshop last did
}

// backupPlace is one place of --backup-to.
type backupPlace struct {
	sameDisk atomic.Bool // see checkDisk

	vault   *backup.Vault
	repairs repairAttempts

	outrankedBy cluster.Lineage // only Run uses it

	mu      sync.Mutex
	behind  time.Time    // since when something is in no backup here; zero = nothing
	last    *backup.Head // made by any machine, as far as it is known here
	err     error        // of the last try
	damaged int          // files found damaged by the last reading
	drill   *backup.Drill

	missing []cluster.Ref // from this machine's last backup, sorted

	verifyErr error // why background verification cannot read the target

	identity         map[string][]byte // identity files in this machine's last backup; nil if unknown
	drillInterrupted bool              // the target became unreachable during the last automatic drill
}

// lockFile is where this machine remembers the lock of its backups: one that
// somebody puts into a bucket later does not count.
const lockFile = "backup-lock"

// New keeps backups of a workshop in the places of the settings. Nothing is made
// until it runs.
func New(cfg *config.Config, node string, owner cluster.NodeID, w Workshop) (*Backups, error) {
	b := &Backups{cfg: cfg, core: w, node: node, log: logger(cfg).With("component", "agent"), retry: make(chan struct{}, 1)}
	lock, err := readOwn(cfg.StateDir, lockFile)
	if err != nil {
		return nil, err
	}
	b.lock.Store(&lock)
	for _, t := range cfg.BackupTo {
		v, err := backup.New(backup.Config{Target: t, Lock: lock, Owner: string(owner), Logger: cfg.Logger})
		if err != nil {
			return nil, err
		}
		b.places = append(b.places, &backupPlace{vault: v})
	}
	b.change() // what there is at a start may be in no backup
	return b, nil
}

// File is a file of the backups, for a machine that lost its own. NotFound when it is in
// none of them.
func (b *Backups) File(ctx context.Context, ref cluster.Ref) (io.ReadCloser, int64, error) {
	err := error(cluster.Errorf(cluster.NotFound, "file %s is not stored on this machine", ref.Short()))
	for _, p := range b.places {
		r, n, perr := p.vault.OpenBlob(ctx, ref)
		if perr == nil {
			return r, n, nil
		}
		if cluster.CodeOf(perr) != cluster.NotFound {
			err = perr
		}
	}
	return nil, 0, err
}

// Run makes backups until ctx ends.
func (b *Backups) Run(ctx context.Context) error {
	var aside sync.WaitGroup
	defer aside.Wait()
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	w := b.core.Machine.Watch()
	defer w.Close()
	aside.Go(func() {
		for {
			ch, err := w.Next(ctx)
			if err != nil {
				return
			}
			if len(ch.Jobs)+len(ch.Users)+len(ch.Tables) > 0 {
				b.change()
			}
			if ch.Tables[state.TableLost] > 0 {
				b.retryNow()
			}
		}
	})
	aside.Go(func() { b.drills(ctx) })
	for _, p := range b.places {
		aside.Go(func() { b.checkHistoryUntilRead(ctx, p) })
	}
	b.goOn(ctx)
	for _, p := range b.places {
		b.look(ctx, p)
	}
	for _, p := range b.places {
		aside.Go(func() { b.verifyInBackground(ctx, p) })
	}
	next := time.NewTimer(b.firstTurn(ctx))
	defer next.Stop()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-next.C:
		case <-b.retry:
		}
		next.Reset(b.turn(ctx))
	}
}

// retryNow makes any backup that is due without waiting, because its target may have been repaired.
func (b *Backups) retryNow() {
	select {
	case b.retry <- struct{}{}:
	default:
	}
}

// unreachableRetry is how soon a backup is repeated if its target was unreachable, so that a short
// outage is over before anyone is notified.
const unreachableRetry = time.Minute

// turn makes a backup in each place if one is due, and returns the time until the next turn.
func (b *Backups) turn(ctx context.Context) time.Duration {
	next := b.cfg.BackupEvery
	if b.core.Log.Held(ctx) != nil {
		return time.Second
	}
	b.goOn(ctx)
	for _, p := range b.places {
		p.mu.Lock()
		due := !p.behind.IsZero() || p.err != nil || p.damaged > 0
		p.mu.Unlock()
		if due || b.identityChanged(p) || b.isOutrankedByCopy(ctx, p) {
			if _, err := b.make(ctx, p); err != nil && ctx.Err() == nil {
				b.log.Error("backup did not complete", "place", p.vault.Place(), "err", err)
				if backup.Unreachable(err) {
					next = min(next, unreachableRetry)
				}
			}
		}
	}
	return next
}

// look reads what the place has, so that the last backup and the last drill are
// shown after a restart as well.
func (b *Backups) look(ctx context.Context, p *backupPlace) {
	all, err := b.listOwn(ctx, p)
	drill, derr := p.vault.LastDrill(ctx)
	b.checkDisk(p)
	p.mu.Lock()
	defer p.mu.Unlock()
	if derr == nil {
		p.drill = drill
	}
	if len(all) > 0 {
		p.last = &all[0]
	}
	p.err = err
}

// checkDisk records whether a disk failure would destroy p with the workshop. States can't check
// this itself, because a network drive may block.
func (b *Backups) checkDisk(p *backupPlace) {
	p.sameDisk.Store(isSameDisk(p.vault.Target().Folder(), b.cfg.StateDir))
}

// change notes that something is in no backup yet.
func (b *Backups) change() {
	now := time.Now()
	b.mu.Lock()
	b.changed = now
	b.mu.Unlock()
	for _, p := range b.places {
		p.mu.Lock()
		if p.behind.IsZero() {
			p.behind = now
		}
		p.mu.Unlock()
	}
}

// covered notes that a backup of the place has all that was so at a time.
func (b *Backups) covered(p *backupPlace, at time.Time) {
	b.mu.Lock()
	changed := b.changed
	b.mu.Unlock()
	p.mu.Lock()
	defer p.mu.Unlock()
	p.behind = time.Time{}
	if !changed.Before(at) {
		p.behind = changed
	}
}

// make makes a backup now. Another machine that makes one in the same place is no
// failure, and its backup counts, for what it has.
func (b *Backups) make(ctx context.Context, p *backupPlace) (*backup.Manifest, error) {
	if err := b.core.Log.Held(ctx); err != nil {
		return nil, err
	}
	begin := time.Now()
	p.mu.Lock()
	repaired := p.damaged // damage that is found during this backup needs another one
	p.mu.Unlock()
	// Read first, so that a change during the backup triggers another one. Run reports read errors.
	identity, _ := identityFiles(b.cfg)
	m, err := p.vault.Run(ctx, repairSource{b, p})
	b.checkDisk(p)
	for n := 0; n < maxReruns && m != nil && b.anyDeleted(m.Missing); n++ {
		b.log.Info("files were deleted before the backup could copy them; backing up again", "place", p.vault.Place())
		m, err = p.vault.Run(ctx, repairSource{b, p})
	}
	if cluster.CodeOf(err) == cluster.Conflict {
		if all, lerr := b.listOwn(ctx, p); lerr == nil && len(all) > 0 && time.Since(all[0].Made) < 2*b.cfg.BackupEvery {
			p.mu.Lock()
			p.last, p.err = &all[0], nil
			p.mu.Unlock()
			b.covered(p, all[0].Made)
			return nil, err
		}
	}
	p.mu.Lock()
	if p.err != nil && err == nil { // An outage has ended. If verification still fails, its next retry says so.
		p.verifyErr = nil
	}
	p.err = err
	if m != nil {
		h := m.Head()
		p.last, p.identity, p.missing = &h, identity, m.Missing
	}
	if err == nil {
		p.damaged = max(0, p.damaged-repaired)
	}
	p.mu.Unlock()
	if m == nil {
		return nil, err
	}
	if err == nil {
		b.covered(p, begin)
		b.log.Info("backup created", "place", p.vault.Place(), "name", m.Name, "files", len(m.Blobs), "bytes", m.Bytes(), "took", time.Since(begin).Round(time.Millisecond))
	}
	if err == nil && b.manager != nil {
		b.manager.retestIfFailed(ctx)
	}
	// An incomplete backup is repeated at every turn, so those need pruning too.
	if err := b.thin(ctx, p); err != nil {
		b.log.Warn("could not prune old backups", "place", p.vault.Place(), "err", err)
	}
	return m, err
}

// maxReruns limits how often a backup is repeated immediately. A repeat only copies what is new.
const maxReruns = 3

// anyDeleted reports whether the tables no longer refer to one of the files. A server that is short
// of space removes such files without waiting for a backup.
func (b *Backups) anyDeleted(refs []cluster.Ref) bool {
	if len(refs) == 0 {
		return false
	}
	used := b.core.Machine.Refs(cluster.Change{Tables: map[string]uint64{"all": 1}})
	slices.Sort(used)
	return slices.ContainsFunc(refs, func(ref cluster.Ref) bool {
		_, found := slices.BinarySearch(used, ref)
		return !found
	})
}

// verifyInBackground checks the latest backup in p once in every period of --verify-every.
func (b *Backups) verifyInBackground(ctx context.Context, p *backupPlace) {
	p.vault.Scrub(ctx, backup.ScrubConfig{
		Period:   b.cfg.VerifyEvery,
		Workshop: func() string { return string(b.core.Log.Lineage().Cluster) },
		Skip:     func() bool { return !p.hasBackup() || b.coveredByDrills(p) },
		Report: func(damaged int, err error) {
			p.mu.Lock()
			defer p.mu.Unlock()
			p.damaged += damaged
			p.verifyErr = err
		},
	})
}

func (p *backupPlace) lastTryFailed() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.err != nil
}

func (p *backupPlace) hasBackup() bool {
	p.mu.Lock()
	defer p.mu.Unlock()
	return p.last != nil
}

// Write writes the table down. What it names is what it named before or after
// that: a file that was deleted meanwhile is copied as well.
func (b *Backups) Write(ctx context.Context, w io.Writer) (backup.Image, error) {
	// A machine that others have left behind has an old table, and a backup of it would
	// pass for the newest.
	if err := b.core.Newest(ctx); err != nil {
		return backup.Image{}, fmt.Errorf("could not confirm that this machine's workshop data is up to date: %w", err)
	}
	if err := b.core.Machine.RecordForks(ctx, b.core.Propose, b.core.Log.Forks()); err != nil {
		return backup.Image{}, err
	}
	all := cluster.Change{Tables: map[string]uint64{"all": 1}}
	refs := b.core.Machine.Refs(all)
	im, body, err := b.core.Log.Snapshot()
	if err != nil {
		return backup.Image{}, err
	}
	defer body.Close()
	if err := consensus.WriteImage(w, im, body); err != nil {
		return backup.Image{}, err
	}
	refs = append(refs, b.core.Machine.Refs(all)...)
	names, docs := b.names()
	slices.Sort(refs)
	refs = slices.DeleteFunc(slices.Compact(refs), func(r cluster.Ref) bool { return !r.Valid() })
	out := backup.Image{Workshop: string(im.Lineage.Cluster), Generation: im.Lineage.Generation, Node: b.node, Index: im.Index, Term: im.Term, Terms: im.Terms, Made: time.UnixMilli(im.Made), Refs: refs, Files: names, Docs: docs}
	b.core.Machine.Jobs(func(t *jobs.Table) {
		c := t.Count()
		out.Jobs = c.Waiting + c.Running + c.Done + c.Failed + c.Cancelled
	})
	out.Offloaded = map[cluster.Ref]int64{}
	for _, f := range b.core.Machine.OffloadedFiles() {
		out.Offloaded[f.Ref] = f.Size
	}
	out.Courses, err = describeArchives(b.core.Machine.Course().Archives)
	return out, err
}

// names are people's own names for their files, and their documents.
func (b *Backups) names() (list []backup.File, docs []backup.Doc) {
	for _, m := range b.core.Machine.Catalogue().Models() {
		if m.Kept { // a user's name cannot begin so
			list = append(list, backup.File{Path: path.Join(modelsFolder, m.Folder, m.InJobs()), Ref: m.SHA256})
		}
	}
	var users []cluster.User
	b.core.Machine.People(func(t *people.Table) {
		accounts := t.Snapshot()
		for _, p := range slices.Concat(accounts.Rows, accounts.Gone) { // a removed person's files may have been kept
			users = append(users, p.Name)
		}
	})
	b.core.Machine.Takes(func(tt *takes.Table, t *files.Table) {
		for _, u := range users {
			versions := gatewaytakes.DraftsAndRenders(tt, t, u, func(cluster.Ref) bool { return false })
			for _, area := range []files.Area{files.Input, files.Output} {
				for _, f := range t.Files(u, area) {
					named := backup.File{Path: path.Join(string(u), string(area), f.Place.Subfolder, f.Place.Name), Ref: f.Ref}
					if v := versions[gatewaytakes.FileID(&f)]; v != nil && v.Provenance.Version && area == files.Output {
						named.VersionOf, named.Unused = v.Versions.Draft, v.IsSuperseded() || v.Mark == takes.Reject
					}
					list = append(list, named)
				}
			}
			for _, d := range t.Docs(u, "") {
				full, ok := t.Doc(u, d.Path)
				name := path.Join(string(u), "documents", d.Path)
				switch {
				case !ok || full.Gone:
				case full.Ref != "":
					list = append(list, backup.File{Path: name, Ref: full.Ref})
				default:
					docs = append(docs, backup.Doc{Path: name, Data: full.Data})
				}
			}
		}
	})
	return list, docs
}

// Open returns a file of the workshop's. One on an offline machine counts as missing,
// so that everything else is still backed up.
func (b *Backups) Open(ctx context.Context, ref cluster.Ref) (blob.File, error) {
	f, err := b.core.Open(ctx, ref)
	if cluster.CodeOf(err) == cluster.Unavailable {
		err = cluster.Errorf(cluster.NotFound, "no online machine has file %s", ref.Short())
	}
	return f, err
}

// Secrets are this machine's own files.
func (b *Backups) Secrets() (map[string][]byte, error) { return ownFiles(b.cfg) }

// problem is why a place is not in order, nil when it is.
func (p *backupPlace) problem(every time.Duration) error {
	p.mu.Lock()
	defer p.mu.Unlock()
	switch late := time.Since(p.behind); {
	case p.err != nil:
		return p.err
	case p.damaged > 0:
		return cluster.Errorf(cluster.Internal, "found %s in backup target %s; the next backup will save fresh copies", english.Plural(p.damaged, "corrupt file", ""), p.vault.Place())
	case p.verifyErr != nil:
		return p.verifyErr
	case p.last != nil && p.last.Missing > 0:
		return cluster.Errorf(cluster.Internal, "%s missing from the last backup in %s", english.Plural(p.last.Missing, "file is", "files are"), p.vault.Place())
	case !p.behind.IsZero() && late > 3*every+time.Minute:
		return cluster.Errorf(cluster.Unavailable, "changes have not been backed up to %s for %s", p.vault.Place(), late.Round(time.Second))
	case p.drill != nil && !p.drill.Proven():
		return cluster.Errorf(cluster.Internal, "the last restore drill could not recover everything from %s: %s", p.vault.Place(), drillProblem(p.drill))
	}
	return nil
}

// Check tells when the last backup is too old, damaged, or not whole.
func Check(b *Backups) life.Check {
	return life.Check{
		Name: "backup", Every: 5 * time.Second, Fresh: time.Minute,
		Do: func(context.Context) (string, error) {
			var all []error
			for _, p := range b.places {
				all = append(all, p.problem(b.cfg.BackupEvery))
			}
			if err := errors.Join(all...); err != nil {
				return "", cluster.Errorf(cluster.Unavailable, "%s%s", messages(all), b.lastBackupNote())
			}
			return b.words(), nil
		},
	}
}

// lastBackupNote gives the time of the oldest of the targets' last backups, if any has one.
func (b *Backups) lastBackupNote() string {
	var made []int64
	for _, s := range b.States() {
		if s.Made > 0 {
			made = append(made, s.Made)
		}
	}
	if made == nil {
		return ""
	}
	return " (last backup " + b.core.Machine.TimeZone().Stamp(time.UnixMilli(slices.Min(made)), time.DateTime) + ")"
}

func messages(all []error) (out string) {
	for _, err := range all {
		if err == nil {
			continue
		}
		if out != "" {
			out += "; "
		}
		out += life.Sentence(err)
	}
	return out
}

// words say in one line how the backups are.
func (b *Backups) words() (out string) {
	for _, s := range b.States() {
		if out != "" {
			out += "; "
		}
		switch {
		case s.Made == 0:
			out += s.Place + ": no backup yet"
		default:
			out += fmt.Sprintf("%s: %s, %s", s.Place, humanize.Time(time.UnixMilli(s.Made)), english.Plural(s.Files, "file", ""))
		}
		if s.Proven == 0 {
			out += ", restore not tested yet"
		} else {
			out += ", last successful restore drill " + b.core.Machine.TimeZone().Stamp(time.UnixMilli(s.Proven), time.DateTime)
		}
	}
	return out
}

// States are the places, for pages.
func (b *Backups) States() (out []status.Backup) {
	for _, p := range b.places {
		s := status.Backup{Place: p.vault.Place(), SameDisk: p.sameDisk.Load()}
		if err := p.problem(b.cfg.BackupEvery); err != nil {
			s.Problem = life.Sentence(err)
		}
		p.mu.Lock()
		if p.last != nil {
			s.Name, s.Made, s.Files, s.Bytes, s.Missing = p.last.Name, p.last.Made.UnixMilli(), p.last.Files, p.last.Bytes, p.last.Missing
			s.Lost = len(p.last.Lost)
		}
		if p.drill != nil && p.drill.Proven() {
			if s.ChangedSinceTest = b.changedSince(p.drill, p); s.ChangedSinceTest == "" {
				s.Proven = p.drill.Made.UnixMilli()
			}
		}
		p.mu.Unlock()
		out = append(out, s)
	}
	return out
}
