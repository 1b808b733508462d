// Package wire turns Go structs into bytes and back: for the log, snapshots, the network and journals. The bytes are
// msgpack, a struct being a map of its fields' names; any msgpack library reads them.
//
// The codec is our own, and small, since what goes through here is: integers, booleans, strings, byte slices, arrays
// that marshal themselves to binary, structs, and slices of these. No maps and no floats: neither has one encoding.
// Slices carry omitempty, so that nil and empty are the same bytes. General libraries trust what they decode (five
// bytes can make them allocate gigabytes, nesting overflows the stack, -1 becomes 2⁶⁴-1 in an unsigned field, bytes
// behind the value are ignored), so that everything had to be walked twice, once by a validator and once by them, and
// their reflection was a quarter of what a coordinator does. Here one walk beside the type does both: lengths are held
// against what is there, numbers against the range of their field, depth against the type, and nothing may stand behind
// the end. Tests hold it against such a library, value by value.
//
// It starts no goroutine and keeps no state.
package wire

import (
	"encoding"
	"encoding/binary"
	"fmt"
	"math/bits"
	"reflect"
	"slices"
	"strings"
	"sync"
	"unsafe"
)

// class is what kind of value begins at a byte.
type class uint8

const (
	classNil class = iota
	classBool
	classInt
	classText
	classBytes
	classArray
	classMap
	classOther // floats and extensions: nothing here is made of them
)

// head is the beginning of one value. n is the number itself (two's complement when negative), or the length in bytes,
// elements or pairs. Bytes of text, byte strings and others are known to be there.
type head struct {
	start    int
	class    class
	n        uint64
	negative bool
}

func (d *decoder) head() (head, *fault) {
	h := head{start: d.pos}
	if d.pos >= len(d.b) {
		return h, d.fail("unexpected end of data")
	}
	code := d.b[d.pos]
	d.pos++
	switch {
	case code <= 0x7f:
		h.class, h.n = classInt, uint64(code)
	case code >= 0xe0:
		h.class, h.n, h.negative = classInt, uint64(int64(int8(code))), true
	case code <= 0x8f:
		h.class, h.n = classMap, uint64(code&0x0f)
	case code <= 0x9f:
		h.class, h.n = classArray, uint64(code&0x0f)
	case code <= 0xbf:
		h.class, h.n = classText, uint64(code&0x1f)
	default:
		f := forms[code-firstForm]
		if f == (form{}) {
			return h, d.fail("invalid type code %#x", code)
		}
		if len(d.b)-d.pos < f.width {
			return h, d.fail("unexpected end of data")
		}
		h.class, h.n = f.class, f.fixed
		if f.width > 0 {
			h.n += d.wide(f.width)
		}
		if f.signed {
			shift := 64 - 8*f.width
			v := int64(h.n<<shift) >> shift
			h.n, h.negative = uint64(v), v < 0
		}
	}
	if (h.class == classText || h.class == classBytes || h.class == classOther) && h.n > uint64(len(d.b)-d.pos) {
		return h, d.fail("a value claims %d bytes, but only %d remain", h.n, len(d.b)-d.pos)
	}
	return h, nil
}

func (d *decoder) wide(width int) uint64 {
	b := d.b[d.pos : d.pos+width]
	d.pos += width
	switch width {
	case 1:
		return uint64(b[0])
	case 2:
		return uint64(binary.BigEndian.Uint16(b))
	case 4:
		return uint64(binary.BigEndian.Uint32(b))
	}
	return binary.BigEndian.Uint64(b)
}

// maxSkipDepth bounds what an unknown field may contain.
const maxSkipDepth = 16

// skipAny passes over one whole value of unknown type.
func (d *decoder) skipAny() *fault {
	var left [maxSkipDepth + 1]uint64
	left[0] = 1
	for depth := 0; depth >= 0; {
		if left[depth] == 0 {
			depth--
			continue
		}
		left[depth]--
		h, f := d.head()
		if f != nil {
			return f
		}
		n := h.n
		switch h.class {
		case classMap:
			n *= 2
		case classArray:
		case classText, classBytes, classOther:
			d.pos += int(n)
			continue
		default:
			continue
		}
		if depth == maxSkipDepth || n > uint64(len(d.b)-d.pos) {
			return d.fail("an unknown field is too deep or too long")
		}
		depth++
		left[depth] = n
	}
	return nil
}

