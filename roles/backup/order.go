package backup

import (
	"cmp"
	"context"
	"maps"
	"path"
	"slices"
	"strconv"
	"strings"

	"github.com/ahelme/comfyume/cluster"
)

// SortNewestFirst orders a workshop's backups by generation and log entry, because a clock can be wrong.
// Only time can place those of other workshops, and those of releases that recorded no generation.
func SortNewestFirst(heads []Head) {
	slices.SortStableFunc(heads, func(a, b Head) int { return cmp.Or(b.Made.Compare(a.Made), cmp.Compare(b.Index, a.Index)) })
	byEntry := slices.Clone(heads)
	slices.SortStableFunc(byEntry, func(a, b Head) int {
		return cmp.Or(b.Lineage.Generation.Compare(a.Lineage.Generation), cmp.Compare(b.Index, a.Index))
	})
	workshops := map[cluster.WorkshopID][]Head{}
	for _, h := range byEntry {
		workshops[h.Lineage.Cluster] = append(workshops[h.Lineage.Cluster], h)
	}
	for i, h := range heads {
		if id := h.Lineage.Cluster; h.Lineage.Generation.Number > 0 {
			heads[i], workshops[id] = workshops[id][0], workshops[id][1:]
		}
	}
}

// Newest returns the latest backup, or nil. Unlike List, it usually downloads only one manifest: it skips
// those whose names have both an earlier time and an earlier entry than another.
func (v *Vault) Newest(ctx context.Context) (*Head, error) {
	objects, err := v.shelf.List(ctx, manifests)
	if err != nil {
		return nil, err
	}
	var heads []Head
	for _, file := range slices.Backward(slices.Sorted(maps.Keys(objects))) {
		name, isJSON := strings.CutSuffix(path.Base(file), ".json")
		_, entry, _ := strings.Cut(name, "-")
		index, _ := strconv.ParseUint(entry, 10, 64) // 0 for any other name
		if !isJSON || heads != nil && index <= heads[len(heads)-1].Index {
			continue
		}
		h, err := v.headOf(ctx, name)
		if err != nil {
			return nil, err
		}
		heads = append(heads, h)
	}
	if heads == nil {
		return nil, nil
	}
	SortNewestFirst(heads)
	return &heads[0], nil
}
