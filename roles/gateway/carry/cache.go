package carry

import "sync"

// A cache starts over when it reaches maxCacheBytes.
const (
	maxCacheBytes = 32 << 20
	entryBytes    = 256 // beside the strings of its value
)

// cache remembers what was read from blobs, which never change. The zero value is ready.
type cache[K comparable, V any] struct {
	mu      sync.Mutex
	entries map[K]V
	bytes   int
}

// get returns the cached value, or loads it with the size of its strings. Errors are not cached.
func (c *cache[K, V]) get(key K, load func() (V, int, error)) (V, error) {
	c.mu.Lock()
	value, ok := c.entries[key]
	c.mu.Unlock()
	if ok {
		return value, nil
	}
	value, size, err := load()
	if err != nil {
		return value, err
	}
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.entries == nil || c.bytes >= maxCacheBytes {
		c.entries, c.bytes = map[K]V{}, 0
	}
	c.bytes += entryBytes + size
	c.entries[key] = value
	return value, nil
}