// form is how a value with a code of 0xc0 to 0xdf goes on: a number or length of width bytes, plus fixed.
type form struct {
	class  class
	width  int
	fixed  uint64
	signed bool
}

// firstForm is the first code that forms describes.
const firstForm = 0xc0

var forms = [32]form{
	0xc0 - firstForm: {class: classNil, fixed: 1}, // fixed only tells it from an unused code
	0xc2 - firstForm: {class: classBool}, 0xc3 - firstForm: {class: classBool, fixed: 1},
	0xc4 - firstForm: {class: classBytes, width: 1}, 0xc5 - firstForm: {class: classBytes, width: 2}, 0xc6 - firstForm: {class: classBytes, width: 4},
	0xc7 - firstForm: {class: classOther, width: 1, fixed: 1}, 0xc8 - firstForm: {class: classOther, width: 2, fixed: 1}, 0xc9 - firstForm: {class: classOther, width: 4, fixed: 1},
	0xca - firstForm: {class: classOther, fixed: 4}, 0xcb - firstForm: {class: classOther, fixed: 8},
	0xcc - firstForm: {class: classInt, width: 1}, 0xcd - firstForm: {class: classInt, width: 2}, 0xce - firstForm: {class: classInt, width: 4}, 0xcf - firstForm: {class: classInt, width: 8},
	0xd0 - firstForm: {class: classInt, width: 1, signed: true}, 0xd1 - firstForm: {class: classInt, width: 2, signed: true},
	0xd2 - firstForm: {class: classInt, width: 4, signed: true}, 0xd3 - firstForm: {class: classInt, width: 8, signed: true},
	0xd4 - firstForm: {class: classOther, fixed: 2}, 0xd5 - firstForm: {class: classOther, fixed: 3}, 0xd6 - firstForm: {class: classOther, fixed: 5},
	0xd7 - firstForm: {class: classOther, fixed: 9}, 0xd8 - firstForm: {class: classOther, fixed: 17},
	0xd9 - firstForm: {class: classText, width: 1}, 0xda - firstForm: {class: classText, width: 2}, 0xdb - firstForm: {class: classText, width: 4},
	0xdc - firstForm: {class: classArray, width: 2}, 0xdd - firstForm: {class: classArray, width: 4},
	0xde - firstForm: {class: classMap, width: 2}, 0xdf - firstForm: {class: classMap, width: 4},
}

// shape is what the codec knows of a type.
type shape struct {
	typ    reflect.Type
	kind   reflect.Kind
	length uint64 // of an array, in elements
	elem   *shape // of a pointer, a slice or an array; nil for bytes
	size   uint64 // of an element, in memory
	most   uint64 // of an unsigned number; else 0
	fields []field
}

// field is one that goes onto the wire.
type field struct {
	name   string // on the wire
	label  string // in the program
	key    []byte // the name as it stands in front of the value
	short  uint16 // its first two bytes, which are all of a name of one letter
	offset uintptr
	omit   func(p unsafe.Pointer) bool // says that the value is left out; nil: never
	shape  *shape
}

// shapes keeps what was found out about each type. It never changes.
var shapes sync.Map // of reflect.Type to *shape

var binaryUnmarshaler = reflect.TypeFor[encoding.BinaryUnmarshaler]()

func shapeOf(t reflect.Type) *shape {
	if s, ok := shapes.Load(t); ok {
		return s.(*shape)
	}
	s, _ := shapes.LoadOrStore(t, newShape(t))
	return s.(*shape)
}

