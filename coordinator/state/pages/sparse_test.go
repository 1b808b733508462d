package pages

import (
	"math/rand/v2"
	"testing"
)

// Only pages with something take memory, wherever they lie, and a frozen copy keeps
// what it had.
func TestSparseTakesPagesWhereTheyAre(t *testing.T) {
	rnd := rand.New(rand.NewPCG(3, 4))
	var copies Copies
	var x Sparse[uint64, byte]
	x.Follow(&copies)
	there := map[uint64]byte{}
	check := func(x *Sparse[uint64, byte]) {
		t.Helper()
		pages := map[uint64]bool{}
		for i := range uint64(20 * Size) {
			if got := x.Of(i); got != there[i] {
				t.Fatalf("place %d has %d, want %d", i, got, there[i])
			}
			if there[i] != 0 {
				pages[i/Size] = true
			}
		}
		for p := range uint64(20) {
			if x.Has(p*Size) != pages[p] {
				t.Fatalf("page %d is there, or is not, and there is something on %v", p, pages)
			}
		}
	}
	for range 60 {
		for range rnd.IntN(8) {
			i := rnd.Uint64N(20 * Size)
			if there[i] == 0 {
				there[i] = byte(rnd.IntN(255)) + 1
				x.Set(i, there[i])
			}
		}
		copies.Begin()
		frozen := Sparse[uint64, byte]{Freeze(&x.Table)}
		check(&frozen)
		for i := range uint64(20 * Size) {
			if there[i] != 0 && rnd.IntN(4) == 0 {
				delete(there, i)
				x.Forget(i)
			}
		}
		copies.Release()
		check(&x)
	}
	for i := range there {
		x.Forget(i)
	}
	if clear(there); x.Len() != 0 {
		t.Errorf("%d places are left of nothing", x.Len())
	}
	check(&x)
	x.Set(300, 0)
	if x.Len() != 0 {
		t.Error("nothing takes a place")
	}
}
