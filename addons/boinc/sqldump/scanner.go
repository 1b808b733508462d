package sqldump

import (
	"bufio"
	"bytes"
	"errors"
	"io"
	"strings"
)

// maxToken is how many bytes of a token are kept. The rest is skipped, so that a large blob takes little memory, and Row
// refuses such a value. BOINC's scheduler reads at most 256 KiB of a column, which may be dumped in hexadecimal.
const maxToken = 1 << 20

// kind says what a token is. A punctuation mark stands for itself.
type kind byte

const (
	endOfFile kind = iota
	word           // a keyword, a number or NULL
	name           // a quoted identifier
	text           // a quoted string
)

const punctuation = "(),;="

// scanner splits a dump into tokens. After an error it returns only endOfFile.
type scanner struct {
	in   *bufio.Reader
	err  error
	line int

	kind  kind
	token []byte // valid until the next token is read

	latin1    bool // the dump says that it is in Latin-1
	completed bool // the last thing read was the comment with which mysqldump ends
}

func (s *scanner) readByte() (b byte, ok bool) {
	if s.err != nil {
		return 0, false
	}
	b, s.err = s.in.ReadByte()
	if b == '\n' {
		s.line++
	}
	return b, s.err == nil
}

// failure returns the error that ended the input, unless that is just the end of the file.
func (s *scanner) failure() error {
	if errors.Is(s.err, io.EOF) || errors.Is(s.err, io.ErrUnexpectedEOF) {
		return nil
	}
	return s.err
}

func (s *scanner) keep(b byte) {
	if len(s.token) < maxToken {
		s.token = append(s.token, b)
	}
}

// skip consumes the next byte if it is b.
func (s *scanner) skip(b byte) bool {
	next, _ := s.in.Peek(1) // readByte reports any error
	if len(next) == 0 || next[0] != b {
		return false
	}
	_, ok := s.readByte()
	return ok
}

// is reports whether the token is a keyword.
func (s *scanner) is(keyword string) bool {
	return s.kind == word && bytes.EqualFold(s.token, []byte(keyword))
}

// next reads a token, and returns its kind.
func (s *scanner) next() kind {
	s.kind = s.scan()
	if s.kind != endOfFile {
		s.completed = false
	}
	return s.kind
}

func (s *scanner) scan() kind {
	for {
		s.token = s.token[:0]
		switch b, ok := s.readByte(); {
		case !ok:
			return endOfFile
		case b <= ' ':
		case b == '-' && s.skip('-'):
			s.comment("\n")
			s.completed = s.completed || bytes.HasPrefix(s.token, []byte(" Dump completed"))
		case b == '/' && s.skip('*'):
			s.comment("*/")
			s.latin1 = s.latin1 || bytes.Contains(s.token, []byte(" SET NAMES latin1 "))
		case b == '\'':
			return s.quoted(b, text)
		case b == '`' || b == '"':
			return s.quoted(b, name)
		case strings.IndexByte(punctuation, b) >= 0:
			return kind(b)
		default:
			return s.word(b)
		}
	}
}

// comment reads up to and including end, which has one or two bytes.
func (s *scanner) comment(end string) {
	for b, ok := s.readByte(); ok; b, ok = s.readByte() {
		if b == end[0] && (len(end) == 1 || s.skip(end[1])) {
			return
		}
		s.keep(b)
	}
}

func (s *scanner) word(first byte) kind {
	for b := first; ; b, _ = s.readByte() {
		s.keep(b)
		next, _ := s.in.Peek(1)
		if len(next) == 0 || s.err != nil || next[0] <= ' ' || strings.IndexByte(punctuation+"'`\"", next[0]) >= 0 {
			return word
		}
	}
}

// escapes are the letters after a backslash that stand for another byte.
var escapes = map[byte]byte{'0': 0, 'b': '\b', 'n': '\n', 'r': '\r', 't': '\t', 'Z': 0x1a}

func (s *scanner) quoted(quote byte, k kind) kind {
	for b, ok := s.readByte(); ok; b, ok = s.readByte() {
		switch {
		case b == quote && !s.skip(quote):
			return k
		case b == '\\' && k == text:
			b, _ = s.readByte()
			if escaped, special := escapes[b]; special {
				b = escaped
			}
		}
		s.keep(b)
	}
	return endOfFile
}
