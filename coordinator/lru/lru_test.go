package lru_test

import (
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/lru"
)

func TestEvictsLeastRecentlyUsed(t *testing.T) {
	c := lru.Cache[string, int]{Capacity: 4}
	expect := func(key string, want int) {
		t.Helper()
		if got, ok := c.Get(key); got != want || ok != (want != 0) {
			t.Errorf("Get(%q) = %d, %t; want %d", key, got, ok, want)
		}
	}
	expect("a", 0)
	c.Put("a", 1, 2)
	c.Put("b", 2, 2)
	c.Put("b", 3, 2) // a replaced value no longer counts
	expect("b", 3)
	expect("a", 1)
	c.Put("c", 4, 1)
	expect("b", 0)
	expect("a", 1)
	c.Put("large", 5, 9)
	expect("a", 0)
	expect("c", 0)
	expect("large", 5)
}
