package backups

import (
	"cmp"
	"context"
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"
	"sync"
	"time"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/cure"
	"github.com/ahelme/comfyume/cluster/state"
	"github.com/ahelme/comfyume/cluster/status"
)

const (
	auditEvery   = 5 * time.Second  // while the workshop data changes
	auditIdle    = 30 * time.Second // otherwise
	auditTimeout = time.Minute
	// inventoryAge is how long a target's identity and listing are reused.
	inventoryAge = 5 * time.Minute
)

// audit says what has become of the offloaded files that this server doesn't store.
type audit struct {
	stranded []state.OffloadedFile // their bucket was disconnected, and no target holds them
	from     []string              // the last known addresses of those buckets
	lost     int                   // missing or corrupt in a connected bucket, and not repaired
	fromPage bool                  // the bucket is set on the Connections page, not by --backup-to
}

// These replace the advice about --backup-to for a bucket from the Connections page.
const (
	reconnectOnPage = "On the Connections page, enter that bucket's details under Backups again. If the page then asks you to download a recovery kit, do that too."
	lostOnPage      = "If you have a complete copy of the bucket, enter it under Backups on the Connections page. Otherwise, upload the originals again or delete the affected files."
)

func (a audit) problem() error {
	if n := len(a.stranded); n > 0 {
		advice := cure.ReconnectBucket.Say(strconv.Itoa(n))
		if a.fromPage {
			advice = reconnectOnPage
		}
		return life.Advise(cluster.Errorf(cluster.Conflict, "%s can't be opened, because the only copy is in a backup bucket that is no longer connected%s",
			english.Plural(n, "file", ""), inBrackets(a.from)), advice)
	}
	if a.lost > 0 {
		err := cluster.Errorf(cluster.Internal, "%s missing or corrupt in the backup bucket, and no other copy was found", english.Plural(a.lost, "file is", "files are"))
		if a.fromPage {
			return life.Advise(err, lostOnPage)
		}
		return err
	}
	return nil
}

func inBrackets(places []string) string {
	if len(places) == 0 {
		return ""
	}
	return " (" + strings.Join(places, ", ") + ")"
}

// onlyCopies is the state of the audits.
type onlyCopies struct {
	running     sync.Mutex // one audit at a time; guards the next three fields
	note        *bucketNote
	saved       []byte
	inventories map[*backupPlace]*inventory

	mu   sync.Mutex
	last audit
}

// inventory holds the results of a target's last audit.
type inventory struct {
	at    time.Time
	id    string
	sizes map[cluster.Ref]int64 // nil until it is needed
	err   error
}

// OffloadedCheck reports offloaded files that can't be read any more. It needs WatchOffloaded.
func OffloadedCheck(b *Backups) life.Check {
	return life.Check{
		Name: "offloaded files", Every: auditEvery, Fresh: time.Minute, Looks: true,
		Do: func(context.Context) (string, error) {
			b.copies.mu.Lock()
			defer b.copies.mu.Unlock()
			return "", b.copies.last.problem()
		},
	}
}

// WatchOffloaded checks until ctx ends that the targets hold the offloaded files. It is also needed
// on a server without targets, whose bucket may have been disconnected.
func (b *Backups) WatchOffloaded(ctx context.Context) error {
	w := b.core.Machine.Watch()
	defer w.Close()
	for {
		select {
		case <-ctx.Done():
			return nil
		case <-time.After(auditEvery): // also before the first audit, so that other servers have reported their targets
		}
		a, err := b.audit(ctx, inventoryAge)
		if err != nil {
			b.log.Debug("could not check the offloaded files; will retry", "err", err)
		}
		if err != nil || a.problem() != nil {
			continue
		}
		idle, cancel := context.WithTimeout(ctx, auditIdle)
		for {
			ch, err := w.Next(idle)
			if err != nil || len(ch.Jobs)+len(ch.Users)+len(ch.Tables) > 0 {
				break
			}
		}
		cancel()
	}
}

