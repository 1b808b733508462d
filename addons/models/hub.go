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
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/task"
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

// fetch makes sure that the cache has some files of a revision. It starts only if the disk has room for all of them.
func (s *Store) fetch(ctx context.Context, ref Ref, rev revision, files []file) error {
	missing := slices.DeleteFunc(slices.Clone(files), func(f file) bool {
		info, err := os.Stat(filepath.Join(s.Cache, rev.path(ref, f)))
		return err == nil && info.Size() == f.Size
	})
	if len(missing) == 0 {
		return nil
	}
	parts := filepath.Join(s.Cache, ref.folder(), ".sheaf-"+task.Sum([]byte(s.Work)).String()[:8]) // each user has their own lock
	if err := os.MkdirAll(parts, 0o755); err != nil {
		return err
	}
	defer os.Remove(parts) // if it is empty
	begun, _ := fsutil.Size(parts)
	if free, _, err := fsutil.Space(parts); err == nil && sizeOf(missing)-begun > free {
		return fmt.Errorf("its files have %s, but only %s is free in %s; make room, or set HF_HOME", quantity.BytesText(sizeOf(missing)), quantity.BytesText(free), s.Cache)
	}
	for _, f := range missing {
		if err := s.download(ctx, ref, rev, f, parts); err != nil {
			return fmt.Errorf("downloading %s: %w", f.Name, err)
		}
	}
	return nil
}

// download adds a file to the cache once it is complete. Until then it stays in parts, where a later run continues it.
func (s *Store) download(ctx context.Context, ref Ref, rev revision, f file, parts string) error {
	name := rev.path(ref, f)
	part, err := os.OpenFile(filepath.Join(parts, task.Sum([]byte(name)).String()), os.O_RDWR|os.O_CREATE, 0o644)
	if err != nil {
		return err
	}
	defer part.Close()
	hash := hashing.New()
	done, err := io.Copy(hash, part)
	step := fmt.Sprintf("Downloading %s of %s (%s)", f.Name, ref.Name, quantity.BytesText(f.Size))
	progress := func(n int) {
		done += int64(n)
		if f.Size > 4<<20 {
			s.tell(step, int(done>>20), int(f.Size>>20))
		}
	}
	address := url.URL{Path: "/" + ref.Name + "/resolve/" + rev.Commit + "/" + f.Name}
	if err == nil && (done == 0 || done < f.Size) {
		err = s.get(ctx, address.EscapedPath(), &done, func(body io.Reader) error {
			_, err := io.Copy(io.MultiWriter(part, hash, counter(progress)), io.LimitReader(body, f.Size+1-done))
			if errors.As(err, new(*os.PathError)) { // the disk has failed, and not the hub
				return refusal{err}
			}
			return err
		})
	}
	if err != nil {
		return err
	}
	if hash.Size != f.Size || f.LFS.SHA256 != "" && f.LFS.SHA256 != hash.Digest().String() {
		return cmp.Or(part.Truncate(0), errors.New("it does not match the size or the checksum that the hub lists; try again"))
	}
	return finish(part, filepath.Join(s.Cache, name))
}

// finish closes a complete file, and moves it to its place.
func finish(part *os.File, local string) error {
	if err := cmp.Or(part.Chmod(0o644), part.Sync(), part.Close(), os.MkdirAll(filepath.Dir(local), 0o755)); err != nil {
		return err
	}
	return fsutil.Rename(part.Name(), local)
}

type counter func(n int)

func (c counter) Write(b []byte) (int, error) {
	c(len(b))
	return len(b), nil
}
