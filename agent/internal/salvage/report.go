package salvage

import (
	"cmp"
	"maps"
	"slices"
	"strings"

	"github.com/dustin/go-humanize/english"

	"github.com/ahelme/comfyume/agent/internal/salvage/rows"
	"github.com/ahelme/comfyume/cluster"
)

// Item is one line of a Report.
type Item struct {
	Kind string       `json:"kind"`
	User cluster.User `json:"user,omitempty"`
	Name string       `json:"name,omitempty"`
	Note string       `json:"note,omitempty"`
	// Urgent marks access or spending that the other history had restricted.
	Urgent bool `json:"urgent,omitempty"`

	minor bool // no reason for a warning
}

// The kinds of Item that are counted separately.
const (
	KindJob      = "job"
	KindFile     = "file"
	KindDocument = "document"
)

func (i Item) String() string {
	return strings.TrimSuffix(strings.TrimSpace(i.Kind+" "+strings.Trim(string(i.User)+"/"+i.Name, "/"))+": "+i.Note, ": ")
}

// Report says what a recovery wrote, or what a preview would write.
type Report struct {
	Recovered []Item `json:"recovered"`
	Listed    []Item `json:"listed"` // differences that aren't applied, the urgent ones first
	Failed    []Item `json:"failed"` // another attempt may recover these
	// Unfinished, Older and Unconfirmed are what the Options would add.
	Unfinished  int            `json:"unfinished"`
	Older       int            `json:"older"`
	Unconfirmed []cluster.User `json:"unconfirmed"`
	// Uncertain is set if the fork isn't proven, so that items deleted since then may return.
	Uncertain bool `json:"uncertain"`

	MissingAccounts []string `json:"-"`
}

// NeedsAttention reports whether the instructor should see the report.
func (r *Report) NeedsAttention() bool {
	return slices.ContainsFunc(slices.Concat(r.Recovered, r.Listed, r.Failed), func(i Item) bool { return !i.minor })
}

// Err is nil unless something failed.
func (r *Report) Err() error {
	if len(r.Failed) == 0 {
		return nil
	}
	return cluster.Errorf(cluster.Conflict, "%s could not be recovered, including %s", english.Plural(len(r.Failed), "item", ""), r.Failed[0])
}

// listFacts lists the accounts, money and settings that changed in the other history.
func (r *recovery) listFacts() {
	there, here := rows.ReadFacts(r.Other), rows.ReadFacts(r.Current)
	both := maps.Clone(here)
	maps.Copy(both, there)
	for id, f := range both {
		old, exists := there[id]
		now := here[id]
		restricts := r.restricts(f.Kind, old.Value, now.Value)
		exact := len(r.ancestor) > 0
		if old.Key == now.Key || r.ancestor[old.Key] || !exists && !r.ancestor[id] && (exact || !restricts) {
			continue
		}
		item := Item{Kind: f.Kind, User: f.User, Name: f.Name, Note: "changed in the other copy", Urgent: restricts && (exists || exact)}
		if old.Value != now.Value {
			item.Note = cmp.Or(old.Value, "none") + " in the other copy; " + cmp.Or(now.Value, "none") + " now"
		} else if !exact {
			item.Note = "differs in the other copy"
		}
		missing := f.Kind == rows.Account && f.Name == "" && r.here.Of(f.User).Account.Name == ""
		if missing {
			r.MissingAccounts = append(r.MissingAccounts, string(f.User))
			item.Note = "only in the other copy. Add this username for the same person, because it holds their work"
		}
		item.minor = !exact && !item.Urgent && !missing
		r.Listed = append(r.Listed, item)
	}
	slices.Sort(r.MissingAccounts)
	rank := func(i Item) int { return slices.Index([]bool{i.Urgent, !i.minor, true}, true) }
	slices.SortFunc(r.Listed, func(a, b Item) int { return cmp.Or(rank(a)-rank(b), cmp.Compare(a.String(), b.String())) })
}

// restricts reports whether the other history's value may allow less than the current one.
func (r *recovery) restricts(kind, old, now string) bool {
	switch kind {
	case rows.Account:
		return now == rows.Active && old != rows.Active
	case rows.Share:
		return now != "" && (old != rows.WithClass || now == old)
	case rows.Budget:
		old, now := r.Other.Operations().Ledger.Budget, r.Current.Operations().Ledger.Budget
		return old.IsSet() && (!now.IsSet() || old.Amount < now.Amount || old.Currency != now.Currency)
	}
	return old == rows.Off && now != "" && now != rows.Off
}
