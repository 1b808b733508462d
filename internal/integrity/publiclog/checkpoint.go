// Package publiclog reads and checks a cluster's public log, which package ledgerlog serves in the formats of C2SP.
//
// A Reader needs the log's key, and either a coordinator or a copy of the log's files. It proves that each entry is
// covered by the checkpoint, and that the checkpoint extends an earlier checkpoint. A Proof can be checked without the
// log (https://c2sp.org/tlog-proof).
package publiclog

import (
	"encoding/base64"
	"errors"
	"fmt"
	"strconv"
	"strings"

	"golang.org/x/mod/sumdb/note"
	"golang.org/x/mod/sumdb/tlog"

	"github.com/sheafgrid/sheaf/task"
)

// TileHeight is the height of the log's tiles: each tile holds up to 256 hashes of one level of the tree.
const TileHeight = 8

// The paths of a log, below its prefix.
const (
	PathCheckpoint = "checkpoint"
	PathKey        = "key"
	PathTiles      = "tile/"
)

// ParseTile parses a path below "tile/". Package tlog's paths differ: they include the height, and call entries "data".
func ParseTile(path string) (tlog.Tile, error) {
	if rest, ok := strings.CutPrefix(path, "entries/"); ok {
		path = "data/" + rest
	} else if strings.HasPrefix(path, "data/") {
		path = "" // not a valid C2SP path
	}
	return tlog.ParseTilePath("tile/8/" + path)
}

// TilePath is the reverse of ParseTile.
func TilePath(t tlog.Tile) string {
	path := strings.TrimPrefix(t.Path(), "tile/8/")
	if rest, ok := strings.CutPrefix(path, "data/"); ok {
		path = "entries/" + rest
	}
	return path
}

// Checkpoint is a log's size and root, as it has signed them.
type Checkpoint struct {
	Origin string      // names the log: the cluster's id
	Size   uint64      // entries
	Root   task.Digest // of the tree over them
}

func (c *Checkpoint) Text() string {
	return fmt.Sprintf("%s\n%d\n%s\n", c.Origin, c.Size, base64.StdEncoding.EncodeToString(c.Root[:]))
}

const maxSize = 1 << 48 // entries; a larger log would overflow the indexes of its hashes

// parseCheckpoint parses the signed text of a checkpoint, and ignores extension lines.
func parseCheckpoint(text string) (c Checkpoint, err error) {
	lines := strings.SplitN(text, "\n", 4)
	if len(lines) < 4 {
		return c, Wrongf(FaultCheckpoint, "expected three lines, got %d", len(lines)-1)
	}
	size, err := strconv.ParseInt(lines[1], 10, 64)
	if err != nil || size < 0 || size > maxSize || strconv.FormatInt(size, 10) != lines[1] {
		return c, Wrongf(FaultCheckpoint, "%q is not a valid entry count", lines[1])
	}
	root, err := base64.StdEncoding.Strict().DecodeString(lines[2])
	if err != nil || len(root) != len(c.Root) {
		return c, Wrongf(FaultCheckpoint, "%q is not a valid root hash", lines[2])
	}
	return Checkpoint{Origin: lines[0], Size: uint64(size), Root: task.Digest(root)}, nil
}

// IsKey reports whether text is a well-formed key of a log.
func IsKey(text string) bool {
	_, err := note.NewVerifier(text)
	return err == nil
}

// OpenCheckpoint parses a signed checkpoint, and verifies it with the log's public key.
func OpenCheckpoint(signed []byte, key string) (c Checkpoint, err error) {
	verifier, err := note.NewVerifier(strings.TrimSpace(key))
	if err != nil {
		return c, fmt.Errorf("%q is not a valid log key; give the key exactly as the log publishes it: %w", key, err)
	}
	n, err := note.Open(signed, note.VerifierList(verifier))
	if u, ok := errors.AsType[*note.UnverifiedNoteError](err); ok {
		if origin, _, _ := strings.Cut(u.Note.Text, "\n"); origin != verifier.Name() {
			return c, Wrongf(FaultOther, "the checkpoint is for the log %.100q, but the key is for %s", origin, verifier.Name())
		}
	}
	if err != nil {
		return c, Wrongf(FaultSignature, "not a checkpoint signed by the key %s+%08x: %w", verifier.Name(), verifier.KeyHash(), err)
	}
	// Package note ignores the padding bits of base64.
	if _, err := base64.StdEncoding.Strict().DecodeString(n.Sigs[0].Base64); err != nil {
		return c, Wrongf(FaultSignature, "the checkpoint's signature was modified: %w", err)
	}
	c, err = parseCheckpoint(n.Text)
	if err == nil && c.Origin != verifier.Name() {
		err = Wrongf(FaultOther, "the checkpoint is for %s, but the key is for %s", c.Origin, verifier.Name())
	}
	return c, err
}
