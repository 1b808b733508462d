// Package identity keeps the keys of accounts (a person or an institution) and hosts (one machine of an account), each
// in a small text file, made on first use. A file that other users can read, or that was changed or cut short, is
// refused, and the error says what to do. No key is ever overwritten, removed, or written anywhere else.
package identity

import (
	"bytes"
	"crypto/ed25519"
	_ "embed"
	"encoding/base64"
	"encoding/binary"
	"errors"
	"fmt"
	"io"
	"io/fs"
	"os"
	"path/filepath"
	"strings"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Reasons to refuse a key file. The error's text names the file and the remedy.
var (
	ErrExposed   = errors.New("key file can be read by others")
	ErrMalformed = errors.New("key file is not valid")
)

// Kind says whose key a file holds, so that one is not taken for the other.
type Kind string

// The kinds of keys.
const (
	Account Kind = "account" // of a person or an institution
	Host    Kind = "host"    // of one machine
)

const maxFile = 4 << 10 // bounds a key file, in bytes; one that this package wrote has about 300

// Load reads a key of a kind. Its error wraps fs.ErrNotExist, or ErrExposed or ErrMalformed where the file is refused.
func Load(path string, kind Kind) (ed25519.PrivateKey, error) {
	info, err := os.Stat(path)
	switch {
	case err != nil:
		return nil, fmt.Errorf("%s key: %w", kind, err)
	case !info.Mode().IsRegular(): // to open a pipe may take for ever
		return nil, fmt.Errorf("%w: %s is not a regular file; specify the file that holds the %s key", ErrMalformed, path, kind)
	case exposed(info):
		return nil, fmt.Errorf("%w: %s has permissions %04o; run: chmod 600 '%s'", ErrExposed, path, info.Mode().Perm(), path)
	case info.Size() > maxFile:
		return nil, fmt.Errorf("%w: %s is too large; restore it from a backup. Do not delete the file: no other key can act as this %s", ErrMalformed, path, kind)
	}
	b, err := os.ReadFile(path)
	if err != nil {
		return nil, fmt.Errorf("%s key: %w", kind, err)
	}
	if len(bytes.Trim(b, "\x00 \r\n\t")) == 0 { // as a power cut leaves it
		return nil, fmt.Errorf("%w: %s is empty; restore it from a backup. If you have no backup, remove the file to get a new key and a new name", ErrMalformed, path)
	}
	key, err := Decode(b, kind)
	if err != nil {
		return nil, fmt.Errorf("%w: %s: %w; fix it, or restore it from a backup. Do not delete the file: no other key can act as this %s", ErrMalformed, path, err, kind)
	}
	return key, nil
}

// LoadOrCreate also makes a key where there is none, from random. Two programs that do so at once get the same key.
func LoadOrCreate(path string, kind Kind, random io.Reader) (key ed25519.PrivateKey, created bool, err error) {
	key, err = Load(path, kind)
	if !errors.Is(err, fs.ErrNotExist) {
		return key, false, err
	}
	path = fsutil.Follow(path)
	seed := make([]byte, ed25519.SeedSize)
	if _, err := io.ReadFull(random, seed); err != nil {
		return nil, false, fmt.Errorf("%s key: generating a new key: %w", kind, err)
	}
	key = ed25519.NewKeyFromSeed(seed)
	if err := fsutil.MkdirAllSync(filepath.Dir(path), 0o700); err != nil {
		return nil, false, fmt.Errorf("%s key: %w", kind, err)
	}
	err = writeNew(path, encode(key, kind))
	if errors.Is(err, fs.ErrExist) {
		key, err = Load(path, kind)
		return key, false, err
	}
	if err != nil {
		return nil, false, fmt.Errorf("%s key: %w", kind, err)
	}
	return key, true, nil
}

// writeNew makes a file for its owner alone. It is there whole or not at all, and never replaces another.
func writeNew(path string, data []byte) error {
	dir, base := filepath.Dir(path), filepath.Base(path)
	f, err := os.CreateTemp(dir, "."+base+"-*.tmp") // mode 0600
	if err != nil {
		return err
	}
	defer os.Remove(f.Name())
	_, err = f.Write(data)
	if err == nil {
		err = f.Sync()
	}
	if err = errors.Join(err, f.Close()); err != nil {
		return err
	}
	if err := os.Link(f.Name(), path); err != nil {
		if errors.Is(err, fs.ErrExist) {
			return err
		}
		// Some file systems have no links. There, two programs that do this at once are not told apart.
		if _, err := os.Lstat(path); err == nil {
			return fs.ErrExist
		}
		if err := fsutil.Rename(f.Name(), path); err != nil {
			return err
		}
	}
	return fsutil.SyncDir(dir)
}

// The words that begin the lines of a key file.
const (
	wordForm   = "sheaf-key-1"
	wordPublic = "public"
	wordSecret = "secret"
)

// encode is a key as its file has it. The public half is for people, and shows that the secret half was changed.
func encode(key ed25519.PrivateKey, kind Kind) []byte {
	remark := "Whoever holds this file can act as this machine."
	if kind == Account {
		remark = "Whoever holds this file is you: keep it secret, and keep a copy in a safe place."
	}
	public := protocol.PublicKey(key)
	return fmt.Appendf(nil, "# %s\n# Public name: %s\n%s %s\n%s %s\n%s %s\n",
		remark, Name(public), wordForm, kind, wordPublic, public,
		wordSecret, base64.RawURLEncoding.EncodeToString(key.Seed()))
}

// Decode reads what a key file holds.
func Decode(b []byte, kind Kind) (ed25519.PrivateKey, error) {
	text, odd := textfile.Decode(b)
	if odd != nil {
		text = b // remarks in any encoding do no harm
	}
	key, err := decodeText(string(text), kind)
	if err != nil && odd != nil {
		err = odd
	}
	return key, err
}

// decodeText takes each word once, and leaves out empty lines and those that begin with #.
func decodeText(text string, kind Kind) (ed25519.PrivateKey, error) {
	values := map[string]string{}
	for line := range strings.FieldsFuncSeq(text, func(c rune) bool { return c == '\n' || c == '\r' }) {
		line = strings.TrimSpace(line)
		if line == "" || strings.HasPrefix(line, "#") {
			continue
		}
		word, value, _ := strings.Cut(line, " ")
		if _, twice := values[word]; twice {
			return nil, fmt.Errorf("the line %.20q appears twice", word)
		}
		values[word] = strings.TrimSpace(value)
	}
	form, ok := values[wordForm]
	switch {
	case !ok:
		return nil, errors.New("this version of Sheaf does not recognize its format")
	case form != string(kind):
		return nil, fmt.Errorf("it holds a key of kind %.20q, expected the %s key", form, kind)
	case len(values) != 3:
		return nil, fmt.Errorf("it has %d lines, expected 3: %s, %s and %s", len(values), wordForm, wordPublic, wordSecret)
	}
	seed, err := base64.RawURLEncoding.Strict().DecodeString(values[wordSecret])
	if err != nil || len(seed) != ed25519.SeedSize {
		return nil, errors.New("the secret key is truncated or was modified")
	}
	key := ed25519.NewKeyFromSeed(seed)
	if protocol.PublicKey(key).String() != values[wordPublic] {
		return nil, errors.New("the public and secret keys do not match, so one of them was modified")
	}
	return key, nil
}

// The lists are frozen: a word that changes would change people's names.
var (
	//go:embed adjectives.txt
	adjectives string
	//go:embed animals.txt
	animals string
)

const listWords = 128 // how many words each list has: a power of two, so that each is as likely as any other

// Name is a key's public name until its owner chooses another, such as "amber-heron-27". It follows from the key.
func Name(key task.Key) string {
	sum := task.Sum(append([]byte("sheaf name 1\n"), key[:]...))
	return fmt.Sprintf("%s-%s-%d", word(adjectives, sum[0]), word(animals, sum[1]), 10+binary.BigEndian.Uint32(sum[2:])%90)
}

func word(list string, n byte) string { return strings.Fields(list)[n%listWords] }
