package wasm

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
	"strconv"
	"unicode"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// reader takes bytes from at up to end. After the first error everything reads as zero, so callers check err once, at
// the end of what belongs together.
type reader struct {
	module []byte
	at     int
	end    int
	err    error
}

func (r *reader) left() int { return r.end - r.at }

func (r *reader) more() bool { return r.err == nil && r.at < r.end }

func (r *reader) fail(err error) {
	if r.err == nil {
		r.err = err
	}
	r.at = r.end
}

func (r *reader) invalid(format string, args ...any) {
	if r.err == nil {
		r.fail(invalid(r.at, format, args...))
	}
}

func (r *reader) byte() byte {
	if r.at >= r.end {
		r.invalid("unexpected end of data")
		return 0
	}
	b := r.module[r.at]
	r.at++
	return b
}

func (r *reader) bytes(n int) []byte {
	if n < 0 || n > r.left() {
		r.invalid("expected %d more bytes, but only %d are left", n, r.left())
		return nil
	}
	b := r.module[r.at : r.at+n : r.at+n]
	r.at += n
	return b
}

// size reads how many bytes something takes, which must be there.
func (r *reader) size(what string) int {
	n := r.u32()
	if int64(n) > int64(r.left()) {
		r.invalid("%s is %d bytes long, but only %d are left: it is truncated", what, n, r.left())
		return 0
	}
	return int(n)
}

// part returns a reader of the next n bytes and skips them.
func (r *reader) part(n int) reader {
	from := r.at
	r.bytes(n)
	return reader{module: r.module, at: from, end: r.at, err: r.err}
}

// finish reports bytes that are left over.
func (r *reader) finish(what string) {
	if r.err == nil && r.at != r.end {
		r.invalid("%s has %d trailing bytes", what, r.left())
	}
}

func (r *reader) u32() uint32 {
	if r.at < r.end && r.module[r.at] < 0x80 { // nearly all are one byte long
		r.at++
		return uint32(r.module[r.at-1])
	}
	var v uint64
	for shift := 0; shift < 35; shift += 7 {
		b := r.byte()
		v |= uint64(b&0x7f) << shift
		if b < 0x80 {
			if v > 1<<32-1 {
				break
			}
			return uint32(v)
		}
	}
	r.invalid("a number is longer than 32 bits")
	return 0
}

// signed reads a signed number of the given width: 32, 33 or 64 bits.
func (r *reader) signed(width int) int64 {
	var v int64
	for shift := 0; shift < width; shift += 7 {
		b := r.byte()
		v |= int64(b&0x7f) << shift
		if b >= 0x80 {
			continue
		}
		if rest := width - shift; rest < 7 {
			// The unused bits of a last byte must repeat the sign.
			if high := int8(b<<1) >> rest; high != 0 && high != -1 {
				break
			}
		}
		if shift+7 < 64 {
			v = v << (57 - shift) >> (57 - shift)
		}
		return v
	}
	r.invalid("a number is longer than %d bits", width)
	return 0
}

// count reads how many entries follow, each of which takes at least one byte.
func (r *reader) count(what string, most int) int {
	n := r.u32()
	if uint64(n) > uint64(r.left()) {
		r.invalid("it declares %d %s, but only %d bytes are left", n, what, r.left())
		return 0
	}
	if int(n) > most {
		r.fail(tooLarge("it has %d %s, but the limit is %d", n, what, most))
		return 0
	}
	return int(n)
}

func (r *reader) name() string {
	b := r.bytes(r.size("a name"))
	if !utf8.Valid(b) {
		r.invalid("a name is not valid UTF-8")
	}
	return string(b)
}

func appendU32(b []byte, v uint32) []byte { return binary.AppendUvarint(b, uint64(v)) }

func appendSigned(b []byte, v int64) []byte {
	for v < -64 || v > 63 {
		b = append(b, byte(v)|0x80)
		v >>= 7
	}
	return append(b, byte(v)&0x7f)
}

func appendSection(b []byte, id byte, content []byte) []byte {
	b = appendU32(append(b, id), uint32(len(content)))
	return append(b, content...)
}

func appendName(b []byte, name string) []byte {
	return append(appendU32(b, uint32(len(name))), name...)
}

// checkHeader accepts what begins as a core module, version 1, and says what the bytes look like otherwise.
func checkHeader(b []byte) error {
	const magic = "\x00asm"
	switch {
	case len(b) == 0:
		return fmt.Errorf("%w: the file is empty", ErrNotWasm)
	case !bytes.HasPrefix(b, []byte(magic)):
		return fmt.Errorf("%w: this looks like %s", ErrNotWasm, guess(b))
	case len(b) < 8:
		return fmt.Errorf("%w: the file ends after %d bytes", ErrNotWasm, len(b))
	case bytes.Equal(b[4:8], []byte{1, 0, 0, 0}):
		return nil
	case b[6] == 1 && b[7] == 0:
		return fmt.Errorf("%w: this is a component; build a core module, for wasm32-wasip1 and not wasm32-wasip2, "+
			"or extract the core module with wasm-tools", ErrNotWasm)
	}
	return fmt.Errorf("%w: the format version is %d, expected 1", ErrNotWasm, binary.LittleEndian.Uint32(b[4:]))
}

