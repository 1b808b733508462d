package cpython

import (
	"bytes"
	"encoding/binary"
	"errors"
	"os"
	"path/filepath"
	"slices"
	"strings"
)

// LicenseFiles returns the names of the notices that belong beside the stack's runtime, in the order of
// protocol.PythonLicenseApps.
func (s Stack) LicenseFiles() []string {
	if s == Numpy {
		return []string{"python-licenses.txt"}
	}
	return append(Numpy.LicenseFiles(), "python-science-licenses.txt")
}

// Licenses returns the notices of all runtimes on this machine.
func (t Tools) Licenses() string {
	var texts []string
	for stack := range Science + 1 {
		runtime := t.Find(stack)
		if runtime == "" {
			continue
		}
		for _, name := range stack.LicenseFiles() {
			text, _ := os.ReadFile(filepath.Join(filepath.Dir(runtime), name)) // a runtime may have come without
			if !slices.Contains(texts, string(text)) {
				texts = append(texts, string(text))
			}
		}
	}
	return strings.Join(texts, "")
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
