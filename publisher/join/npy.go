package join

import (
	"bufio"
	"bytes"
	"encoding/binary"
	"fmt"
	"io"
	"slices"
	"strconv"
	"strings"

	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
)

// array is a file in numpy's format.
type array struct {
	kind  string // the Python expression for the type of its elements, with * for the length of a string
	width int    // of a string, in characters
	rows  uint64
	rest  string // the other dimensions, as in ", 384)"
	data  []byte
}

const npyMagic = "\x93NUMPY"

var npyHeader = lazyregexp.New(`^\{'descr': (.+), 'fortran_order': (False|True), 'shape': \((\d{1,12})(,[\d, ]*\)), \} *\n$`)

var npyType = lazyregexp.New(`^'([<>|][A-Za-z])(\d{1,6})(\[\w+\])?'$`)

func decodeArray(b []byte) (array, error) {
	var header []byte
	if bytes.HasPrefix(b, []byte(npyMagic)) && len(b) >= 12 {
		start, size := 12, binary.LittleEndian.Uint32(b[8:])
		if b[6] == 1 { // the version
			start, size = 10, size&0xffff
		}
		header = b[start:][:min(int64(size), int64(len(b)-start))]
		b = b[start+len(header):]
	}
	m := npyHeader.FindStringSubmatch(string(header))
	switch {
	case m == nil:
		return array{}, Misfit("a task wrote something other than an array with at least one dimension")
	case m[2] == "True":
		return array{}, Misfit("a task saved an array column by column; save numpy.ascontiguousarray(a) instead")
	case strings.Contains(m[1], "'|O'"):
		return array{}, Misfit("a task saved Python objects, which cannot be joined; save numbers, or write JSON lines")
	}
	rows, _ := strconv.ParseUint(m[3], 10, 64) // it has at most 12 digits
	a := array{kind: m[1], rows: rows, rest: m[4], data: b}
	simple := npyType.FindStringSubmatch(a.kind)
	if simple == nil {
		return a, nil
	}
	size, _ := strconv.Atoi(simple[2])
	if strings.ContainsAny(simple[1], "US") {
		a.kind, a.width = "'"+simple[1]+"*'", size
	}
	want := float64(rows) * float64(size*a.unit())
	for dimension := range strings.FieldsFuncSeq(a.rest, func(c rune) bool { return c < '0' }) {
		n, _ := strconv.ParseFloat(dimension, 64)
		want *= n
	}
	if want != float64(len(b)) {
		return a, Misfit("a task's file is cut short, or has more than one array")
	}
	return a, nil
}

// unit returns the bytes that each unit of the type's size takes.
func (a array) unit() int {
	if strings.HasSuffix(a.kind, "U*'") {
		return 4
	}
	return 1
}

// arrays joins arrays along their first dimension. It ignores empty ones, since numpy.array([]) has no useful shape.
func arrays(w io.Writer, parts Parts) error {
	var whole array
	for part := range parts {
		a, err := decodeArray(part)
		switch {
		case err != nil:
			return err
		case whole.rows == 0:
			whole = array{kind: a.kind, rest: a.rest}
		case a.rows > 0 && (a.kind != whole.kind || a.rest != whole.rest):
			return Misfit(fmt.Sprintf("one task saved %s in the shape (n%s, and another %s in the shape (n%s; give all parts the same type and width", whole.kind, whole.rest, a.kind, a.rest))
		}
		whole.rows, whole.width = whole.rows+a.rows, max(whole.width, a.width)
	}
	out := bufio.NewWriter(w)
	_, _ = out.Write(whole.header())
	for part := range parts {
		a, _ := decodeArray(part)
		if a.width == 0 || a.width == whole.width {
			_, _ = out.Write(a.data) // Flush reports the error
			continue
		}
		padding := make([]byte, (whole.width-a.width)*a.unit())
		for text := range slices.Chunk(a.data, a.width*a.unit()) {
			_, _ = out.Write(slices.Concat(text, padding))
		}
	}
	return out.Flush()
}

// header returns what numpy writes before the data, including the room that it leaves for the first dimension to grow.
func (a array) header() []byte {
	kind, rows := a.kind, strconv.FormatUint(a.rows, 10)
	if a.width > 0 {
		kind = strings.Replace(kind, "*", strconv.Itoa(a.width), 1)
	}
	text := fmt.Sprintf("{'descr': %s, 'fortran_order': False, 'shape': (%s%s, }%*s", kind, rows, a.rest, 21-len(rows), "")
	pad := func(start int) string { return text + strings.Repeat(" ", 64-(start+len(text)+1)%64) + "\n" }
	if padded := pad(10); len(padded) < 1<<16 && !strings.ContainsFunc(text, func(c rune) bool { return c > 127 }) {
		return append(binary.LittleEndian.AppendUint16([]byte(npyMagic+"\x01\x00"), uint16(len(padded))), padded...)
	}
	return append(binary.LittleEndian.AppendUint32([]byte(npyMagic+"\x03\x00"), uint32(len(pad(12)))), pad(12)...)
}
