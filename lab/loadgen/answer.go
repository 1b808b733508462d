package loadgen

import (
	"crypto/aes"
	"crypto/cipher"
	"encoding/hex"
	"slices"

	"github.com/sheafgrid/sheaf/task"
)

// DefaultOutputSize is the size of an output, in bytes, unless Config.OutputSize says otherwise.
const DefaultOutputSize = 2 * len(task.Digest{})

// MaxOutputSize bounds an output, in bytes. Each host holds its output in memory while it uploads.
const MaxOutputSize = 128 << 20

// answerWork is the counted work that every report claims, in instructions.
const answerWork = 5_000_000

// AppendAnswer appends the size bytes that a simulated host writes to standard output for the task with a checksum: the
// checksum in hexadecimal, then an incompressible stream derived from it. Hosts agree on the answer, and every task has
// its own.
func AppendAnswer(b []byte, sum task.Digest, size int) []byte {
	start := len(b)
	b = hex.AppendEncode(b, sum[:])
	if size <= DefaultOutputSize {
		return b[:start+size]
	}
	b = slices.Grow(b, size-DefaultOutputSize)[:start+size]
	rest := b[start+DefaultOutputSize:]
	clear(rest)
	block, _ := aes.NewCipher(sum[:16]) // the key has a valid length
	cipher.NewCTR(block, sum[16:]).XORKeyStream(rest, rest)
	return b
}

// listOf returns the list of outputs of a task that wrote nothing but standard output.
func listOf(size int, digest task.Digest) task.OutputList {
	return task.OutputList{{Name: task.OutputStdout, Size: int64(size), Digest: digest}}
}

// sizes says how many bytes the task with a checksum writes.
type sizes func(sum task.Digest) int

func (s sizes) of(sum task.Digest) int {
	if s == nil {
		return DefaultOutputSize
	}
	return s(sum)
}

// list returns the list of outputs of the task with a checksum.
func (s sizes) list(sum task.Digest) task.OutputList {
	size := s.of(sum)
	return listOf(size, task.Sum(AppendAnswer(nil, sum, size)))
}