// newShape panics on a type that has no place on the wire: the first test that touches it shows the mistake.
func newShape(t reflect.Type) *shape {
	s := &shape{typ: t, kind: t.Kind()}
	switch s.kind {
	case reflect.Uint8, reflect.Uint16, reflect.Uint32, reflect.Uint64, reflect.Uint:
		s.most = 1<<t.Bits() - 1
		return s
	case reflect.Bool, reflect.String,
		reflect.Int8, reflect.Int16, reflect.Int32, reflect.Int64, reflect.Int:
		return s
	case reflect.Array:
		if t.Elem().Kind() == reflect.Uint8 && reflect.PointerTo(t).Implements(binaryUnmarshaler) {
			s.length = uint64(t.Len())
			return s
		}
		if t.Elem().Kind() != reflect.Uint8 || t.Name() == "" {
			s.length, s.elem, s.size = uint64(t.Len()), shapeOf(t.Elem()), uint64(t.Elem().Size())
			return s
		}
	case reflect.Slice:
		if t.Elem().Kind() != reflect.Uint8 {
			s.elem, s.size = shapeOf(t.Elem()), uint64(t.Elem().Size())
		}
		return s
	case reflect.Pointer:
		s.elem = shapeOf(t.Elem())
		return s
	case reflect.Struct:
		s.fields = fieldsOf(t)
		return s
	}
	panic(fmt.Sprintf("wire: type %s cannot be encoded", t))
}

func fieldsOf(t reflect.Type) []field {
	var fields []field
	for f := range t.Fields() {
		name, options, _ := strings.Cut(f.Tag.Get("msgpack"), ",")
		if name == "-" || !f.IsExported() {
			continue
		}
		if name == "" { // it would be lost without a word
			panic(fmt.Sprintf("wire: %s.%s has no msgpack name; tag it \"-\" to omit it", t, f.Name))
		}
		if slices.ContainsFunc(fields, func(x field) bool { return x.name == name }) {
			panic(fmt.Sprintf("wire: %s has two fields named %q", t, name))
		}
		if len(name) > maxName {
			panic(fmt.Sprintf("wire: %s.%s: the name %q is too long", t, f.Name, name))
		}
		x := field{name: name, label: f.Name, key: appendText(nil, name), offset: f.Offset, shape: shapeOf(f.Type)}
		x.short = binary.BigEndian.Uint16(x.key)
		if options == "omitempty" {
			x.omit = x.shape.empty()
		}
		fields = append(fields, x)
	}
	if len(fields) > 64 {
		panic(fmt.Sprintf("wire: %s has more than 64 fields", t))
	}
	return fields
}

// empty tells the values that omitempty leaves out, or is nil where none is.
func (s *shape) empty() func(unsafe.Pointer) bool {
	switch s.kind {
	case reflect.String:
		return func(p unsafe.Pointer) bool { return len(*(*string)(p)) == 0 }
	case reflect.Slice:
		return func(p unsafe.Pointer) bool { return (*list)(p).length == 0 }
	case reflect.Pointer:
		return func(p unsafe.Pointer) bool { return *(*unsafe.Pointer)(p) == nil }
	case reflect.Struct:
		for _, f := range s.fields {
			if f.omit == nil {
				return nil
			}
		}
		return func(p unsafe.Pointer) bool { return bits.OnesCount64(s.omitted(p)) == len(s.fields) }
	case reflect.Array:
		if _, ok := s.typ.MethodByName("IsZero"); !ok {
			return nil
		}
	}
	switch s.typ.Size() {
	case 1:
		return func(p unsafe.Pointer) bool { return *(*byte)(p) == 0 }
	case 32: // a digest or a key
		return func(p unsafe.Pointer) bool { return *(*[32]byte)(p) == [32]byte{} }
	}
	size := s.typ.Size()
	return func(p unsafe.Pointer) bool {
		for _, b := range unsafe.Slice((*byte)(p), size) {
			if b != 0 {
				return false
			}
		}
		return true
	}
}

// omitted has a bit for each field of a struct that does not go onto the wire.
func (s *shape) omitted(p unsafe.Pointer) (fields uint64) {
	for i := range s.fields {
		if f := &s.fields[i]; f.omit != nil && f.omit(unsafe.Add(p, f.offset)) {
			fields |= 1 << i
		}
	}
	return fields
}

