package consensus

import (
	"bytes"
	"errors"
	"fmt"
	"maps"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"
	"time"

	"github.com/hashicorp/raft"
)

func openedStore(t *testing.T, dir string) *store {
	t.Helper()
	s, err := openStore(dir)
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(func() { _ = s.Close() }) // most have closed it
	return s
}

// batch makes n entries from first on, which say in what generation they were made.
func batch(first uint64, n, size int, generation string) (out []*raft.Log) {
	for i := range uint64(n) {
		b := bytes.Repeat([]byte{byte(first + i)}, size)
		out = append(out, &raft.Log{Index: first + i, Term: 3, AppendedAt: time.Unix(5, 6), Data: append(b, fmt.Sprintf("%s-%d", generation, first+i)...)})
	}
	return out
}

// held is what a log holds.
type held map[uint64][]byte

func (h held) with(b []*raft.Log) held {
	h = maps.Clone(h)
	for _, l := range b {
		h[l.Index] = l.Data
	}
	return h
}

func (h held) without(from, to uint64) held {
	h = maps.Clone(h)
	maps.DeleteFunc(h, func(i uint64, _ []byte) bool { return i >= from && i <= to })
	return h
}

func (h held) bounds() (first, last uint64) {
	if len(h) == 0 {
		return 0, 0
	}
	keys := slices.Sorted(maps.Keys(h))
	return keys[0], keys[len(keys)-1]
}

// is reports whether the log holds just that.
func (h held) is(s *store) error {
	first, err1 := s.FirstIndex()
	last, err2 := s.LastIndex()
	f, b := h.bounds()
	if err := errors.Join(err1, err2); err != nil {
		return err
	}
	if first != f || last != b {
		return fmt.Errorf("it goes from %d to %d, want %d to %d", first, last, f, b)
	}
	var l raft.Log
	for i := first; i > 0 && i <= last; i++ {
		if err := s.GetLog(i, &l); err != nil {
			return fmt.Errorf("entry %d: %w", i, err)
		}
		if !bytes.Equal(l.Data, h[i]) {
			return fmt.Errorf("entry %d is %.20q, want %.20q", i, l.Data, h[i])
		}
	}
	return nil
}

// file puts a store's file into a folder of its own.
func file(t *testing.T, raw []byte) (dir string) {
	t.Helper()
	dir = t.TempDir()
	if err := os.WriteFile(filepath.Join(dir, storeFile), raw, 0o600); err != nil {
		t.Fatal(err)
	}
	return dir
}

const (
	sector = 512
	metas  = 2 * 4096 // two pages, written last, in turn
)

// crashed is what a disk may hold when the machine stops in the middle of a change:
// any sectors of the new pages, and the page that makes them count only behind them.
func crashed(r *rand.Rand, before, after []byte) (out []byte, counts bool) {
	out = append(slices.Clone(before), make([]byte, max(0, len(after)-len(before)))...)
	flushed := r.IntN(2) == 0
	for at := metas; at < len(after); at += sector {
		if flushed || r.IntN(2) == 0 {
			copy(out[at:], after[at:min(len(after), at+sector)])
		}
	}
	if counts = flushed && r.IntN(2) == 0; counts {
		copy(out, after[:metas])
	}
	return out, counts
}

