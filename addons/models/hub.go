package models

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/url"
	"os"
	"path/filepath"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

const maxListing = 16 << 20

// file is an entry in the hub's list of a model's files.
type file struct {
	Name string `json:"rfilename"`
	Size int64  `json:"size"`
	LFS  struct {
		SHA256 string `json:"sha256"` // only large files have one
	} `json:"lfs"`
}

// ask returns what the hub says of a model.
func (s *Store) ask(ctx context.Context, ref Ref) (rev revision, err error) {
	var text []byte
	err = s.get(ctx, "/api/models/"+ref.Name+"/revision/"+url.PathEscape(ref.Revision)+"?blobs=true", new(int64), func(body io.Reader) (err error) {
		text, err = fsutil.ReadAll(body, "the hub's answer", maxListing)
		return err
	})
	if err == nil {
		rev, err = decodeRevision(text)
	}
	if s.Endpoint != remote.PublicHub { // its "public" may mean the whole company
		rev.Private = "the hub in HF_ENDPOINT"
	}
	return rev, err
}

func decodeRevision(text []byte) (revision, error) {
	var answer struct {
		SHA      string
		Private  any // each must be false, rather than missing
		Gated    any // or else the kind of approval
		Siblings []file
	}
	if err := json.Unmarshal(text, &answer); err != nil {
		return revision{}, fmt.Errorf("the hub's answer is not valid: %w", err)
	}
	rev := revision{Commit: answer.SHA, Files: answer.Siblings, fresh: true}
	if answer.Private != false || answer.Gated != false {
		rev.Private = "a private or gated repository"
	}
	return rev, rev.check()
}

// download stores a file of a model at local. The file appears only once it is complete.
func (s *Store) download(ctx context.Context, ref Ref, commit string, f file, local string) error {
	if err := os.MkdirAll(filepath.Dir(local), 0o755); err != nil {
		return err
	}
	part, err := os.CreateTemp(filepath.Join(s.Cache, ref.folder()), ".sheaf-")
	if err != nil {
		return err
	}
	defer os.Remove(part.Name())
	step, done := fmt.Sprintf("Downloading %s of %s (%s)", f.Name, ref.Name, quantity.BytesText(f.Size)), int64(0)
	progress := func(n int) {
		if done += int64(n); s.Progress != nil && f.Size > 4<<20 {
			s.Progress(step, int(done>>20), int(f.Size>>20))
		}
	}
	address := url.URL{Path: "/" + ref.Name + "/resolve/" + commit + "/" + f.Name}
	hash := hashing.New()
	err = s.get(ctx, address.EscapedPath(), &done, func(body io.Reader) error {
		_, err := io.Copy(io.MultiWriter(hash, part, counter(progress)), io.LimitReader(body, f.Size+1-done))
		return err
	})
	if err == nil && (hash.Size != f.Size || f.LFS.SHA256 != "" && f.LFS.SHA256 != hash.Digest().String()) {
		err = errors.New("it does not match the size or the checksum that the hub lists; try again")
	}
	if err := cmp.Or(err, part.Chmod(0o644), part.Sync(), part.Close()); err != nil {
		return err
	}
	return fsutil.Rename(part.Name(), local)
}

type counter func(n int)

func (c counter) Write(b []byte) (int, error) {
	c(len(b))
	return len(b), nil
}