// guess names what people submit by mistake.
func guess(b []byte) string {
	for _, known := range []struct{ prefix, is string }{
		{"\x7fELF", "a native Linux program or object file; build it with --target=wasm32-wasi"},
		{"MZ", "a native Windows program; build it with --target=wasm32-wasi"},
		{"\xcf\xfa\xed\xfe", "a native macOS program; build it with --target=wasm32-wasi"},
		{"\xca\xfe\xba\xbe", "a native macOS program or a Java class; build it with --target=wasm32-wasi"},
		{"BC\xc0\xde", "LLVM bitcode; link it with wasm-ld"},
		{"!<arch>", "a library of object files; link it into a program with wasm-ld"},
		{"\x1f\x8b", "a gzip archive; unpack it first"},
		{"\x28\xb5\x2f\xfd", "a zstd archive; unpack it first"},
		{"PK\x03\x04", "a zip archive; unpack it first"},
		{"#!", "a script; Sheaf runs compiled WebAssembly modules"},
	} {
		if bytes.HasPrefix(b, []byte(known.prefix)) {
			return known.is
		}
	}
	head := b[:min(len(b), 512)]
	text := bytes.TrimLeft(head, "\ufeff \t\r\n")
	switch {
	case bytes.HasPrefix(text, []byte("<")):
		return "a web page; the download probably failed"
	case bytes.HasPrefix(text, []byte("(")), bytes.HasPrefix(text, []byte(";;")):
		return "WebAssembly text; assemble it with wat2wasm"
	case readable(head):
		return "a text file; submit the compiled .wasm file"
	}
	return "another kind of file; submit the compiled .wasm file"
}

func readable(head []byte) bool {
	for len(head) > 0 {
		c, n := utf8.DecodeRune(head)
		if c < ' ' && c != '\n' && c != '\r' && c != '\t' || c == utf8.RuneError && n == 1 && len(head) > utf8.UTFMax {
			return false
		}
		head = head[n:]
	}
	return true
}

// Why a module is refused. Each refusal wraps one of these, and its text says what the program's author can change.
var (
	// ErrNotWasm: the bytes are something else: a web page, a native program, text, or a component.
	ErrNotWasm = errors.New("not a WebAssembly core module")

	// ErrInvalid: the module breaks the WebAssembly specification, by damage or by the fault of the tool that made it.
	ErrInvalid = errors.New("not a valid WebAssembly module")

	// ErrUnsupported: a feature escapes the meter, is missing in an engine, or differs between machines.
	ErrUnsupported = errors.New("program cannot run on Sheaf")

	// ErrImport: the module needs something from its host that Sheaf does not provide, or with another signature.
	ErrImport = errors.New("program needs an import that Sheaf does not provide")

	// ErrExport: the module lacks an export that Sheaf calls, or has one that Sheaf keeps for itself.
	ErrExport = errors.New("program does not export what Sheaf expects")

	// ErrTooLarge: the module is valid but beyond a bound.
	ErrTooLarge = errors.New("program is too large")

	// ErrMeter: the version of the meter is not known here. A newer Sheaf may know it.
	ErrMeter = errors.New("unknown meter version")
)

var errMultiMemory = unsupported("uses more than one memory: build without -mmultimemory (multi-memory)")

func invalid(at int, format string, args ...any) error {
	return fmt.Errorf("%w: %s (at byte %d); build the module again, or fetch it again if it was copied", ErrInvalid, fmt.Sprintf(format, args...), at)
}

func unsupported(format string, args ...any) error {
	return fmt.Errorf("%w: it %s", ErrUnsupported, fmt.Sprintf(format, args...))
}

func tooLarge(format string, args ...any) error {
	return fmt.Errorf("%w: %s", ErrTooLarge, fmt.Sprintf(format, args...))
}

// clip keeps an error short and readable whatever a module's author named things.
func clip(s string) string {
	s = quantity.Clip(s, 80)
	for _, c := range s {
		if !unicode.IsPrint(c) || c == unicode.ReplacementChar {
			return strconv.QuoteToASCII(s)
		}
	}
	return s
}

// reader returns a reader for the function's instructions. Declare it before a loop, not in the loop's header, where
// each round would copy it at a greater cost than decoding an instruction.
func (b *body) reader(module []byte) reader { return reader{module: module, at: b.from, end: b.to} }
