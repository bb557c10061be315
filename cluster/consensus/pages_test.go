package consensus

import (
	"bytes"
	"errors"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"testing"

	"github.com/ahelme/comfyume/deploy/test/race"
)

// storeWithEveryPageType returns a file with branch, leaf, overflow, inline and free list pages.
func storeWithEveryPageType(t *testing.T) []byte {
	t.Helper()
	s := openedStore(t, t.TempDir())
	noError(t, errors.Join(s.StoreLogs(batch(1, 12, 900, "small")), s.StoreLogs(batch(13, 1, 9000, "large")), s.DeleteRange(1, 2), s.Close()))
	raw, err := os.ReadFile(s.path)
	noError(t, err)
	return raw
}

// An offset that points outside the mapped file must be an error, not a crash of the process.
func TestCorruptOffsetsAreReported(t *testing.T) {
	t.Parallel()
	whole := storeWithEveryPageType(t)
	path := filepath.Join(file(t, whole), storeFile)
	noError(t, verify(path))
	f, err := os.OpenFile(path, os.O_WRONLY, 0)
	noError(t, err)
	defer func() { noError(t, f.Close()) }()

	pageSize, reported := os.Getpagesize(), 0
	for page := 0; page < len(whole); page += pageSize {
		for at := page + 8; at < page+pageHeaderSize+2*elementSize; at++ {
			_, err := f.WriteAt([]byte{whole[at] ^ 0x10}, int64(at))
			noError(t, err)
			if err := verify(path); err != nil {
				if _, corrupt := errors.AsType[*DamagedError](err); !corrupt {
					t.Fatalf("byte %d: %v", at, err)
				}
				reported++
			}
			_, err = f.WriteAt(whole[at:at+1], int64(at))
			noError(t, err)
		}
	}
	if reported < 100 {
		t.Errorf("only %d corruptions were reported", reported)
	}
}

func TestPageCheckSurvivesRandomCorruption(t *testing.T) {
	race.SkipSlow(t)
	t.Parallel()
	whole := storeWithEveryPageType(t)
	pageSize := os.Getpagesize()
	r := rand.New(rand.NewPCG(26, 1))
	rejected := 0
	for range 2000 {
		raw := slices.Clone(whole)
		for range 1 + r.IntN(8) {
			raw[r.IntN(len(raw)/pageSize)*pageSize+r.IntN(160)] = byte(r.UintN(256))
		}
		if r.IntN(10) == 0 {
			raw = raw[:r.IntN(len(raw))]
		}
		if checkPages(bytes.NewReader(raw), uint64(len(raw)), uint64(pageSize), r.Uint64()) != nil {
			rejected++
		}
	}
	if rejected == 0 || rejected == 2000 {
		t.Errorf("%d of 2000 files were rejected", rejected)
	}
}
