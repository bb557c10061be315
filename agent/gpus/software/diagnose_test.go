package software

import (
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"slices"
	"strings"
	"testing"

	"github.com/ahelme/comfyume/cluster/operations"
)

// simulation starts packs whose names say how they behave:
//
//	ok1        loads
//	raise1     fails to import
//	crash1     ends the process during its import, which hides the packs after it
//	late1      ends the process after all imports
//	needy1     fails to import beside a "downgrade" pack
//	downgrade1 loads, but changes a library
//	lib1       loads, and adds a library
type simulation struct {
	starts     int
	baseBroken bool
}

func pins(names string) (out []operations.Pin) {
	for name := range strings.FieldsSeq(names) {
		out = append(out, operations.Pin{Name: name})
	}
	return out
}

func ofKind(packs []operations.Pin, kinds ...string) []operations.Pin {
	return slices.DeleteFunc(slices.Clone(packs), func(p operations.Pin) bool {
		return !slices.Contains(kinds, strings.TrimRight(p.Name, "0123456789"))
	})
}

func (s *simulation) start(_ context.Context, packs []operations.Pin) error {
	s.starts++
	failing := []string{"raise", "crash"}
	if len(ofKind(packs, "downgrade")) > 0 {
		failing = append(failing, "needy")
	}
	failure := &startFailure{lines: []string{"last words"}}
	for _, p := range ofKind(packs, failing...) {
		failure.suspects = append(failure.suspects, operations.Fault{Pack: p.Name, Lines: []string{"error in " + p.Name}})
		if strings.HasPrefix(p.Name, "crash") {
			break
		}
	}
	if len(failure.suspects) > 0 || s.baseBroken || len(ofKind(packs, "late")) > 0 {
		return failure
	}
	return nil
}

// settle removes the blamed packs, as the leader does, until the rest start or nothing is blamed.
func (s *simulation) settle(t *testing.T, packs, working []operations.Pin) map[string]string {
	t.Helper()
	d := diagnosis{start: s.start, sameLibraries: func(_ context.Context, a, b []operations.Pin) (bool, error) {
		return slices.Equal(ofKind(a, "downgrade", "lib"), ofKind(b, "downgrade", "lib")), nil
	}}
	if working != nil {
		d.working = append(d.working, working)
	}
	removed := map[string]string{}
	for {
		failure, failed := errors.AsType[*startFailure](s.start(t.Context(), packs))
		if !failed {
			return removed
		}
		faults, err := d.faults(t.Context(), packs, failure)
		if err != nil {
			t.Fatal(err)
		}
		if len(faults) == 0 {
			return removed
		}
		for _, f := range faults {
			packs, removed[f.Pack] = operations.Without(packs, f.Pack), strings.Join(f.Lines, " ")
		}
	}
}

func TestDiagnosisBlamesOnlyThePacksAtFault(t *testing.T) {
	const stopsNeedy = "This node pack stops needy1 from loading, so they need separate environments: error in needy1"
	for _, c := range []struct {
		packs, working string
		want           map[string]string
		starts         int // including the failed one and the final one
	}{
		{"ok1 raise1 raise2 ok2 ok3 ok4 ok5 ok6", "", map[string]string{"raise1": "error in raise1", "raise2": "error in raise2"}, 2},
		{"lib1 raise1 raise2 lib2 lib3 ok1 ok2 ok3", "", map[string]string{"raise1": "error in raise1", "raise2": "error in raise2"}, 4},
		{"crash1 ok1 crash2 ok2", "", map[string]string{"crash1": "error in crash1", "crash2": "error in crash2"}, 3},
		{"needy1 ok1 downgrade1", "needy1 ok1", map[string]string{"downgrade1": stopsNeedy}, 2},
		{"needy1 downgrade1 ok1", "", map[string]string{"downgrade1": stopsNeedy}, 4},
		{"downgrade1 needy1", "", map[string]string{"needy1": "error in needy1"}, 2},
		{"ok1 ok2 late1", "ok1 ok2", map[string]string{"late1": "ComfyUI starts without this node pack, but not with it: last words"}, 2},
	} {
		var s simulation
		got := s.settle(t, pins(c.packs), pins(c.working))
		if fmt.Sprint(got) != fmt.Sprint(c.want) || s.starts != c.starts {
			t.Errorf("%s: removed %q in %d starts, want %q in %d", c.packs, got, s.starts, c.want, c.starts)
		}
	}
}

func TestDiagnosisBlamesNoPackWhenComfyUIFailsWithoutAny(t *testing.T) {
	s := simulation{baseBroken: true}
	if got := s.settle(t, pins("ok1 ok2 ok3"), nil); len(got) != 0 {
		t.Errorf("removed %q", got)
	}
}

func TestDiagnosisEqualsApprovingOneAtATime(t *testing.T) {
	kinds := []string{"ok", "ok", "lib", "lib", "raise", "crash", "late", "needy", "downgrade"}
	for seed := range uint64(3000) {
		random := rand.New(rand.NewPCG(seed, 1))
		var s simulation
		var packs, accepted []operations.Pin
		var want []string
		for i := range 1 + random.IntN(8) {
			pack := operations.Pin{Name: fmt.Sprint(kinds[random.IntN(len(kinds))], i)}
			packs = append(packs, pack)
			if with := append(slices.Clone(accepted), pack); s.start(t.Context(), with) == nil {
				accepted = with
			} else {
				want = append(want, pack.Name)
			}
		}
		got := s.settle(t, packs, nil)
		if len(got) != len(want) || slices.ContainsFunc(want, func(name string) bool { return got[name] == "" }) {
			t.Fatalf("seed %d, packs %v: removed %q, want %v", seed, packs, got, want)
		}
	}
}
