package models

import (
	"cmp"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net/http"
	"net/url"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

const (
	maxListing   = 16 << 20
	stallTimeout = time.Minute
)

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
	err = s.get(ctx, "/api/models/"+ref.Name+"/revision/"+url.PathEscape(ref.Revision)+"?blobs=true", func(body io.Reader) error {
		text, err := fsutil.ReadAll(body, "the hub's answer", maxListing)
		if err == nil {
			rev, err = decodeRevision(text)
		}
		return err
	})
	if s.Endpoint != publicHub { // its "public" may mean the whole company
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
	rev := revision{Commit: answer.SHA, Files: answer.Siblings}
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
	err = s.get(ctx, address.EscapedPath(), func(body io.Reader) error {
		size, digest, err := hashing.Read(io.TeeReader(io.LimitReader(body, f.Size+1), io.MultiWriter(part, counter(progress))))
		if err == nil && (size != f.Size || f.LFS.SHA256 != "" && f.LFS.SHA256 != digest.String()) {
			return errors.New("it does not match the size or the checksum that the hub lists; try again")
		}
		return err
	})
	if err := cmp.Or(err, part.Chmod(0o644), part.Sync(), part.Close()); err != nil {
		return err
	}
	return fsutil.Rename(part.Name(), local)
}

// get requests a path of the hub, and gives up if the answer stalls. The token does not follow redirects to other domains.
func (s *Store) get(ctx context.Context, path string, read func(io.Reader) error) error {
	if s.Offline {
		return errors.New("it is not in the cache, and HF_HUB_OFFLINE is set; unset that variable")
	}
	ctx, watchdog, stop := stall.Watch(ctx, stallTimeout)
	defer stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, s.Endpoint+path, nil)
	if err != nil {
		return errors.New("HF_ENDPOINT is not a valid URL")
	}
	if s.Token != "" {
		request.Header.Set("Authorization", "Bearer "+s.Token)
	}
	response, err := http.DefaultClient.Do(request)
	if err != nil {
		return fmt.Errorf("cannot reach the hub: %w; check your connection, and HF_ENDPOINT if it is set", errors.Unwrap(err)) // the outer error may have a signed URL
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return read(watchdog.Reader(response.Body))
	case http.StatusUnauthorized, http.StatusForbidden, http.StatusNotFound: // the hub does not reveal private names
		return errors.New("the hub does not have it, or you have no access; check the full name (OWNER/NAME) and the revision. " +
			"For a gated or private model, accept its terms and set HF_TOKEN")
	}
	return fmt.Errorf("the hub answered with HTTP status %d; try again later", response.StatusCode)
}

type counter func(n int)

func (c counter) Write(b []byte) (int, error) {
	c(len(b))
	return len(b), nil
}
