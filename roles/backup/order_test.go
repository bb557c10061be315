package backup_test

import (
	"slices"
	"testing"
	"time"

	"github.com/ahelme/comfyume/cluster"
)

func TestBackupsAreOrderedByEntryWhateverTheClockSaid(t *testing.T) {
	type step struct {
		generation, index uint64
		clock             time.Duration
	}
	const day = 24 * time.Hour
	for name, steps := range map[string][]step{
		"ahead":                    {{1, 10, 0}, {1, 20, 11 * time.Hour}, {1, 30, time.Minute}},
		"behind":                   {{1, 10, 0}, {1, 20, time.Minute}, {1, 30, -200 * day}},
		"ahead after a rollback":   {{1, 90, 0}, {2, 20, 11 * time.Hour}, {2, 30, time.Minute}},
		"rollback without a mark":  {{0, 90, 0}, {0, 20, time.Minute}, {1, 30, 2 * time.Minute}},
		"rollback after the jump":  {{1, 10, 0}, {1, 20, 11 * time.Hour}, {2, 30, time.Minute}},
		"earlier release returned": {{1, 10, 0}, {1, 20, time.Minute}, {0, 30, 2 * time.Minute}},
	} {
		t.Run(name, func(t *testing.T) {
			ctx, path, s := t.Context(), t.TempDir(), newShop(t)
			v, _ := prepared(t, place{target: target(t, "dir:"+path), path: path})
			begin := s.image.Made
			var want []string
			for _, step := range steps {
				s.image.Generation, s.image.Index, s.image.Made = cluster.Generation{Number: step.generation}, step.index, begin.Add(step.clock)
				m, err := v.Run(ctx, s)
				if err != nil {
					t.Fatal(err)
				}
				want = slices.Insert(want, 0, m.Name)
			}
			expect := func(want []string) {
				t.Helper()
				list, err := v.List(ctx)
				var got []string
				for _, h := range list {
					got = append(got, h.Name)
				}
				if err != nil || !slices.Equal(got, want) {
					t.Errorf("listed %v, %v; want %v", got, err, want)
				}
			}
			expect(want)
			if m, err := v.Find(ctx, ""); err != nil || m.Name != want[0] {
				t.Errorf("a restore picks %+v, %v; want %s", m, err, want[0])
			}
			if h, err := v.Newest(ctx); err != nil || h.Name != want[0] {
				t.Errorf("the newest is %+v, %v; want %s", h, err, want[0])
			}
			if err := v.Thin(ctx, begin.Add(100*day)); err != nil {
				t.Fatal(err)
			}
			expect(want[:1])
		})
	}
}
