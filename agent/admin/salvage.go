package admin

import (
	"context"
	"fmt"
	"maps"
	"slices"

	"github.com/ahelme/comfyume/agent/internal/salvage"
	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/agent/node"
	"github.com/ahelme/comfyume/cluster"
	"github.com/ahelme/comfyume/cluster/blob"
	"github.com/ahelme/comfyume/cluster/consensus"
	"github.com/ahelme/comfyume/cluster/people"
	"github.com/ahelme/comfyume/cluster/state"
)

// Left is what one history that this node left behind has and the table lacks.
type Left struct {
	consensus.Aside
	Jobs     []string `json:"jobs"`      // USER/ID (state) of jobs that are not in the table
	Docs     []string `json:"documents"` // USER/PATH of documents that are not there, or are newer
	Files    int      `json:"files"`     // inputs and outputs
	Accounts []string `json:"accounts"`  // people whose password was set there; nothing is done about it
	// MissingAccounts are those of Accounts that the workshop does not have at all.
	MissingAccounts []string `json:"missing_accounts,omitempty"`
	Server          string   `json:"server,omitempty"` // that can read it
	// Backup is set for a backup, whose contents are unknown without the recovery kit.
	Backup  bool   `json:"backup,omitempty"`
	Machine string `json:"machine,omitempty"` // the server that made the backup
	// Report is what was written, or what would be. The lists above summarise it.
	Report *salvage.Report `json:"report,omitempty"`
}

// LeftBehind answers GET /api/raft/salvage.
type LeftBehind struct {
	Schema int    `json:"schema_version"`
	Left   []Left `json:"left"`
	// Unanswered names the online servers whose archives couldn't be listed.
	Unanswered []string `json:"unanswered,omitempty"`
}

// Salvage compares a history that was left behind with the table.
type Salvage struct {
	Propose cluster.Proposer
	Blobs   blob.Store

	core   *node.Core
	source Left
	terms  cluster.Terms // of the history's log, starting with its last entry; nil until an archive is read
	config salvage.Config
	report salvage.Report
}

// NewSalvage reads a history that was left behind and finds what the table lacks.
func NewSalvage(ctx context.Context, c *node.Core, aside consensus.Aside) (*Salvage, error) {
	s := &Salvage{core: c, source: Left{Aside: aside}}
	if err := s.readArchive(ctx); err != nil {
		return nil, err
	}
	s.config.QueueJobs = true
	s.run(ctx, nil)
	return s, nil
}

func (s *Salvage) readArchive(ctx context.Context) error {
	m, err := s.core.Raft.Salvage(ctx, s.source.Name)
	if err != nil {
		return err
	}
	s.config.Other = m.(*state.Machine)
	if s.terms, err = s.core.Raft.ArchivedTerms(s.source.Name); err != nil {
		return err
	}
	return m.Halted()
}

// isFork is false for a log that an upgrade archived.
func (s *Salvage) isFork() bool {
	current := s.core.Raft.Lineage()
	return s.source.Lineage.Cluster == current.Cluster && s.source.Lineage != current
}

// generation returns the generation of the source's last entry, which can differ from its label after a rollback.
func (s *Salvage) generation() cluster.Generation {
	h := s.core.Machine.Histories().WithOwn(s.core.Raft.Forks())
	return h.GenerationOf(s.source.Lineage.Generation, s.source.Last.Index, s.source.Last.Term)
}

// lastChange returns the source's last entry that isn't one of Raft's own.
func (s *Salvage) lastChange() (last cluster.Entry) {
	last.Index, _ = s.config.Other.Applied()
	for _, e := range s.terms {
		if last.Index <= e.Index {
			last.Term = e.Term
		}
	}
	return last
}

