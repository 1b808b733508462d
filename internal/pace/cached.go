package pace

import (
	"sync"
	"time"
)

// Cached holds a value for a while, so that a crowd of readers costs no more than one. The zero value is ready to use.
type Cached[T any] struct {
	mu    sync.Mutex
	made  time.Time
	value T
}

// Get returns the cached value, and first calls fn to replace it if it has reached maxAge. Other callers wait for fn.
func (c *Cached[T]) Get(maxAge time.Duration, fn func() T) T {
	return c.GetUnless(maxAge, func(T) bool { return false }, fn)
}

// GetUnless is like Get, but also replaces a younger value if outdated returns true for it.
func (c *Cached[T]) GetUnless(maxAge time.Duration, outdated func(T) bool, fn func() T) T {
	c.mu.Lock()
	defer c.mu.Unlock()
	if time.Since(c.made) >= maxAge || outdated(c.value) {
		c.value, c.made = fn(), time.Now()
	}
	return c.value
}
