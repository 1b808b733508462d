package sandbox

import (
	"io"

	"github.com/sheafgrid/sheaf/task"
)

// Most programs read a large input once, often into their own memory. So the child keeps only the latest few pieces. If a
// program returns to one that was dropped, it is fetched again, and then stays, unless its input is streamed.
const recentPieces = 32

// piecedInput reads an input from its pieces. Only the program's goroutine uses it.
type piecedInput struct {
	supply  *supply
	index   int
	file    *InputFile
	pieces  [][]byte // nil where the child does not have one
	fetched []bool
}

func (s *supply) reader(index int, f *InputFile) *io.SectionReader {
	n := task.Pieces(f.Size)
	return io.NewSectionReader(&piecedInput{s, index, f, make([][]byte, n), make([]bool, n)}, 0, f.Size)
}

// ReadAt fills b, which must end within the input.
func (p *piecedInput) ReadAt(b []byte, offset int64) (done int, _ error) {
	for done < len(b) {
		at := offset + int64(done)
		done += copy(b[done:], p.piece(at / task.PieceSize)[at%task.PieceSize:])
	}
	return done, nil
}

func (p *piecedInput) piece(n int64) []byte {
	if p.pieces[n] != nil {
		return p.pieces[n]
	}
	s := p.supply
	var buffer []byte
	if !p.fetched[n] || p.file.streamed {
		if len(s.recent) == recentPieces {
			buffer, *s.recent[0], s.recent = *s.recent[0], nil, s.recent[1:]
		}
		p.fetched[n], s.recent = true, append(s.recent, &p.pieces[n])
	}
	_, size := p.file.piece(n)
	if int64(cap(buffer)) < size {
		buffer = make([]byte, size)
	}
	p.pieces[n] = buffer[:size]
	s.get(need{p.index, n}, p.pieces[n])
	return p.pieces[n]
}
