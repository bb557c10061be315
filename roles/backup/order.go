package backup

import (
	"cmp"
	"context"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

// SortNewestFirst orders backups by when they reached their target, and those of one proven history by log entry.
// A generation's backups that record a term are one history, because a server whose disk was rolled back
// starts a new generation before it writes one.
func SortNewestFirst(heads []Head) {
	slices.SortStableFunc(heads, func(a, b Head) int { return byArrival(b, a) })
	histories := map[cluster.Lineage][]Head{}
	for _, h := range heads {
		if h.Term > 0 {
			histories[h.Lineage] = append(histories[h.Lineage], h)
		}
	}
	for _, history := range histories {
		slices.SortStableFunc(history, func(a, b Head) int { return cmp.Compare(b.Index, a.Index) })
	}
	for i, h := range heads {
		if h.Term > 0 {
			heads[i], histories[h.Lineage] = histories[h.Lineage][0], histories[h.Lineage][1:]
		}
	}
}

func byArrival(a, b Head) int {
	return cmp.Or(a.arrived.Compare(b.arrived), a.Made.Compare(b.Made), cmp.Compare(a.Index, b.Index))
}

// wasCopied reports whether the times that a target stores can't be those of its backups.
func wasCopied(heads []Head, stored map[string]time.Time) bool {
	type series struct {
		lineage cluster.Lineage
		hasTerm bool // A server that goes back a release starts another.
	}
	heads = slices.SortedFunc(slices.Values(heads), func(a, b Head) int { return cmp.Or(stored[a.Name].Compare(stored[b.Name]), byArrival(a, b)) })
	latest, beforeFirst := map[series]Head{}, 0
	for _, h := range heads {
		key := series{h.Lineage, h.Term > 0}
		if earlier := latest[key]; !earlier.Made.After(h.Made) {
			latest[key] = h
		} else if earlier.Index > h.Index {
			return true
		}
		if !h.follows.IsZero() && h.follows.Before(stored[heads[0].Name]) {
			beforeFirst++
		}
	}
	return beforeFirst > 1 // The first can follow one that has been thinned out.
}

// setArrivals dates one target's backups by its clock, or in a copy of the target by the servers' clocks.
func setArrivals(heads []Head, stored map[string]time.Time) {
	copied := wasCopied(heads, stored)
	for i := range heads {
		h := &heads[i]
		if h.arrived = stored[h.Name]; copied {
			h.arrived = h.Made
		}
		if !h.arrived.After(h.follows) {
			h.arrived = h.follows.Add(time.Nanosecond)
		}
	}
}

// storedTimes returns when each backup's manifest was stored, by the target's clock.
func (v *Vault) storedTimes(ctx context.Context) (map[string]time.Time, error) {
	all := map[string]time.Time{}
	err := v.shelf.Walk(ctx, manifests, func(file string, _ int64, stored time.Time) {
		if name, isJSON := strings.CutSuffix(strings.TrimPrefix(file, manifests), ".json"); isJSON && !strings.ContainsRune(name, '/') {
			all[name] = stored
		}
	})
	return all, err
}

// Newest returns the latest backup, or nil. Unlike List, it usually downloads only one manifest: if the names
// end with the one that was stored last, it skips those that have both an earlier time and an earlier entry than another.
func (v *Vault) Newest(ctx context.Context) (*Head, error) {
	stored, err := v.storedTimes(ctx)
	if err != nil || len(stored) == 0 {
		return nil, err
	}
	names := slices.Sorted(maps.Keys(stored))
	last := names[len(names)-1]
	var heads []Head
	if slices.ContainsFunc(names, func(name string) bool { return stored[name].After(stored[last]) }) {
		if heads, err = v.List(ctx); len(heads) == 0 {
			return nil, err
		}
		return &heads[0], nil
	}
	for _, name := range slices.Backward(names) {
		_, entry, _ := strings.Cut(name, "-")
		index, _ := strconv.ParseUint(entry, 10, 64) // 0 for any other name
		if heads != nil && index <= heads[len(heads)-1].Index {
			continue
		}
		h, err := v.headOf(ctx, name)
		if err != nil {
			return nil, err
		}
		heads = append(heads, h)
	}
	setArrivals(heads, stored)
	SortNewestFirst(heads)
	return &heads[0], nil
}