// list is how a slice lies in memory.
type list struct {
	data     unsafe.Pointer
	length   int
	capacity int
}

// named is the place of the field of a name, or -1. after is where to look first: fields mostly come in order.
func (s *shape) named(name []byte, after int) int {
	for k := range s.fields {
		i := after + k
		if i >= len(s.fields) {
			i -= len(s.fields)
		}
		if s.fields[i].name == string(name) {
			return i
		}
	}
	return -1
}

// Nearly all that is decoded are numbers, digests and fields in their order, in the shortest form: what this package
// writes. What follows passes over these quickly, and leaves everything else, and all that is wrong, to the code that
// says what.

// plain decodes an unsigned number, or a byte string of fixed length.
func (d *decoder) plain(s *shape, p unsafe.Pointer) bool {
	b := d.b[d.pos:]
	if s.kind == reflect.Array && s.elem == nil {
		n := int(s.length)
		if len(b) < 2+n || n > 0xff || b[0] != 0xc4 || int(b[1]) != n {
			return false
		}
		copy(unsafe.Slice((*byte)(p), n), b[2:2+n])
		d.pos += 2 + n
		return true
	}
	if s.most == 0 || len(b) == 0 {
		return false
	}
	n, width := uint64(b[0]), 0
	switch {
	case n <= 0x7f:
	case n >= 0xcc && n <= 0xcf:
		if width = 1 << (n - 0xcc); len(b) < 1+width {
			return false
		}
		switch width {
		case 1:
			n = uint64(b[1])
		case 2:
			n = uint64(binary.BigEndian.Uint16(b[1:]))
		case 4:
			n = uint64(binary.BigEndian.Uint32(b[1:]))
		default:
			n = binary.BigEndian.Uint64(b[1:])
		}
	default:
		return false
	}
	if n > s.most {
		return false
	}
	switch s.kind {
	case reflect.Uint8:
		*(*uint8)(p) = uint8(n)
	case reflect.Uint16:
		*(*uint16)(p) = uint16(n)
	case reflect.Uint32:
		*(*uint32)(p) = uint32(n)
	default:
		*(*uint64)(p) = n
	}
	d.pos += 1 + width
	return true
}

// key passes over the name of the field next, or of one behind it, since those between may have been left out. It
// returns the field's place, or -1 and has passed over nothing.
func (d *decoder) key(s *shape, next int) int {
	b := d.b[d.pos:]
	if len(b) < 2 {
		return -1
	}
	short := binary.BigEndian.Uint16(b)
	for i := next; i < len(s.fields); i++ {
		f := &s.fields[i]
		if f.short != short {
			continue
		}
		if n := len(f.key); n == 2 || len(b) >= n && string(b[:n]) == string(f.key) {
			d.pos += n
			return i
		}
	}
	return -1
}

// Short lists, such as the outputs of each report of an exchange, are parts of longer ones, so that not each takes
// memory of its own: at most maxShort elements of at most maxSpare.
const (
	maxShort = 4
	maxSpare = 32
)

// spares is room for further short lists, of the two types that came last: the elements of a longer list seldom have
// more, and who sends them must not choose that each list makes new room.
type spares [2]spare

type spare struct {
	of   *shape
	data unsafe.Pointer // the first element that is free
	left int
}

// cut returns n zero elements of a type of list, which nothing else refers to. Where it makes room it does so for as
// many such lists as are to come, likely those of a longer list's elements.
func (all *spares) cut(s *shape, n, lists int) unsafe.Pointer {
	if all[0].of != s {
		all[0], all[1] = all[1], all[0]
	}
	r := &all[0]
	if r.of != s || r.left < n {
		made := max(n, min(n*lists, maxSpare))
		*r = spare{of: s, data: reflect.MakeSlice(s.typ, made, made).UnsafePointer(), left: made}
	}
	at := r.data
	if r.left -= n; r.left > 0 {
		r.data = unsafe.Add(at, uintptr(n)*uintptr(s.size))
	}
	return at
}
