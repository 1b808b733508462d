package statement

import (
	"bytes"
	"cmp"
	"encoding/base64"
	"errors"
	"fmt"
	"strings"

	"golang.org/x/text/encoding/charmap"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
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

// Sign returns the statement's file.
func (s *Statement) Sign(signer Signer) ([]byte, error) { return signer.Sign(heading, s) }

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
// blank space around it.
func asIssued(file []byte) (string, error) {
	if bytes.Contains(file, []byte("\n\x97 ")) { // the dash that starts the signature, saved as "ANSI"
		file, _ = charmap.Windows1252.NewDecoder().Bytes(file) // it accepts every byte
	}
	decoded, err := textfile.Decode(file)
	if err != nil {
		return "", err
	}
	var text strings.Builder
	for line := range strings.Lines(strings.TrimSpace(string(decoded))) {
		text.WriteString(strings.TrimRight(line, " \t\r\n") + "\n")
	}
	return undoCodePage(text.String()), nil
}

// undoCodePage repairs UTF-8 that was read in a Windows code page, which the signature's dash reveals.
func undoCodePage(text string) string {
	for _, page := range []*charmap.Charmap{charmap.Windows1252, charmap.CodePage437, charmap.CodePage850} {
		dash, _ := page.NewDecoder().String("\n— ")
		if !strings.Contains(text, dash) {
			continue
		}
		var original []byte
		for _, r := range text {
			b, ok := page.EncodeRune(r)
			if !ok && r < 0xa0 { // Windows maps unassigned bytes to control characters
				b = byte(r)
			}
			original = append(original, b)
		}
		return string(original)
	}
	return text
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