// run recovers, or previews if propose is nil.
func (s *Salvage) run(ctx context.Context, propose cluster.Proposer) {
	cfg := s.config
	cfg.Current, cfg.Generation, cfg.Propose, cfg.Blobs = s.core.Machine, s.generation(), propose, s.Blobs
	if s.isFork() {
		h := cfg.Current.Histories().WithOwn(s.core.Raft.Forks()).With(cfg.Other.Histories().Forks)
		current, next := s.core.Raft.Lineage().Generation, cluster.Entry{Index: s.terms[0].Index + 1, Term: s.terms[0].Term}
		// Recovering an earlier state of either history would only bring back older versions.
		if h.InheritsEntry(current, cfg.Generation, s.lastChange()) || h.IsEntrySettled(cfg.Generation, next) {
			s.report = salvage.Report{}
			return
		}
		cfg.Fork = h.Parted(cfg.Generation, current)
		cfg.Unproven = !h.ProvesAncestor(cfg.Fork, current, nil) || !h.ProvesAncestor(cfg.Fork, cfg.Generation, s.terms) ||
			slices.ContainsFunc(s.terms, func(e cluster.Entry) bool { return cfg.Fork.Runs.Contains(e.Index, e.Term) }) // They parted later.
		cfg.Unrelated = slices.ContainsFunc(h.Settled, func(earlier state.SettledHistory) bool {
			return earlier.Generation == cfg.Generation && earlier.Term > 0 && !s.terms.Contains(earlier.Index, earlier.Term)
		})
	} else { // That server created the same accounts again.
		cfg.SamePeople = slices.Collect(maps.Keys(rows.Read(cfg.Other)))
	}
	s.report = salvage.Run(ctx, cfg)
}

// Restore enters what is missing, and fails if any of it couldn't be. Doing it twice changes nothing.
func (s *Salvage) Restore(ctx context.Context) error {
	s.run(ctx, s.Propose)
	return s.report.Err()
}

// List names what is missing from the workshop or, after Restore, what was written.
func (s *Salvage) List() Left {
	l := s.source
	l.Jobs, l.Docs, l.Accounts, l.MissingAccounts = []string{}, []string{}, []string{}, s.report.MissingAccounts
	if s.config.Other == nil {
		return l
	}
	r := s.report
	r.Recovered, r.Listed, r.Failed = append([]salvage.Item{}, r.Recovered...), append([]salvage.Item{}, r.Listed...), append([]salvage.Item{}, r.Failed...)
	r.Unconfirmed, l.Report = append([]cluster.User{}, r.Unconfirmed...), &r
	for _, item := range r.Recovered {
		switch item.Kind {
		case salvage.KindJob:
			l.Jobs = append(l.Jobs, fmt.Sprintf("%s/%s (%s)", item.User, item.Name, item.Note))
		case salvage.KindDocument:
			l.Docs = append(l.Docs, string(item.User)+"/"+item.Name)
		case salvage.KindFile:
			l.Files++
		}
	}
	var archived []people.Person
	s.config.Other.People(func(t *people.Table) { archived = t.People() })
	s.core.Machine.People(func(t *people.Table) {
		for _, p := range archived {
			if now, _ := t.Person(p.Name); !t.Gone(p.Name) && now.Hash != p.Hash && p.Changed > now.Changed {
				l.Accounts = append(l.Accounts, string(p.Name))
			}
		}
	})
	return l
}

// settle ends the history's warning, and lets its files and backup expire.
func (s *Salvage) settle(ctx context.Context) error {
	tables, record := s.core.Machine, &state.RecordHistories{}
	h, terms := tables.Histories(), s.terms
	if terms == nil { // An unreadable archive is being dismissed.
		terms = cluster.Terms{{}}
	}
	for i, last := range terms {
		if i > 0 && h.InheritsEntry(s.core.Raft.Lineage().Generation, s.generation(), last) {
			break
		}
		settled := state.SettledHistory{Source: s.source.Name, Generation: s.generation(), Index: last.Index}
		if tables.Level() >= state.LogTermsLevel {
			settled.Term = last.Term
		}
		if !slices.Contains(h.Settled, settled) {
			record.Settled = append(record.Settled, settled)
		}
	}
	if s.isFork() && len(record.Settled) > 0 && (s.source.Backup || tables.Permits(record.Kind()) == nil) {
		if s.config.Other != nil {
			if err := tables.RecordForks(ctx, s.core.Propose, s.config.Other.Histories().Forks); err != nil {
				return err
			}
		}
		if err := cluster.Commit(ctx, s.core.Propose, record); err != nil {
			return err
		}
	}
	s.source.Settled = true
	if s.source.Backup {
		return nil
	}
	return s.core.Raft.Settle(s.source.Name)
}
