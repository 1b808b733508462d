// Package lru is a bounded cache that evicts the least recently used values.
package lru

import (
	"container/list"
	"sync"
)

// Cache maps keys to values. It is safe for concurrent use. Set Capacity before first use.
type Cache[K comparable, V any] struct {
	Capacity int // limits the total size of the values

	mu    sync.Mutex
	size  int
	order list.List // of entry, the least recently used first
	index map[K]*list.Element
}

type entry[K, V any] struct {
	key   K
	value V
	size  int
}

// Get returns the value of a key, and reports whether it is cached.
func (c *Cache[K, V]) Get(key K) (value V, ok bool) {
	c.mu.Lock()
	defer c.mu.Unlock()
	e, ok := c.index[key]
	if ok {
		c.order.MoveToBack(e)
		value = e.Value.(entry[K, V]).value
	}
	return value, ok
}

// Put adds or replaces a value, and evicts others until it fits. Its size is in the same unit as Capacity.
func (c *Cache[K, V]) Put(key K, value V, size int) {
	c.mu.Lock()
	defer c.mu.Unlock()
	if c.index == nil {
		c.index = map[K]*list.Element{}
	}
	if e, ok := c.index[key]; ok {
		c.remove(e)
	}
	c.size += size
	for c.size > c.Capacity && c.order.Len() > 0 {
		c.remove(c.order.Front())
	}
	c.index[key] = c.order.PushBack(entry[K, V]{key, value, size})
}

func (c *Cache[K, V]) remove(e *list.Element) {
	old := c.order.Remove(e).(entry[K, V])
	delete(c.index, old.key)
	c.size -= old.size
}
