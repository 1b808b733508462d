package wasmtest

import (
	"bytes"
	"encoding/binary"
	"math/rand/v2"
)

// Mutate changes up to 16 places of a module, most of them in its code, each so
// that valid still takes it. A module that does not begin with sections as they
// should be is the caller's mistake.
func Mutate(module []byte, rnd *rand.Rand, valid func(module []byte) bool) []byte {
	for changes := 1 + rnd.IntN(16); changes > 0; {
		from, to := codeOf(module)
		if rnd.IntN(8) == 0 {
			from, to = 8, len(module)
		}
		next := bytes.Clone(module)
		at := from + rnd.IntN(to-from)
		switch rnd.IntN(3) {
		case 0:
			next[at] ^= 1 << rnd.IntN(8)
		case 1:
			next[at] = byte(rnd.Uint32())
		case 2: // what stands elsewhere has a meaning
			there := from + rnd.IntN(to-from)
			copy(next[at:to], module[there:min(there+1+rnd.IntN(4), to)])
		}
		if !bytes.Equal(next, module) && valid(next) {
			module = next
			changes--
		}
	}
	return module
}

// codeOf is where a module's code section begins and ends.
func codeOf(module []byte) (from, to int) {
	for at := 8; at < len(module); at = to {
		size, n := binary.Uvarint(module[at+1:])
		from, to = at+1+n, at+1+n+int(size)
		if module[at] == 10 {
			return from, to
		}
	}
	panic("a module without code")
}
