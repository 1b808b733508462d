package statement

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"encoding/json"
	"errors"
	"fmt"
	"strings"
	"unicode/utf16"
	"unicode/utf8"

	"github.com/sheafgrid/sheaf/internal/publiclog"
	"github.com/sheafgrid/sheaf/internal/textfile"
)

const heading = "sheaf statement 1"

// Limits of a statement.
const (
	MaxRows = 20_000
	MaxFile = 16 << 20 // bytes; enough for MaxRows in UTF-16
)

// Signer signs documents with the key of a cluster's public log.
type Signer interface {
	Sign(heading string, content any) ([]byte, error)
}

// Sign returns the statement's file. The signed text is ASCII, so that a change of code page cannot damage names.
func (s *Statement) Sign(signer Signer) ([]byte, error) {
	text, err := json.Marshal(s)
	if err != nil {
		return nil, err
	}
	var ascii json.RawMessage
	for _, unit := range utf16.Encode(bytes.Runes(text)) {
		if unit < utf8.RuneSelf {
			ascii = append(ascii, byte(unit))
		} else {
			ascii = fmt.Appendf(ascii, `\u%04x`, unit)
		}
	}
	return signer.Sign(heading, ascii)
}

// Verified is a statement whose signature is valid.
type Verified struct {
	Statement
	Log publiclog.Checkpoint `json:"-"`
}

// Open verifies a statement's file. If key is empty, it uses the key that the statement names, which proves nothing
// about who holds that key.
func Open(file []byte, key string) (*Verified, error) {
	signed, err := asIssued(file)
	if err != nil {
		return nil, err
	}
	v := new(Verified)
	err = publiclog.OpenDocument([]byte(signed), heading, &v.Statement, func() string { return v.Cluster.Key })
	if wrong, ok := errors.AsType[*publiclog.Wrong](err); ok {
		return nil, wrong.Cause()
	}
	err = cmp.Or(err, checkSignatureLine(signed))
	if err != nil {
		return nil, err
	}
	if key != "" && key != v.Cluster.Key {
		return nil, fmt.Errorf("the statement was signed with another key, %.100q", v.Cluster.Key)
	}
	v.Log, err = publiclog.OpenCheckpoint([]byte(v.Checkpoint), v.Cluster.Key)
	if err != nil {
		return nil, err
	}
	return v, nil
}

// Resembles reports whether a file looks like a statement, even a damaged one.
func Resembles(file []byte) bool {
	text := string(bytes.ReplaceAll(file, []byte{0}, nil)) // reduces UTF-16 to ASCII
	return strings.HasPrefix(text, heading) || strings.Contains(text, `"estimated_core_hours"`)
}

// asIssued undoes what mail programs, editors and shells do to text: they change its encoding, its line ends and the
// blank space around it. The dash that starts a note's signature also suffers from Windows code pages 1252, 437 and 850.
func asIssued(file []byte) (string, error) {
	decoded, err := textfile.Decode(bytes.Replace(file, []byte("\n\x97 "), []byte("\n— "), 1))
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for line := range strings.Lines(strings.TrimSpace(string(decoded))) {
		text.WriteString(strings.TrimRight(line, " \t\r\n") + "\n")
	}
	return strings.NewReplacer("\nâ€” ", "\n— ", "\nΓÇö ", "\n— ", "\nÔÇö ", "\n— ").Replace(text.String()), nil
}

// checkSignatureLine rejects the edits that signed notes tolerate: further signatures, and other padding bits.
func checkSignatureLine(signed string) error {
	_, signatures, _ := strings.Cut(signed, "\n\n")
	encoded := signatures[strings.LastIndex(signatures, " ")+1:]
	_, err := base64.StdEncoding.Strict().DecodeString(encoded)
	if err != nil || strings.Count(signatures, "\n") != 1 {
		return errors.New("the statement's signature was modified")
	}
	return nil
}
