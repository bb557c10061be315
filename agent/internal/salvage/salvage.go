// Package salvage recovers the work that an abandoned history gained after it parted from the current one.
//
// Rows that didn't change there are left alone, so deletions stay. No row is deleted, no audience changes,
// and no row is recovered twice. Accounts, money and settings are only listed.
package salvage

import (
	"context"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/agent/life"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/files"
	"github.com/ahelme/comfyume/cluster/state"
)

// Options are the instructor's choices.
type Options struct {
	QueueJobs bool `json:"queue_jobs,omitempty"` // run unfinished jobs again
	// Older also recovers missing items that predate a fork without fingerprints.
	Older bool `json:"older,omitempty"`
	// SamePeople confirms usernames whose accounts were created separately in each history.
	SamePeople []cluster.User `json:"same_people,omitempty"`
}

// Config describes one recovery.
type Config struct {
	Options
	Current, Other *state.Machine
	Generation     cluster.Generation // of Other
	Fork           cluster.Fork       // where they parted; zero if that is unknown
	// Unproven says that Fork may not be their last common state, and Unrelated that an earlier recovery from
	// Generation came from another copy of it. Either way, nothing here is replaced.
	Unproven, Unrelated bool
	Propose             cluster.Proposer // nil for a preview
	Blobs               blob.Store       // may be nil for a preview
	InBackup            map[cluster.Ref]bool
}

type recovery struct {
	Config
	Report
	there, here         rows.People
	ancestor, recovered rows.Keys
}

// person is the recovery of one person's work.
type person struct {
	*recovery
	old, now *rows.Work
	places   map[files.Place]files.Place // where the other history's files are in this one
	renames  []string                    // pairs of old and new text that names a moved file
	newFiles map[string]bool             // the jobs whose files were written
	handled  rows.Keys
}

// Run recovers or previews. One person's failure doesn't stop the others.
func Run(ctx context.Context, cfg Config) Report {
	r := &recovery{
		Config: cfg, there: rows.Read(cfg.Other), here: rows.Read(cfg.Current),
		ancestor: rows.Unpack(cfg.Fork.Rows), recovered: rows.Unpack(cfg.Current.Histories().Recovered),
	}
	r.Uncertain = cfg.Fork.At == 0 || cfg.Unproven || cfg.Unrelated
	for _, u := range slices.Sorted(maps.Keys(r.there)) {
		if r.isSamePerson(u) {
			r.recoverPerson(ctx, u)
		} else {
			r.skipPerson(ctx, u)
		}
	}
	r.listFacts()
	return r.Report
}

// isSamePerson is false if a username was removed here, or may have been given to someone else.
func (r *recovery) isSamePerson(u cluster.User) bool {
	old, now := r.there.Of(u), r.here.Of(u)
	if now.Account.Name == "" {
		return !old.Removed
	}
	// A default account keeps its creation time when someone gets it, but not its display name or password.
	reassigned := now.Account.Changed > r.Fork.At && now.Account.Title != old.Account.Title && now.Account.Hash != old.Account.Hash
	return !now.Removed && (now.Account.Created == old.Account.Created && !reassigned || slices.Contains(r.SamePeople, u))
}

func (r *recovery) skipPerson(ctx context.Context, u cluster.User) {
	preview := *r
	preview.Propose, preview.QueueJobs, preview.Report = nil, true, Report{}
	preview.recoverPerson(ctx, u)
	if !preview.NeedsAttention() {
		return
	}
	item := Item{Kind: "work", User: u, Note: "skipped, because this person has been removed"}
	if now := r.here.Of(u); now.Removed || now.Account.Name == "" {
		r.Listed = append(r.Listed, item)
		return
	}
	item.Note = "skipped until you confirm that this username belongs to the same person in both copies"
	r.Failed, r.Unconfirmed = append(r.Failed, item), append(r.Unconfirmed, u)
}

