package cpython

import (
	"bytes"
	"cmp"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/publisher/software"
)

// LargeLicenses names the notices that belong beside the large runtimes. Those of python.wasm are in the program.
const LargeLicenses = "python-science-licenses.txt"

// Licenses returns the notices of the large runtimes, if they are on this machine.
func (t Tools) Licenses() string {
	runtime := cmp.Or(t.Find(software.Data), t.Find(software.Science))
	if runtime == "" {
		return ""
	}
	text, _ := os.ReadFile(filepath.Join(filepath.Dir(runtime), LargeLicenses)) // a runtime may have come without
	return string(text)
}

// licensesPrefix is a program that does nothing, up to the size of its last section.
const licensesPrefix = "\x00asm\x01\x00\x00\x00" +
	"\x01\x04\x01\x60\x00\x00" + // the type func()
	"\x03\x02\x01\x00" + // one function
	"\x05\x03\x01\x00\x01" + // one page of memory
	"\x07\x13\x02\x06memory\x02\x00\x06_start\x00\x00" + // exports
	"\x0a\x04\x01\x02\x00\x0b" + // an empty body
	"\x00" // a custom section follows

const licensesSection = "\x08licenses"

// WrapLicenses puts notices into a program, so that a cluster keeps them as it keeps the runtime.
func WrapLicenses(text []byte) []byte {
	size := binary.AppendUvarint(nil, uint64(len(licensesSection)+len(text)))
	return slices.Concat([]byte(licensesPrefix), size, []byte(licensesSection), text)
}

// UnwrapLicenses reverses WrapLicenses.
func UnwrapLicenses(module []byte) ([]byte, error) {
	_, text, _ := bytes.Cut(module, []byte(licensesSection))
	if !bytes.Equal(module, WrapLicenses(text)) {
		return nil, errors.New("the file contains no licenses; ask the cluster's operator to publish the runtime again")
	}
	return text, nil
}