// audit looks for each offloaded file's bucket, and updates the health check and the bucket note.
// It reuses what the targets answered up to maxAge ago.
func (b *Backups) audit(ctx context.Context, maxAge time.Duration) (audit, error) {
	c := &b.copies
	c.running.Lock()
	defer c.running.Unlock()
	ctx, cancel := context.WithTimeout(ctx, auditTimeout)
	defer cancel()
	if c.note == nil {
		note, err := readBucketNote(b.cfg.StateDir)
		if err != nil {
			b.log.Warn("could not read the list of offloaded files; writing a new one", "err", err)
		}
		c.note, c.inventories = &note, map[*backupPlace]*inventory{}
	}
	if len(c.note.Buckets)+len(b.core.Machine.OffloadedFiles()) == 0 {
		return audit{}, nil
	}
	if err := b.core.Newest(ctx); err != nil { // A server that is behind would note too few files.
		return audit{}, err
	}
	maps.DeleteFunc(c.inventories, func(_ *backupPlace, i *inventory) bool {
		return time.Since(i.at) >= maxAge || i.err != nil && time.Since(i.at) >= auditIdle
	})
	byStore := map[string][]state.OffloadedFile{}
	for _, f := range b.core.Machine.OffloadedInUse() {
		if !b.stores(ctx, f.Ref) {
			byStore[f.Store] = append(byStore[f.Store], f)
		}
	}
	_, saved := b.core.Machine.Connection(connectionName) // even if it can't be decrypted
	a := audit{fromPage: b.manager != nil || saved && len(b.places) == 0}
	note := bucketNote{Schema: 1, Settings: targetsDigest(b.cfg), FromPage: a.fromPage, Buckets: map[string]string{}, Files: map[cluster.Ref]int64{}}
	for _, store := range slices.Sorted(maps.Keys(byStore)) {
		files, place := byStore[store], c.note.Buckets[store]
		if p := b.holder(ctx, store, place); p != nil {
			place = p.vault.Place()
			intact := b.withoutLost(p, files)
			a.lost, files = a.lost+len(files)-len(intact), intact
		} else if absent, other := b.search(ctx, files); len(absent) == 0 {
			place = other
		} else if b.connectedElsewhere(place) {
			files = nil
		} else {
			a.stranded = append(a.stranded, absent...)
			if place != "" {
				a.from = append(a.from, place)
			}
		}
		note.Buckets[store] = place
		for _, f := range files {
			note.Files[f.Ref] = f.Size
		}
	}
	c.note = &note
	if err := note.save(b.cfg.StateDir, &c.saved); err != nil {
		b.log.Debug("could not save the list of offloaded files; will retry", "err", err)
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	c.last = a
	return a, nil
}

// stores reports whether a file is on this server's disk.
func (b *Backups) stores(ctx context.Context, ref cluster.Ref) bool {
	if b.core.Local == nil {
		return false
	}
	_, ok := b.core.Local.Has(ctx, ref)
	return ok
}

func (b *Backups) inventory(ctx context.Context, p *backupPlace) *inventory {
	i := b.copies.inventories[p]
	if i == nil {
		i = &inventory{at: time.Now()}
		i.id, i.err = p.vault.ID(ctx)
		b.copies.inventories[p] = i
	}
	return i
}

// holder returns the target with the given identity, or nil. An outage is not a disconnection, so an
// unreachable bucket counts, unless the store is known to have had another address.
func (b *Backups) holder(ctx context.Context, store, lastPlace string) (found *backupPlace) {
	for _, p := range b.places {
		switch i := b.inventory(ctx, p); {
		case i.id == store:
			return p
		case i.err != nil && (lastPlace == p.vault.Place() || lastPlace == "" && p.vault.Target().Bucket()):
			found = cmp.Or(found, p)
		}
	}
	return found
}

// search returns the files that no target lists, and a target that lists some of the others.
func (b *Backups) search(ctx context.Context, files []state.OffloadedFile) (absent []state.OffloadedFile, place string) {
	absent = slices.Clone(files)
	for _, p := range b.places {
		i := b.inventory(ctx, p)
		if i.sizes == nil && i.err == nil {
			i.sizes, i.err = p.vault.Sizes(ctx)
		}
		before := len(absent)
		absent = slices.DeleteFunc(absent, func(f state.OffloadedFile) bool { size, ok := i.sizes[f.Ref]; return ok && size == f.Size })
		if len(absent) < before {
			place = p.vault.Place()
		}
	}
	return absent, place
}

// connectedElsewhere reports whether another server has a target at this address, or any target if
// the address is unknown.
func (b *Backups) connectedElsewhere(place string) bool {
	return b.core.Targets != nil && slices.ContainsFunc(b.core.Targets(), func(t status.Backup) bool {
		return t.Node != b.node && (place == "" || t.Place == place)
	})
}

// withoutLost leaves out the files that the last backup to p could not repair. It asks for a backup
// if a reader has found new damage since.
func (b *Backups) withoutLost(p *backupPlace, files []state.OffloadedFile) []state.OffloadedFile {
	p.mu.Lock()
	defer p.mu.Unlock()
	return slices.DeleteFunc(slices.Clone(files), func(f state.OffloadedFile) bool {
		_, lost := slices.BinarySearch(p.missing, f.Ref)
		if !lost && p.behind.IsZero() && p.vault.Damaged(f.Ref) {
			p.behind = time.Now()
		}
		return lost
	})
}

// recordsPerCommand keeps a log entry small.
const recordsPerCommand = 500

// refuseStranded fails while files are stranded, unless abandon is their number. It then deletes
// their records, so that they count as ordinary missing files.
func (b *Backups) refuseStranded(ctx context.Context, abandon int) error {
	a, err := b.audit(ctx, 0)
	if err != nil {
		return err
	}
	if n := len(a.stranded); n > 0 && n != abandon {
		return onlyCopyError(n, a.from)
	}
	for files := range slices.Chunk(a.stranded, recordsPerCommand) {
		if err := cluster.Commit(ctx, b.core.Propose, &state.ForgetOffloaded{Files: files}); err != nil {
			return fmt.Errorf("could not abandon the files: %w", err)
		}
	}
	return nil
}

func onlyCopyError(n int, from []string) error {
	return cluster.Errorf(cluster.Conflict, "the only copy of %s is in a backup bucket%s that can't be read with these settings. %s",
		english.Plural(n, "file", ""), inBrackets(from), cure.KeepBucket.Say(strconv.Itoa(n)))
}
