package pages

import (
	"errors"
	"fmt"
)

// Sparse has, at the places of some records of another table, what most of them do not have. There are millions: so it
// is no field of theirs, and only pages with something on them are there. The zero value of V is nothing.
type Sparse[K Key, V comparable] struct{ Table[K, V] }

// Of is what there is at place i.
func (t *Sparse[K, V]) Of(i K) (v V) {
	if t.Has(i) {
		v = *t.At(i)
	}
	return v
}

// Set puts something at place i.
func (t *Sparse[K, V]) Set(i K, v V) {
	if v == *new(V) {
		return
	}
	if end := (i/Size + 1) * Size; t.Len() < end {
		Skip(&t.Table, end)
	}
	Refill(&t.Table, i)
	*t.Edit(i) = v
}

// Forget empties place i. A page with nothing on it goes.
func (t *Sparse[K, V]) Forget(i K) {
	if t.Of(i) == *new(V) {
		return
	}
	*t.Edit(i) = *new(V)
	first := i / Size * Size
	if t.anyOn(first) {
		return
	}
	Drop(&t.Table, first, first+Size)
	Trim(&t.Table)
}

// anyOn reports whether there is something on the page that begins with a place.
func (t *Sparse[K, V]) anyOn(first K) bool {
	for i := first; i < first+Size; i++ {
		if *t.At(i) != *new(V) {
			return true
		}
	}
	return false
}

// SparseFits checks that there is something on each page, and only at the places of records of the other table that may
// have it.
func SparseFits[K Key, V comparable, R any](t *Sparse[K, V], of *Table[K, R], may func(*R) bool) error {
	if t.length%Size != 0 || t.length > of.length {
		return errors.New("the sparse table extends beyond its parent table")
	}
	for first := range Pages(&t.Table) {
		if !t.anyOn(first) {
			return fmt.Errorf("the page for records starting at %d exists but is empty", first)
		}
		for i := first; i < first+Size; i++ {
			if *t.At(i) != *new(V) && !(of.Has(i) && may(of.At(i))) {
				return fmt.Errorf("record %d has an unexpected value", i)
			}
		}
	}
	return nil
}