func (r *recovery) recoverPerson(ctx context.Context, u cluster.User) {
	p := &person{recovery: r, old: r.there.Of(u), now: r.here.Of(u), places: map[files.Place]files.Place{}, newFiles: map[string]bool{}, handled: rows.Keys{}}
	if err := p.recoverFiles(ctx); err != nil { // Everything else refers to them.
		p.report(Item{Kind: "work"}, err)
		return
	}
	p.recoverJobs(ctx)
	p.recoverDetails(ctx)
	p.recoverDocuments(ctx)
	p.recoverComments(ctx)
	p.recoverModels(ctx)
	p.listDeletions()
	if r.Current.Permits(state.RecordHistories{}.Kind()) != nil {
		return // Until every server is upgraded, only comparing contents prevents repeats.
	}
	for _, key := range slices.Collect(maps.Keys(p.handled)) { // so that a later state of this history can list their deletion
		p.handled[rows.KeyOf(p.Generation, key)] = true
	}
	for keys := range slices.Chunk(p.handled.Pack(), rows.MaxPacked) {
		if err := p.commit(ctx, &state.RecordHistories{Histories: state.Histories{Recovered: keys}}); err != nil {
			p.report(Item{Kind: "record of this recovery"}, err)
		}
	}
}

// mayReplace reports whether the other history is known to have had a row that this one has, and to have changed it.
func (r *recovery) mayReplace(key, recoveredKey rows.Key) bool {
	return !r.Unproven && !r.Unrelated && (r.ancestor[key] || r.recovered[recoveredKey])
}

// inherited reports whether a row, last changed at a table time, is as it was at the fork.
func (r *recovery) inherited(key rows.Key, at int64) bool {
	return r.ancestor[key] || len(r.ancestor) == 0 && at < r.Fork.At
}

// wanted reports whether to recover a row of the other history.
func (p *person) wanted(item Item, key rows.Key, at int64, present bool) bool {
	switch {
	case p.ancestor[key] || p.recovered[key]:
		return false
	case present:
		p.handled[key] = true
		return false
	case p.inherited(key, at) && !p.Options.Older:
		p.Report.Older++
		item.minor = true
		p.list(item, "from before the copies parted, so it was probably deleted or changed since")
		return false
	}
	return true
}

func (p *person) commit(ctx context.Context, cmd cluster.Command) error {
	if p.Propose == nil {
		return nil
	}
	return cluster.Commit(ctx, p.Propose, cmd)
}

// report records the outcome of a write.
func (p *person) report(item Item, err error, keys ...rows.Key) {
	item.User = p.old.User
	if err != nil {
		item.Note = life.Sentence(err)
		p.Failed = append(p.Failed, item)
		return
	}
	p.Recovered = append(p.Recovered, item)
	for _, key := range keys {
		p.handled[key] = true
	}
}

func (p *person) list(item Item, note string) {
	item.User, item.Note = p.old.User, note
	p.Listed = append(p.Listed, item)
}

// listDeletions names what the other history deleted and this one still has.
func (p *person) listDeletions() {
	kept := rows.Keys{}
	for _, f := range p.old.Files {
		kept[p.old.FileKey(f)] = true
	}
	for _, s := range p.old.Shares {
		for _, c := range s.Comments {
			kept[p.old.CommentKey(c)] = true
		}
	}
	check := func(kind, name string, key rows.Key) {
		if (p.ancestor[key] || p.recovered[rows.KeyOf(p.Generation, key)]) && !kept[key] {
			kept[key] = true
			note := "deleted or replaced in the other copy, and kept here"
			if p.Unproven || p.Unrelated {
				note = "not in the other copy, and kept here"
			}
			p.list(Item{Kind: kind, Name: name}, note)
		}
	}
	for _, f := range p.now.Files {
		if f.Place.Area != files.Temp {
			check(KindFile, fileName(f.Place), p.now.FileKey(f))
		}
	}
	for name, d := range p.now.Docs {
		if p.old.Docs[name].Path == "" && !isHidden(name) {
			key := p.now.DocKey(d)
			if !p.ancestor[key] {
				key = p.contentKey(d)
			}
			check(KindDocument, name, key)
		}
	}
	for _, s := range p.now.Shares {
		for _, c := range s.Comments {
			check("comment", s.File.Place.Path(), p.now.CommentKey(c))
		}
	}
}
