// Package cache holds values that are derived from blobs, within a memory limit. Blobs never change, so entries do not
// expire.
package cache

import "sync"

// entryBytes is the memory of an entry beside the size that its caller states.
const entryBytes = 256

// Cache is safe for concurrent use.
type Cache[K comparable, V any] struct {
	maxBytes int

	mu      sync.Mutex
	entries map[K]entry[V]
	bytes   int
}

type entry[V any] struct {
	value V
	bytes int
}

// New returns an empty cache.
func New[K comparable, V any](maxBytes int) *Cache[K, V] {
	return &Cache[K, V]{maxBytes: maxBytes, entries: map[K]entry[V]{}}
}

// Get returns the value of a key, and whether there is one.
func (c *Cache[K, V]) Get(key K) (V, bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.entries[key]
	return e.value, ok
}

// Put stores a value that refers to size bytes. It evicts arbitrary entries, not the least recently used: callers scan
// all of a user's takes, and a scan that exceeds the limit would otherwise evict every entry just before its use.
func (c *Cache[K, V]) Put(key K, value V, size int) {
	size += entryBytes
	c.mu.Lock()
	defer c.mu.Unlock()
	c.bytes -= c.entries[key].bytes
	delete(c.entries, key)
	for old, evicted := range c.entries {
		if c.bytes+size <= c.maxBytes {
			break
		}
		c.bytes -= evicted.bytes
		delete(c.entries, old)
	}
	c.entries[key] = entry[V]{value, size}
	c.bytes += size
}

// Load returns the cached value, or calls load for it and its size. Errors are not cached.
func (c *Cache[K, V]) Load(key K, load func() (V, int, error)) (V, error) {
	if value, ok := c.Get(key); ok {
		return value, nil
	}
	value, size, err := load()
	if err == nil {
		c.Put(key, value, size)
	}
	return value, err
}
