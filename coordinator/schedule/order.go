package schedule

import (
	"cmp"
	"container/heap"
	"slices"
)

// order is a set of items and knows whose turn it is among those that need no more than so much memory: the one that
// was served the least, the oldest of several. Items with the same need are a heap, and there are few different needs.
type order[T any] struct{ needs []*equals[T] } // ascending

// equals are items that need the same.
type equals[T any] struct {
	need  uint64
	items []*item[T]
}

// item is a job or a project in an order. Only file changes it.
type item[T any] struct {
	of     T
	number uint32 // the lower, the older
	in     bool   // it is in an order
	need   uint64 // bytes of memory
	turn   turn
	place  int // in equals.items
}

// turn says who comes first: whoever was served less, then the older one.
type turn struct {
	served uint64
	number uint32
}

func (t turn) before(u turn) bool {
	return t.served < u.served || t.served == u.served && t.number < u.number
}

// file puts an item in, or takes it out, or to its new place.
func (o *order[T]) file(x *item[T], in bool, need, served uint64) {
	t := turn{served, x.number}
	if x.in {
		k, _ := o.find(x.need)
		e := o.needs[k]
		if in && need == x.need {
			if t != x.turn {
				x.turn = t
				heap.Fix(e, x.place)
			}
			return
		}
		heap.Remove(e, x.place)
		if len(e.items) == 0 {
			o.needs = slices.Delete(o.needs, k, k+1)
		}
	}
	x.in, x.need, x.turn = in, need, t
	if !in {
		return
	}
	k, ok := o.find(need)
	if !ok {
		o.needs = slices.Insert(o.needs, k, &equals[T]{need: need})
	}
	heap.Push(o.needs[k], x)
}

func (o *order[T]) find(need uint64) (k int, ok bool) {
	return slices.BinarySearchFunc(o.needs, need, func(e *equals[T], need uint64) int { return cmp.Compare(e.need, need) })
}

// fit are the items that need at most so much memory.
func (o *order[T]) fit(memory uint64) []*equals[T] {
	k, ok := o.find(memory)
	if ok {
		k++
	}
	return o.needs[:k]
}

// next is whose turn it is among those that need at most so much memory.
func (o *order[T]) next(memory uint64) (first *item[T]) {
	for _, e := range o.fit(memory) {
		if x := e.items[0]; first == nil || x.turn.before(first.turn) {
			first = x
		}
	}
	return first
}

// least is what the item needs that needs the least memory.
func (o *order[T]) least() (need uint64, ok bool) {
	if len(o.needs) == 0 {
		return 0, false
	}
	return o.needs[0].need, true
}

// fitting is how many items need at most so much memory.
func (o *order[T]) fitting(memory uint64) (count int) {
	for _, e := range o.fit(memory) {
		count += len(e.items)
	}
	return count
}

// at is item k of those, in no particular order.
func (o *order[T]) at(k int) *item[T] {
	for _, e := range o.needs {
		if k < len(e.items) {
			return e.items[k]
		}
		k -= len(e.items)
	}
	return nil
}

// What follows is for package heap.

func (e *equals[T]) Len() int           { return len(e.items) }
func (e *equals[T]) Less(i, k int) bool { return e.items[i].turn.before(e.items[k].turn) }

func (e *equals[T]) Swap(i, k int) {
	e.items[i], e.items[k] = e.items[k], e.items[i]
	e.items[i].place, e.items[k].place = i, k
}

func (e *equals[T]) Push(x any) {
	i := x.(*item[T])
	i.place = len(e.items)
	e.items = append(e.items, i)
}

func (e *equals[T]) Pop() any {
	last := len(e.items) - 1
	x := e.items[last]
	e.items[last], e.items = nil, e.items[:last]
	return x
}
