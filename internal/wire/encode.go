package wire

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"math/bits"
	"reflect"
	"slices"
	"sync"
	"unsafe"
)

// Marshal encodes a struct, or a pointer to one: always the same bytes. It panics on types not allowed here.
func Marshal(v any) []byte {
	return exact(func(b []byte) []byte { return appendValue(b, v) })
}

// SealValue is Seal(kind, Marshal(v)) with one copy less.
func SealValue(kind uint16, v any) []byte {
	return exact(func(b []byte) []byte { return AppendSealed(b, kind, v) })
}

// AppendSealed appends what SealValue returns.
func AppendSealed(b []byte, kind uint16, v any) []byte {
	start := len(b)
	b = appendValue(append(b, make([]byte, headerSize)...), v)
	putHeader(b[start:], kind, b[start+headerSize:])
	return b
}

// scratch holds buffers that values are encoded into before their size is known.
var scratch = sync.Pool{New: func() any { return new([]byte) }}

// maxScratch bounds a buffer that is kept for the next value, in bytes.
const maxScratch = 1 << 20

// exact is what encode appends to nothing, in no more memory than that takes.
func exact(encode func(b []byte) []byte) []byte {
	buffer := scratch.Get().(*[]byte)
	b := encode((*buffer)[:0])
	out := slices.Clip(bytes.Clone(b)) // which does not clear the memory before
	if cap(b) <= maxScratch {
		*buffer = b
		scratch.Put(buffer)
	}
	return out
}

func appendValue(b []byte, v any) []byte {
	x := reflect.ValueOf(v)
	if x.Kind() != reflect.Pointer { // so that it has an address
		p := reflect.New(x.Type())
		p.Elem().Set(x)
		x = p
	}
	if x.Type().Elem().Kind() != reflect.Struct || x.IsNil() {
		panic(fmt.Sprintf("wire: expected a struct or a pointer to one, got %T", v))
	}
	return shapeOf(x.Type().Elem()).append(b, x.UnsafePointer())
}

func (s *shape) append(b []byte, p unsafe.Pointer) []byte {
	switch s.kind {
	case reflect.Bool:
		if *(*bool)(p) {
			return append(b, 0xc3)
		}
		return append(b, 0xc2)
	case reflect.Uint8:
		return appendUint(b, uint64(*(*uint8)(p)))
	case reflect.Uint16:
		return appendUint(b, uint64(*(*uint16)(p)))
	case reflect.Uint32:
		return appendUint(b, uint64(*(*uint32)(p)))
	case reflect.Uint64:
		return appendUint(b, *(*uint64)(p))
	case reflect.Uint:
		return appendUint(b, uint64(*(*uint)(p)))
	case reflect.Int8:
		return appendInt(b, int64(*(*int8)(p)))
	case reflect.Int16:
		return appendInt(b, int64(*(*int16)(p)))
	case reflect.Int32:
		return appendInt(b, int64(*(*int32)(p)))
	case reflect.Int64:
		return appendInt(b, *(*int64)(p))
	case reflect.Int:
		return appendInt(b, int64(*(*int)(p)))
	case reflect.String:
		return appendText(b, *(*string)(p))
	case reflect.Array:
		if s.elem != nil {
			return s.appendElements(b, p, s.length)
		}
		return appendBytes(b, unsafe.Slice((*byte)(p), s.length))
	case reflect.Pointer:
		if p = *(*unsafe.Pointer)(p); p == nil {
			return append(b, 0xc0)
		}
		return s.elem.append(b, p)
	case reflect.Slice:
		return s.appendSlice(b, p)
	}
	return s.appendStruct(b, p)
}

func (s *shape) appendSlice(b []byte, p unsafe.Pointer) []byte {
	l := (*list)(p)
	if l.data == nil {
		return append(b, 0xc0)
	}
	if s.elem == nil {
		return appendBytes(b, unsafe.Slice((*byte)(l.data), l.length))
	}
	return s.appendElements(b, l.data, uint64(l.length))
}

func (s *shape) appendElements(b []byte, p unsafe.Pointer, n uint64) []byte {
	b = appendHead(b, n, 0x90, 16, 0, 0xdc, 0xdd)
	for i := range n {
		b = s.elem.append(b, unsafe.Add(p, uintptr(i*s.size)))
	}
	return b
}

func (s *shape) appendStruct(b []byte, p unsafe.Pointer) []byte {
	omitted := s.omitted(p)
	b = appendHead(b, uint64(len(s.fields)-bits.OnesCount64(omitted)), 0x80, 16, 0, 0xde, 0xdf)
	for i := range s.fields {
		if omitted>>i&1 == 0 {
			f := &s.fields[i]
			b = f.shape.append(append(b, f.key...), unsafe.Add(p, f.offset))
		}
	}
	return b
}

func appendUint(b []byte, n uint64) []byte { return appendHead(b, n, 0, 1<<7, 0xcc, 0xcd, 0xce) }

func appendInt(b []byte, n int64) []byte {
	switch {
	case n >= 0:
		return appendUint(b, uint64(n))
	case n >= -1<<5:
		return append(b, byte(n))
	case n >= -1<<7:
		return append(b, 0xd0, byte(n))
	case n >= -1<<15:
		return binary.BigEndian.AppendUint16(append(b, 0xd1), uint16(n))
	case n >= -1<<31:
		return binary.BigEndian.AppendUint32(append(b, 0xd2), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, 0xd3), uint64(n))
}

func appendText(b []byte, s string) []byte {
	return append(appendHead(b, uint64(len(s)), 0xa0, 32, 0xd9, 0xda, 0xdb), s...)
}

