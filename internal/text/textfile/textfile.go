// Package textfile reads text as people's programs save it: as UTF-8, or as what Windows calls "Unicode", each with and
// without a byte-order mark.
package textfile

import (
	"bytes"
	"encoding/binary"
	"fmt"
	"path/filepath"
	"slices"
	"strings"
	"unicode/utf16"
	"unicode/utf8"
)

// Error says which line cannot be read, and what to do. It shows nothing of the file, which may be secret.
type Error struct {
	Line int // from 1; 0 where it is about the whole file
	Text string
}

func (e *Error) Error() string {
	if e.Line == 0 {
		return e.Text
	}
	return fmt.Sprintf("line %d: %s", e.Line, e.Text)
}

// remedy ends what is said of each encoding that is not read.
const remedy = "save the file as UTF-8 (in most editors: Save as, Encoding)"

// Decode is a file's text in UTF-8, without byte-order mark, with its line ends. Its errors are of type *Error.
func Decode(b []byte) ([]byte, error) {
	switch order, mark := detect16(b); {
	case bytes.HasPrefix(b, mark8):
		b = b[len(mark8):]
	case is32(b):
		return nil, &Error{Text: "this is UTF-32; " + remedy}
	case order != nil:
		return decode16(b[mark:], order)
	}
	if kind, ok := KindOf(b); ok {
		return nil, &Error{Text: "this is not a text file; it is " + kind.Is}
	}
	if !utf8.Valid(b) {
		i := bytes.IndexByte(bytes.ToValidUTF8(b, []byte{0xff}), 0xff) // that byte never occurs in valid text
		return nil, &Error{Line: line(b[:i]), Text: `this is not UTF-8; it seems to be an older encoding, such as Windows-1252 ("ANSI"); ` + remedy}
	}
	if i := bytes.IndexByte(b, 0); i >= 0 {
		return nil, &Error{Line: line(b[:i]), Text: "found a NUL byte, so this is not text; is this the right file?"}
	}
	return b, nil
}

// mark8 is the byte-order mark of UTF-8.
var mark8 = []byte("\ufeff")

// is32 reports whether b begins with a byte-order mark of UTF-32.
func is32(b []byte) bool {
	return bytes.HasPrefix(b, []byte("\xff\xfe\x00\x00")) || bytes.HasPrefix(b, []byte("\x00\x00\xfe\xff"))
}

// detect16 returns the byte order of UTF-16 text and the length of its mark, or nil if b is something else. Without a
// mark, it looks for the zero bytes of Latin letters, spaces and line ends, which are always on the same side.
func detect16(b []byte) (order binary.ByteOrder, mark int) {
	head := b[:min(len(b), Head)]
	var zeros [2]int
	for i, c := range head {
		if c == 0 {
			zeros[i%2]++
		}
	}
	enough := max(1, len(head)/16)
	switch {
	case bytes.HasPrefix(b, []byte("\xff\xfe")):
		return binary.LittleEndian, 2
	case bytes.HasPrefix(b, []byte("\xfe\xff")):
		return binary.BigEndian, 2
	case len(b)%2 != 0:
	case zeros[0] == 0 && zeros[1] >= enough:
		return binary.LittleEndian, 0
	case zeros[1] == 0 && zeros[0] >= enough:
		return binary.BigEndian, 0
	}
	return nil, 0
}

func decode16(b []byte, order binary.ByteOrder) ([]byte, error) {
	units := make([]uint16, len(b)/2)
	_, _ = binary.Decode(b, order, units) // they fit
	out := []byte(string(utf16.Decode(units)))
	if len(b)%2 != 0 {
		out = utf8.AppendRune(out, utf8.RuneError)
	}
	if i := bytes.IndexAny(out, "\ufffd\x00"); i >= 0 {
		return nil, &Error{Line: line(out[:i]), Text: "this is UTF-16 with an invalid character; " + remedy}
	}
	return out, nil
}

// line is the number of the line behind some text. Old spreadsheets end lines with a carriage return alone.
func line(before []byte) int {
	return 1 + bytes.Count(before, []byte("\n")) + bytes.Count(before, []byte("\r")) - bytes.Count(before, []byte("\r\n"))
}

// Like is a text in the encoding of another file that Decode can read, with its byte-order mark.
func Like(saved, text []byte) []byte {
	if bytes.HasPrefix(saved, mark8) {
		return slices.Concat(mark8, text)
	}
	order, mark := detect16(saved)
	if order == nil {
		return text
	}
	out, _ := binary.Append(bytes.Clone(saved[:mark]), order, utf16.Encode(bytes.Runes(text))) // the units have a fixed size
	return out
}

// Head is how many bytes of a file KindOf looks at, at most.
const Head = 4096

// Kind is what a file is that is no text.
type Kind struct {
	Is string // for people, behind "it is": "compressed with gzip"

	unpack string // the command that writes its content to standard output, or into files where it is an archive
	remedy string // what else to do to get text
}