// TestLogAfterACrash lets the machine crash in every change and looks at what is
// left: all that StoreLogs returned from, and what was under way whole or not at all.
func TestLogAfterACrash(t *testing.T) {
	t.Parallel()
	steps := 60
	if os.Getenv("COMFYUME_LONG") != "" {
		steps = 5000
	}
	r := rand.New(rand.NewPCG(1, 1))
	now := held{}
	dir := t.TempDir()
	s := openedStore(t, dir)
	took := [2]int{}
	for step := range steps {
		before, err := os.ReadFile(s.path)
		if err != nil {
			t.Fatal(err)
		}
		after := change(t, s, r, now, step)
		raw, err := os.ReadFile(s.path)
		if err != nil {
			t.Fatal(err)
		}
		raw, counts := crashed(r, before, raw)
		want := now
		if counts {
			want, took[1] = after, took[1]+1
		} else {
			took[0]++
		}
		again := openedStore(t, file(t, raw))
		if err := want.is(again); err != nil {
			t.Fatalf("step %d (%v): %v", step, counts, err)
		}
		now = after
		if step%10 == 0 { // and on from there
			if err := errors.Join(s.Close(), again.StoreLogs(batch(again.next(t), 2, 100, "on"))); err != nil {
				t.Fatal(err)
			}
			s, now = again, want.with(batch(again.next(t)-2, 2, 100, "on"))
			continue
		}
		if err := again.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if took[0] < steps/10 || took[1] < steps/10 {
		t.Errorf("%d crashes kept the older state, %d the newer", took[0], took[1])
	}
}

func (s *store) next(t *testing.T) uint64 {
	t.Helper()
	last, err := s.LastIndex()
	if err != nil {
		t.Fatal(err)
	}
	return last + 1
}

// change does what raft does to its log, and returns what it holds then.
func change(t *testing.T, s *store, r *rand.Rand, now held, step int) (after held) {
	t.Helper()
	first, last := now.bounds()
	var err error
	switch k := r.IntN(12); {
	case k == 0 && last > first:
		to := first + r.Uint64N(last-first)
		after, err = now.without(first, to), s.DeleteRange(first, to)
	case k == 1 && last > first:
		from := first + 1 + r.Uint64N(last-first)
		after, err = now.without(from, last), s.DeleteRange(from, last)
	case k == 2 && last > 0: // a snapshot went beyond it
		after, err = held{}, s.DeleteRange(first, last)
	default:
		b := batch(last+1, 1+r.IntN(4), r.IntN(3000), fmt.Sprint(step))
		after, err = now.with(b), s.StoreLogs(b)
	}
	if err != nil {
		t.Fatal(err)
	}
	return after
}

// TestFlippedBitInTheLogIsNamed flips one bit somewhere. What was appended is there,
// or is said to be damaged; only the last change cannot be told from an interrupted one.
func TestFlippedBitInTheLogIsNamed(t *testing.T) {
	t.Parallel()
	s := openedStore(t, t.TempDir())
	want := held{}
	for i := range 40 {
		b := batch(uint64(1+i*2), 2, i*20, "bits")
		if err := s.StoreLogs(b); err != nil {
			t.Fatal(err)
		}
		want = want.with(b)
	}
	if err := s.Close(); err != nil {
		t.Fatal(err)
	}
	whole, err := os.ReadFile(s.path)
	if err != nil {
		t.Fatal(err)
	}
	flips := 150
	if os.Getenv("COMFYUME_LONG") != "" {
		flips = 3000
	}
	r := rand.New(rand.NewPCG(1, 3))
	found := 0
	for range flips {
		raw := slices.Clone(whole)
		bit := r.IntN(len(raw) * 8)
		raw[bit/8] ^= 1 << (bit % 8)
		s, err := openStore(file(t, raw))
		var hurt *DamagedError
		if errors.As(err, &hurt) || err != nil && bytes.Contains([]byte(err.Error()), []byte("corrupt")) {
			found++
			continue
		}
		if err != nil {
			t.Fatalf("bit %d of byte %d: %v", bit%8, bit/8, err)
		}
		why := want.is(s)
		if why != nil && want.without(79, 80).is(s) != nil {
			t.Fatalf("bit %d of byte %d: %v", bit%8, bit/8, why)
		}
		if err := errors.Join(s.StoreLogs(batch(s.next(t), 3, 500, "on")), s.Close()); err != nil {
			t.Fatalf("bit %d of byte %d: %v", bit%8, bit/8, err)
		}
	}
	t.Logf("%d of %d flipped bits hurt something and were named", found, flips)
	if found == 0 {
		t.Error("no flipped bit was found")
	}
}

func TestLogOfAnEarlierBuildIsTakenOver(t *testing.T) {
	dir := t.TempDir()
	names, err := filepath.Glob("testdata/2026-11/*")
	if err != nil || len(names) != 3 {
		t.Fatal(names, err)
	}
	for _, name := range names {
		to := filepath.Join(dir, earlierEntries, filepath.Base(name))
		if filepath.Ext(name) == ".json" {
			to = filepath.Join(dir, filepath.Base(name))
		}
		raw, err := os.ReadFile(name)
		if err := errors.Join(err, os.MkdirAll(filepath.Dir(to), 0o700), os.WriteFile(to, raw, 0o600)); err != nil {
			t.Fatal(err)
		}
	}
	want := held{10: []byte("later"), 11: []byte("last")}
	for i := uint64(1); i < 10; i++ {
		want[i] = []byte("entry")
	}
	l := stoppedLog(t, t.TempDir())
	for range 2 {
		if err := l.migrate(dir); err != nil {
			t.Fatal(err)
		}
		s := openedStore(t, dir)
		if err := want.is(s); err != nil {
			t.Error(err)
		}
		var l raft.Log
		if err := s.GetLog(11, &l); err != nil || l.Term != 3 || string(l.Extensions) != "x" {
			t.Errorf("entry 11 is %+v, %v", l, err)
		}
		term, err := s.GetUint64([]byte("CurrentTerm"))
		who, err2 := s.Get([]byte("LastVoteCand"))
		if term != 3 || string(who) != "me" || errors.Join(err, err2) != nil {
			t.Errorf("term %d, voted for %q, %v", term, who, errors.Join(err, err2))
		}
		if err := s.Close(); err != nil {
			t.Fatal(err)
		}
	}
	if left, _ := filepath.Glob(filepath.Join(dir, "*")); len(left) != 2 { // the store and its lock
		t.Errorf("left behind: %q", left)
	}
}

func FuzzEarlierLog(f *testing.F) {
	names, err := filepath.Glob("testdata/2026-11/*.wal")
	if err != nil || len(names) != 2 {
		f.Fatal(names, err)
	}
	for _, name := range names {
		raw, err := os.ReadFile(name)
		if err != nil {
			f.Fatal(err)
		}
		f.Add(raw)
	}
	f.Fuzz(func(t *testing.T, b []byte) {
		dir := t.TempDir()
		if err := os.WriteFile(filepath.Join(dir, "0000000000000001-0000000000000001-fresh.wal"), b, 0o600); err != nil {
			t.Fatal(err)
		}
		all, err := readEarlier(dir)
		for i, l := range all {
			if err == nil && l.Index != uint64(i+1) {
				t.Fatalf("entry %d stands at place %d", l.Index, i+1)
			}
		}
	})
}
