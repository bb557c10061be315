package line

import (
	"math/rand/v2"
	"testing"
)

func TestRandomChangesKeepRowsInKeyOrder(t *testing.T) {
	rows := make([]Key, 8*maxBlock) // in ascending order
	for i := range rows {
		rows[i] = Key{Class: int64(i / 500), Order: int64(i % 500 / 10), Seq: uint64(i % 10)}
	}
	random, present := rand.New(rand.NewPCG(1, 2)), map[int]bool{}
	line := By(func(k *Key) Key { return *k })
	for _, percent := range []int{100, 50, 1, 90, 0, 30} {
		for _, i := range random.Perm(len(rows)) {
			if random.IntN(100) >= percent {
				line.Remove(&rows[i])
				delete(present, i)
			} else if !present[i] {
				line.Add(&rows[i])
				present[i] = true
			}
		}
		next := line.Walk()
		for i := range rows {
			if present[i] && next() != &rows[i] {
				t.Fatalf("at %d%% full, row %d is out of place", percent, i)
			}
		}
		if extra := next(); extra != nil || line.Len() != len(present) {
			t.Fatalf("at %d%% full: length %d, want %d; extra row %v", percent, line.Len(), len(present), extra)
		}
	}
}