const (
	asCSV  = "open it and save the sheet you need as CSV in UTF-8"
	export = "export the data you need as text, such as CSV"
)

// kinds are told by some of their first bytes.
var kinds = []struct {
	at    int
	magic string
	kind  Kind
}{
	{0, "\x1f\x8b", Kind{Is: "compressed with gzip", unpack: "gzip -dc"}},
	{0, "\x1f\x9d", Kind{Is: "compressed with the Unix compress tool", unpack: "gzip -dc"}},
	{0, "\xfd7zXZ\x00", Kind{Is: "compressed with xz", unpack: "xz -dc"}},
	{0, "\x28\xb5\x2f\xfd", Kind{Is: "compressed with zstd", unpack: "zstd -dc"}},
	{0, "\x04\x22\x4d\x18", Kind{Is: "compressed with lz4", unpack: "lz4 -dc"}},
	{4, "1AY&SY", Kind{Is: "compressed with bzip2", unpack: "bzip2 -dc"}}, // behind "BZh" and a digit
	{0, "PK\x03\x04", Kind{Is: "a zip archive", unpack: "unzip"}},
	{0, "PK\x05\x06", Kind{Is: "an empty zip archive", remedy: "specify a text file"}},
	{0, "7z\xbc\xaf\x27\x1c", Kind{Is: "a 7z archive", unpack: "7z x"}},
	{0, "Rar!\x1a\x07", Kind{Is: "a RAR archive", unpack: "unrar x"}},
	{257, "ustar", Kind{Is: "a tar archive", unpack: untar}},
	{0, "\xd0\xcf\x11\xe0\xa1\xb1\x1a\xe1", Kind{Is: "a workbook or document in an old Office format, such as xls", remedy: asCSV}},
	{0, "SQLite format 3\x00", Kind{Is: "an SQLite database", remedy: export}},
	{0, "PAR1", Kind{Is: "a Parquet table", remedy: export}},
	{0, "ARROW1\x00\x00", Kind{Is: "an Arrow table", remedy: export}},
	{0, "\x89HDF\r\n\x1a\n", Kind{Is: "an HDF5 file", remedy: export}},
	{0, "\x93NUMPY", Kind{Is: "a NumPy array", remedy: export}},
	{0, "%PDF-", Kind{Is: "a PDF document", remedy: "copy the part you need into a text file"}},
}

const untar = "tar -xf"

// KindOf tells what a file is by its first Head bytes. It is false for UTF-8 text and for the unknown.
func KindOf(head []byte) (Kind, bool) {
	for _, k := range kinds {
		if len(head) < k.at || !bytes.HasPrefix(head[k.at:], []byte(k.magic)) {
			continue
		}
		if k.kind.unpack == "unzip" {
			return zipKind(head, k.kind), true
		}
		return k.kind, true
	}
	switch order, _ := detect16(head[:min(len(head), Head)]); {
	case is32(head):
		return Kind{Is: "UTF-32 text", remedy: remedy}, true
	case order != nil:
		return Kind{Is: "UTF-16 text", remedy: remedy}, true
	}
	return Kind{}, false
}

// zipKind tells documents, which are zip archives, by the names of their first files.
func zipKind(head []byte, archive Kind) Kind {
	has := func(name string) bool { return bytes.Contains(head, []byte(name)) }
	office := has("[Content_Types].xml")
	switch {
	case has("mimetypeapplication/vnd.oasis.opendocument.spreadsheet"):
		return Kind{Is: "a workbook (ods)", remedy: asCSV}
	case office && (has("word/") || has("ppt/")), has("mimetypeapplication/vnd.oasis.opendocument."):
		return Kind{Is: "an Office document", remedy: "save it as plain text in UTF-8"}
	case office, has("xl/"):
		return Kind{Is: "a workbook (xlsx)", remedy: asCSV}
	}
	return archive
}

// Remedy is what to do about a file that ought to be text; name is the file's.
func (k Kind) Remedy(name string) string {
	if k.unpack == "" {
		return k.remedy
	}
	command, low := k.unpack, strings.ToLower(name)
	if strings.HasSuffix(command, " -dc") {
		if !strings.Contains(low, ".tar.") && !strings.HasSuffix(low, ".tgz") {
			text := strings.TrimSuffix(name, filepath.Ext(name))
			if filepath.Ext(text) == "" {
				text += ".txt"
			}
			return "unpack it with `" + command + " " + quote(name) + " > " + quote(text) + "`, then use " + text
		}
		command = untar
	}
	return "unpack it with `" + command + " " + quote(name) + "`, then use the extracted file you need"
}

// quote is a file's name as shells take it.
func quote(name string) string {
	if strings.ContainsAny(name, " \t'&;()$*?[]#!<>|`") {
		return `"` + name + `"`
	}
	return name
}
