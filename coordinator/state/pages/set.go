package pages

import (
	"iter"
	"math"
	"math/bits"
)

// Set is a growing set of numbers that finds its next member in a time that hardly grows with the set: one summary bit
// stands for 64 members.
type Set[K Key] struct {
	words   []uint64
	summary []uint64 // bit w: words[w] is not zero
	count   int
}

// Len is how many members there are.
func (m *Set[K]) Len() int { return m.count }

// Put makes i a member, or no member.
func (m *Set[K]) Put(i K, in bool) {
	w, bit := uint64(i)/64, uint64(1)<<(i%64)
	if uint64(len(m.words)) <= w {
		if !in {
			return
		}
		m.words = append(m.words, make([]uint64, w+1-uint64(len(m.words)))...)
		m.summary = append(m.summary, make([]uint64, w/64+1-uint64(len(m.summary)))...)
	}
	was := m.words[w]&bit != 0
	switch {
	case in && !was:
		m.words[w] |= bit
		m.summary[w/64] |= 1 << (w % 64)
		m.count++
	case !in && was:
		m.words[w] &^= bit
		if m.words[w] == 0 {
			m.summary[w/64] &^= 1 << (w % 64)
		}
		m.count--
	}
}

// Has reports whether i is a member.
func (m *Set[K]) Has(i K) bool {
	w := uint64(i) / 64
	return w < uint64(len(m.words)) && m.words[w]>>(i%64)&1 != 0
}

// Equal reports whether both have the same members.
func (m *Set[K]) Equal(o *Set[K]) bool {
	for i := range m.From(0) {
		if !o.Has(i) {
			return false
		}
	}
	return m.count == o.count
}

// Full reports whether all from one number up to another are members. Both are multiples of 64.
func (m *Set[K]) Full(from, to K) bool {
	if uint64(to)/64 > uint64(len(m.words)) {
		return false
	}
	for _, w := range m.words[from/64 : to/64] {
		if w != math.MaxUint64 {
			return false
		}
	}
	return true
}

// From returns the members not below a number, in order. The caller may remove members meanwhile.
func (m *Set[K]) From(first K) iter.Seq[K] {
	return func(yield func(K) bool) {
		for i, ok := m.Next(first); ok && yield(i); {
			i, ok = m.Next(i + 1)
		}
	}
}

// Next is the smallest member not below from.
func (m *Set[K]) Next(from K) (i K, ok bool) {
	w := uint64(from) / 64
	if w >= uint64(len(m.words)) {
		return 0, false
	}
	if rest := m.words[w] >> (from % 64) << (from % 64); rest != 0 {
		return K(w*64 + uint64(bits.TrailingZeros64(rest))), true
	}
	w++
	for s := w / 64; s < uint64(len(m.summary)); s++ {
		rest := m.summary[s]
		if s == w/64 {
			rest = rest >> (w % 64) << (w % 64)
		}
		if rest != 0 {
			w := s*64 + uint64(bits.TrailingZeros64(rest))
			return K(w*64 + uint64(bits.TrailingZeros64(m.words[w]))), true
		}
	}
	return 0, false
}
