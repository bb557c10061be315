package cache_test

import (
	"errors"
	"testing"

	"github.com/ahelme/comfyume/roles/gateway/internal/base/cache"
)

func TestEvictsOnlyWhatIsNeeded(t *testing.T) {
	c := cache.New[int, int](10_500_000)
	for key := range 100 {
		c.Put(key, -1, 1_000_000)
		c.Put(key, key, 1_000_000) // replacing an entry frees its memory
	}
	kept := 0
	for key := range 100 {
		if value, ok := c.Get(key); ok && value == key {
			kept++
		}
	}
	if _, hasNewest := c.Get(99); kept != 10 || !hasNewest {
		t.Errorf("kept %d entries, want 10; kept the newest: %t", kept, hasNewest)
	}
}

func TestLoadDoesNotCacheErrors(t *testing.T) {
	c, loads := cache.New[string, int](1000), 0
	load := func() (int, int, error) {
		loads++
		if loads == 1 {
			return 0, 0, errors.New("offline")
		}
		return loads, 0, nil
	}
	for _, want := range []int{0, 2, 2} {
		if got, err := c.Load("key", load); got != want || (err != nil) != (want == 0) {
			t.Errorf("got %d, %v; want %d", got, err, want)
		}
	}
}