func appendBytes(b, v []byte) []byte {
	return append(appendHead(b, uint64(len(v)), 0, 0, 0xc4, 0xc5, 0xc6), v...)
}

// appendHead appends a number, or the length of what follows: in one byte with tiny where it is below that form's
// limit, else behind the code of the narrowest form that there is; 0: there is none of 8 bits.
func appendHead(b []byte, n uint64, tiny byte, limit uint64, code8, code16, code32 byte) []byte {
	switch {
	case n < limit:
		return append(b, tiny|byte(n))
	case n < 1<<8 && code8 != 0:
		return append(b, code8, byte(n))
	case n < 1<<16:
		return append(b, code16, byte(n>>8), byte(n))
	case n < 1<<32:
		return binary.BigEndian.AppendUint32(append(b, code32), uint32(n))
	}
	return binary.BigEndian.AppendUint64(append(b, 0xcf), n) // only a number can be so large
}

// ErrMalformed is wrapped by every refusal of bytes in this package.
var ErrMalformed = errors.New("malformed bytes")

// headerSize is magic (2), version (1), kind (2), length (4), and the CRC-32C of kind, length and payload (4).
const headerSize = 2 + 1 + 2 + 4 + 4

const (
	magic0, magic1 = 0x53, 0xf5 // 'S' and a byte that no UTF-8 text contains
	frameVersion   = 1
)

var castagnoli = crc32.MakeTable(crc32.Castagnoli)

// Seal puts a payload into a frame that Open and ReadFrame check. Kinds are the users' numbers, never reused.
func Seal(kind uint16, payload []byte) []byte {
	b := make([]byte, headerSize, headerSize+len(payload))
	putHeader(b, kind, payload)
	return append(b, payload...)
}

func putHeader(b []byte, kind uint16, payload []byte) {
	b[0], b[1], b[2] = magic0, magic1, frameVersion
	binary.BigEndian.PutUint16(b[3:], kind)
	binary.BigEndian.PutUint32(b[5:], uint32(len(payload)))
	crc := crc32.Update(crc32.Checksum(b[3:9], castagnoli), castagnoli, payload)
	binary.BigEndian.PutUint32(b[9:], crc)
}

// Open checks a frame that is exactly b. The payload shares b's memory, and is refused above limit bytes.
func Open(b []byte, limit int) (kind uint16, payload []byte, err error) {
	if len(b) < headerSize {
		return 0, nil, fmt.Errorf("%w: %d bytes is too short for a frame", ErrMalformed, len(b))
	}
	kind, size, err := readHeader(b, limit)
	if err != nil {
		return 0, nil, err
	}
	if size != len(b)-headerSize {
		return 0, nil, fmt.Errorf("%w: the frame's header declares %d bytes, but %d are present", ErrMalformed, size, len(b)-headerSize)
	}
	return kind, b[headerSize:], checkSum(b[:headerSize], b[headerSize:])
}

// ReadFrame reads a frame. io.EOF: there is none; io.ErrUnexpectedEOF: it ends in the middle.
func ReadFrame(r io.Reader, limit int) (kind uint16, payload []byte, err error) {
	var head [headerSize]byte
	if _, err := io.ReadFull(r, head[:]); err != nil {
		return 0, nil, err
	}
	kind, size, err := readHeader(head[:], limit)
	if err != nil {
		return 0, nil, err
	}
	if payload, err = readPayload(r, size); err != nil {
		if errors.Is(err, io.EOF) {
			err = io.ErrUnexpectedEOF
		}
		return 0, nil, fmt.Errorf("frame of %d bytes: %w", size, err)
	}
	return kind, payload, checkSum(head[:], payload)
}

// believed is how many bytes of a frame get memory before any of them has come.
const believed = 1 << 20

func readPayload(r io.Reader, size int) ([]byte, error) {
	payload := make([]byte, min(size, believed))
	if _, err := io.ReadFull(r, payload); err != nil || size <= believed {
		return payload, err
	}
	rest := bytes.NewBuffer(payload)
	_, err := io.CopyN(rest, r, int64(size-believed))
	return rest.Bytes(), err
}

// WriteFrame writes what ReadFrame reads.
func WriteFrame(w io.Writer, kind uint16, payload []byte) error {
	var head [headerSize]byte
	putHeader(head[:], kind, payload)
	if _, err := w.Write(head[:]); err != nil {
		return err
	}
	_, err := w.Write(payload)
	return err
}

func readHeader(b []byte, limit int) (kind uint16, size int, err error) {
	if b[0] != magic0 || b[1] != magic1 {
		return 0, 0, fmt.Errorf("%w: not a Sheaf frame (it begins with %x)", ErrMalformed, b[:2])
	}
	if b[2] != frameVersion {
		return 0, 0, fmt.Errorf("%w: the frame has version %d, but this program supports only version %d; it was written by a newer version of Sheaf", ErrMalformed, b[2], frameVersion)
	}
	n := binary.BigEndian.Uint32(b[5:])
	if uint64(n) > uint64(limit) {
		return 0, 0, fmt.Errorf("%w: the frame has %d bytes, but the limit is %d", ErrMalformed, n, limit)
	}
	return binary.BigEndian.Uint16(b[3:]), int(n), nil
}

func checkSum(head, payload []byte) error {
	crc := crc32.Update(crc32.Checksum(head[3:9], castagnoli), castagnoli, payload)
	if want := binary.BigEndian.Uint32(head[9:]); crc != want {
		return fmt.Errorf("%w: frame checksum mismatch: expected %08x, got %08x", ErrMalformed, want, crc)
	}
	return nil
}
