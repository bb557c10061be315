package officialtemplates

import (
	"encoding/json"
	"fmt"
	"math/rand/v2"
	"slices"
	"testing"
)

// Whatever happens to the other fields, every entry with a usable name is listed once, and the rest are counted.
func TestIndexSurvivesChangesOfShape(t *testing.T) {
	odd := []any{nil, true, false, -1, 1e300, 2.5, "", "\u202e<b>\n", "0.8.0", []any{}, []any{"API", 3, nil}, map[string]any{"en": "x"}}
	fields := []string{"title", "description", "tags", "models", "openSource", "size", "usage", "minComfyUIVersion", "io", "addedLater"}
	unusable := []any{nil, 7, "text", []any{}, map[string]any{}, map[string]any{"name": 1}, map[string]any{"name": "../x"}, map[string]any{"name": "a b"}}
	for seed := range uint64(500) {
		r := rand.New(rand.NewPCG(seed, 52))
		pick := func(from []any) any { return from[r.IntN(len(from))] }
		groups, names, broken := []any{}, []string{}, 0
		for range r.IntN(5) {
			if r.IntN(5) == 0 {
				groups, broken = append(groups, pick(odd)), broken+1
				continue
			}
			entries := []any{}
			for range r.IntN(8) {
				if r.IntN(4) == 0 {
					entries, broken = append(entries, pick(unusable)), broken+1
					continue
				}
				name := fmt.Sprint("t", r.IntN(20))
				entry := map[string]any{"name": name}
				for range r.IntN(len(fields)) {
					entry[fields[r.IntN(len(fields))]] = pick(odd)
				}
				entries, names = append(entries, entry), append(names, name)
			}
			groups = append(groups, map[string]any{"type": pick([]any{"video", "image", 4}), "templates": entries, "addedLater": pick(odd)})
		}
		raw, err := json.Marshal(groups)
		if err != nil {
			t.Fatal(err)
		}

		entries, skipped, err := parseIndex(raw)
		var got []string
		for i, e := range entries {
			got = append(got, e.Name)
			if e.Title == "" || e.Size < 0 || e.Tags == nil || e.Families == nil || e.MinVersion != "" && e.MinVersion != "0.8.0" {
				t.Fatalf("seed %d: unusable entry %+v", seed, e)
			}
			if i > 0 && e.Kind == "video" && entries[i-1].Kind != "video" {
				t.Fatalf("seed %d: video isn't first", seed)
			}
		}
		slices.Sort(got)
		slices.Sort(names)
		if err != nil || skipped != broken || !slices.Equal(got, slices.Compact(names)) {
			t.Fatalf("seed %d: got %v, %d skipped, %v; want %d skipped in %s", seed, got, skipped, err, broken, raw)
		}
		if _, _, err := parseIndex(raw[:r.IntN(len(raw))]); err == nil {
			t.Fatalf("seed %d: a truncated index was accepted", seed)
		}
	}
}
