package publisher

import (
	"bytes"
	"fmt"
	"io"
	"unicode/utf8"
)

// listNotes look at the text of a list as it passes, without the headers of tasks but the first, for what a program may
// not expect. Lines count from 1, as in the file.
type listNotes struct {
	lines uint64 // that are complete

	notText uint64 // the first line that is not UTF-8
	begun   []byte // a character that the last piece ended in
	returns uint64 // the first line with a carriage return in its middle
}

func (n *listNotes) add(b []byte) {
	if n.returns == 0 && b[0] == '\r' { // they come alone
		n.returns = n.lines + 1
	}
	if n.notText == 0 {
		n.checkText(b)
	}
	n.lines += uint64(bytes.Count(b, []byte{'\n'}))
}

// checkText looks for bytes that are not UTF-8. A piece may end within a character.
func (n *listNotes) checkText(b []byte) {
	if k := len(n.begun); k > 0 {
		n.begun = append(n.begun, b[:min(len(b), utf8.UTFMax-k)]...)
		if !utf8.FullRune(n.begun) {
			return
		}
		r, size := utf8.DecodeRune(n.begun)
		if r == utf8.RuneError && size == 1 {
			n.notText = n.lines + 1
			return
		}
		n.begun, b = n.begun[:0], b[size-k:]
	}
	for i := len(b) - 1; i >= max(0, len(b)-utf8.UTFMax+1); i-- {
		if utf8.RuneStart(b[i]) {
			if !utf8.FullRune(b[i:]) {
				n.begun, b = append(n.begun, b[i:]...), b[:i]
			}
			break
		}
	}
	if utf8.Valid(b) {
		return
	}
	n.notText = n.lines + 1
	for i := 0; ; {
		r, size := utf8.DecodeRune(b[i:])
		if r == utf8.RuneError && size == 1 {
			return
		}
		if r == '\n' {
			n.notText++
		}
		i += size
	}
}

// texts are the notes, for people, once all was read; name is the file's.
func (n *listNotes) texts(name string) (list []string) {
	add := func(format string, args ...any) { list = append(list, name+": "+fmt.Sprintf(format, args...)) }
	if len(n.begun) > 0 && n.notText == 0 {
		n.notText = n.lines + 1
	}
	if n.notText > 0 {
		add("line %d is not valid UTF-8 and is passed to the program unchanged; if your program expects UTF-8, save the file in that encoding", n.notText)
	}
	if n.returns > 0 {
		add("line %d contains a carriage return, which is passed to the program; if it is meant as a line break, save the file with consistent line endings", n.returns)
	}
	return list
}

// listReader makes the text of a list of its file.
type listReader struct {
	list *list
	file io.Reader // from the mark on, up to the end of the last line
	buf  []byte
	have []byte // of buf: what was not given yet

	header  []byte   // what is still to be given of it
	returns int      // carriage returns that were read and not given: they go where a line ends behind them
	at      listMark // of the next byte in have

	notes *listNotes // look at the text; nil where that was done
}

// listStep is how far the marks of a text are apart, in bytes.
const listStep = 1 << 20

func (l *list) reader(file io.Reader, from listMark) *listReader {
	return &listReader{list: l, file: file, buf: make([]byte, copyBuffer), at: from}
}

func (r *listReader) Read(b []byte) (n int, err error) {
	for n < len(b) && err == nil {
		more := 0
		more, err = r.piece(b[n:])
		n += more
	}
	return n, err
}

// piece gives what comes next, as far as it stands together in the file.
func (r *listReader) piece(b []byte) (int, error) {
	for {
		if len(r.header) > 0 {
			n := copy(b, r.header)
			r.header, r.at.text = r.header[n:], r.at.text+int64(n)
			return n, nil
		}
		if len(r.have) == 0 {
			if err := r.fill(); err != nil {
				return 0, err
			}
			continue
		}
		if len(r.list.header) > 0 && r.at.left == 0 {
			r.header, r.at.left = r.list.header, r.list.perTask
			continue
		}
		switch first := r.have[0]; {
		case first == '\r' && !r.list.exact:
			r.returns++
			r.have, r.at.file = r.have[1:], r.at.file+1
		case first != '\n' && r.returns > 0:
			n := min(len(b), r.returns)
			copy(b, bytes.Repeat([]byte{'\r'}, n))
			r.returns -= n
			return r.gave(b[:n]), nil
		default:
			r.returns = 0
			return r.gave(b[:r.take(b)]), nil
		}
	}
}

func (r *listReader) fill() error {
	n, err := r.file.Read(r.buf)
	if n == 0 {
		return err
	}
	r.have = r.buf[:n]
	if r.list.returns {
		for i, c := range r.have {
			if c == '\r' {
				r.have[i] = '\n'
			}
		}
	}
	return nil
}

// take copies text up to a carriage return, or to the end of a line that may be a task's last one.
func (r *listReader) take(b []byte) int {
	if r.notes != nil && r.at.text-r.list.marks[len(r.list.marks)-1].text >= listStep {
		r.list.marks = append(r.list.marks, r.at)
	}
	part := r.have[:min(len(b), len(r.have))]
	line := 0 // bytes up to the end of the line, if a header may follow
	if len(r.list.header) > 0 {
		if line = bytes.IndexByte(part, '\n') + 1; line > 0 {
			part = part[:line]
		}
	}
	if i := bytes.IndexByte(part, '\r'); i >= 0 && !r.list.exact {
		part = part[:i]
	}
	if line > 0 && len(part) == line {
		r.at.left--
	}
	n := copy(b, part)
	r.have, r.at.file = r.have[n:], r.at.file+int64(n)
	return n
}

func (r *listReader) gave(b []byte) int {
	if r.notes != nil {
		r.notes.add(b)
	}
	r.at.text += int64(len(b))
	return len(b)
}
