//go:build !js

package sandbox

import (
	"bytes"
	"crypto/sha256"
	"encoding/binary"
	"io"
	"reflect"

	"github.com/tetratelabs/wazero"
)

// wazeroCode stands in for wazero's cache on disk, as this process may use no files: it hands over the code that was
// made before, and takes what is new.
type wazeroCode struct {
	program *program
	taken   bool // wazero runs the code that was kept
}

// serve puts c into a field of wazero's cache that no exported function sets. Where a later wazero has no such field,
// programs are compiled each time, and TestCodeIsKept says so.
func (c *wazeroCode) serve(config wazero.RuntimeConfig) wazero.RuntimeConfig {
	if !c.program.wanted && len(c.program.code) == 0 {
		return config
	}
	cache := wazero.NewCompilationCache()
	v := reflect.ValueOf(cache)
	if v.Kind() != reflect.Pointer || v.Elem().Kind() != reflect.Struct {
		return config
	}
	files := v.Elem().FieldByName("fileCache")
	if !files.IsValid() || files.Kind() != reflect.Interface || !reflect.TypeOf(c).Implements(files.Type()) {
		return config
	}
	reflect.NewAt(files.Type(), files.Addr().UnsafePointer()).Elem().Set(reflect.ValueOf(c))
	return config.WithCompilationCache(cache)
}

// Get is wazero's question for code. Its key does not fit a module with empty functions; codeKey covers the same.
func (c *wazeroCode) Get([sha256.Size]byte) (io.ReadCloser, bool, error) {
	t := &c.program.translation
	if c.taken = len(t.code) > 0; !c.taken {
		return nil, false, nil
	}
	return io.NopCloser(io.MultiReader(bytes.NewReader(t.header), &codeReader{translation: t})), true, nil
}

// codeReader reads machine code. wazero reads all of it at once, into the mapping in which it will run.
type codeReader struct {
	*translation
	at int
}

func (r *codeReader) Read(b []byte) (int, error) {
	n := min(len(b), len(r.code)-r.at)
	switch {
	case r.at == len(r.code):
		return 0, io.EOF
	case r.at == 0 && bytes.HasSuffix(r.header, binary.LittleEndian.AppendUint64(nil, uint64(n))):
		r.place(b[:n], r.code[:n], true)
	default:
		copy(b, r.code[r.at:])
	}
	r.at += n
	return n, nil
}

// Add takes what wazero made.
func (c *wazeroCode) Add(_ [sha256.Size]byte, code io.Reader) error {
	var b bytes.Buffer
	_, err := io.Copy(&b, code)
	c.program.header = b.Next(wazeroHeader(b.Bytes()))
	c.program.code, c.taken = b.Bytes(), false
	return err
}

// wazeroHeader is how many bytes wazero writes before the machine code: its name, its version behind its length, the
// number of functions, where each begins, and the length of the code. Were that to change, code would be copied.
func wazeroHeader(b []byte) int {
	const name = len("WAZEVO")
	if len(b) <= name {
		return 0
	}
	at := name + 1 + int(b[name])
	if len(b) < at+4 {
		return 0
	}
	return min(at+4+8*int(binary.LittleEndian.Uint32(b[at:]))+8, len(b)-1)
}

// Delete is called when the code is another wazero's: it makes its own next.
func (c *wazeroCode) Delete([sha256.Size]byte) error { return nil }
