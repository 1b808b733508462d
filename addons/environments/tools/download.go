package tools

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"time"

	"github.com/sheafgrid/sheaf/addons/environments/index"
	"github.com/sheafgrid/sheaf/addons/environments/lock"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace/stall"
)

const (
	maxArchiveSize   = 4 << 30
	downloadAttempts = 3
	downloadTimeout  = 6 * time.Hour
	stallTimeout     = time.Minute
)

// Download returns the path of a package's archive in the cache, fetching and verifying it if necessary.
func (b *Box) Download(ctx context.Context, p lock.Package) (string, error) {
	p, err := b.Fetch(ctx, index.Python{}, p)
	return p.Location, err
}

// Cached returns the path of a package's archive, or "" if it is not in the cache.
func (b *Box) Cached(p lock.Package) string {
	if !lock.IsArchive(p.File, p.SHA256) || !fsutil.Exists(b.archivePath(p)) {
		return ""
	}
	userdir.Touch(filepath.Dir(b.archivePath(p)))
	return b.archivePath(p)
}

func (b *Box) archivePath(p lock.Package) string {
	return filepath.Join(b.Dir, "archives", p.SHA256, p.File)
}

// Fetch is like Download, but also uses the credentials of a project's indexes, and accepts a package whose checksum is
// not yet known. It returns the package with its checksum and its Location in the cache.
func (b *Box) Fetch(ctx context.Context, project index.Python, p lock.Package) (lock.Package, error) {
	if path := b.Cached(p); path != "" {
		p.Location = path
		return p, nil
	}
	if !index.IsRemote(p.Location) {
		f, err := fsutil.Open(ctx, p.Location)
		if err != nil {
			return lock.Package{}, err
		}
		defer f.Close()
		return b.Store(p, f)
	}
	transport, err := b.transport.get(ctx, b.newTransport)
	if err != nil {
		return lock.Package{}, err
	}
	project.Add(b.Settings.Python)
	client := &http.Client{Transport: authenticator{transport, project}, Timeout: downloadTimeout}
	for attempt := 1; ; attempt++ {
		stored, err := b.get(ctx, client, p)
		switch {
		case err == nil:
			return stored, nil
		case ctx.Err() != nil:
			return lock.Package{}, ctx.Err()
		case attempt == downloadAttempts || !errors.Is(err, ErrNetwork):
			return lock.Package{}, fmt.Errorf("cannot download %s from %s: %w", p.File, index.Redact(p.Location), err)
		}
		b.Report("Retrying the download of %s (attempt %d of %d)", p.File, attempt+1, downloadAttempts)
		time.Sleep(time.Duration(attempt) * 100 * time.Millisecond)
	}
}

func (b *Box) get(ctx context.Context, client *http.Client, p lock.Package) (lock.Package, error) {
	ctx, watchdog, stop := stall.Watch(ctx, stallTimeout)
	defer stop()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, p.Location, nil)
	if err != nil {
		return p, errors.New("the URL is malformed; percent-encode any special characters in it")
	}
	response, err := client.Do(request)
	if err != nil {
		return p, connectionError(errors.Unwrap(err)) // the outer error only adds the URL
	}
	defer response.Body.Close()
	switch response.StatusCode {
	case http.StatusOK:
		return b.Store(p, networkReader{watchdog.Reader(response.Body)})
	case http.StatusUnauthorized, http.StatusForbidden:
		return p, ErrLogin
	case http.StatusNotFound, http.StatusGone:
		return p, errors.New("the server does not have this file; correct its URL if your requirements give one, or else use --upgrade to choose the versions again")
	}
	return p, fmt.Errorf("HTTP status %d; %w", response.StatusCode, ErrNetwork)
}

func connectionError(err error) error {
	return fmt.Errorf("%s; %w", index.Redact(err.Error()), cmp.Or(diagnose(err.Error()), ErrNetwork))
}

// networkReader marks its errors as those of the connection, rather than the disk.
type networkReader struct{ body io.Reader }

func (r networkReader) Read(p []byte) (int, error) {
	n, err := r.body.Read(p)
	if err != nil && err != io.EOF {
		err = connectionError(err)
	}
	return n, err
}

// Store adds an archive to the cache, and returns the package with its checksum and Location. If the package already
// has a checksum, the content must match it. The file appears only once it is complete.
func (b *Box) Store(p lock.Package, content io.Reader) (_ lock.Package, err error) {
	defer func() { err = b.ExplainFullDisk(err) }()
	dir, err := b.TempDir()
	if err != nil {
		return p, err
	}
	defer os.RemoveAll(dir)
	f, err := os.Create(filepath.Join(dir, "archive"))
	if err != nil {
		return p, err
	}
	size, digest, err := hashing.Read(io.TeeReader(io.LimitReader(content, maxArchiveSize+1), f))
	err = cmp.Or(err, f.Sync(), f.Close())
	sum := digest.String()
	switch {
	case err != nil:
		return p, err
	case !lock.IsArchive(p.File, sum):
		return p, fmt.Errorf("%.80q is not a valid name for a package's archive", p.File)
	case size > maxArchiveSize:
		return p, fmt.Errorf("%s is larger than the limit of %d GiB", p.File, maxArchiveSize>>30)
	case p.SHA256 != "" && p.SHA256 != sum:
		return p, fmt.Errorf("%s does not match its checksum, so it was damaged or replaced; try again, or use --upgrade if you expected it to change", p.File)
	}
	p.SHA256 = sum
	p.Location = b.archivePath(p)
	err = os.MkdirAll(filepath.Dir(p.Location), 0o700)
	if err != nil || fsutil.Exists(p.Location) {
		return p, err
	}
	return p, fsutil.Rename(f.Name(), p.Location)
}

// ExplainFullDisk adds the directory and the remedy to an error that reports a full disk. It leaves others unchanged.
func (b *Box) ExplainFullDisk(err error) error {
	if fsutil.IsNoSpace(err) {
		return fmt.Errorf("cannot write to %s: %w", b.Dir, ErrDiskFull)
	}
	return err
}
