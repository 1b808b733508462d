package update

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
	"slices"
	"strings"
	"time"

	"aead.dev/minisign"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/integrity/hashing"
	"github.com/sheafgrid/sheaf/internal/pace/stall"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// Names in a release's folder, beside the programs.
const (
	ManifestName  = "sheaf.json"
	SignatureName = "sheaf.json.minisig"
)

// Bounds on what a release may be, in bytes.
const (
	maxManifest  = 64 << 10
	maxSignature = 4 << 10
	maxProgram   = 512 << 20
	maxFiles     = 64
)

const manifestFormat = 1 // the one layout that there is; fields may be added to it: older programs skip them

// ErrNotOurs is wrapped where a release is not signed by who publishes this program.
var ErrNotOurs = errors.New("the release is not signed with the key that this program trusts")

// Manifest says what a release holds. Only its signature makes it worth reading.
type Manifest struct {
	Format  int     `json:"format"`
	Program string  `json:"program"` // always sheaf
	Version Version `json:"version"`
	Files   []File  `json:"files"`

	Companions []Companion `json:"companions,omitempty"`
}

// File is the program for one system.
type File struct {
	Platform string      `json:"platform"` // such as linux/amd64
	Name     string      `json:"name"`     // in the release's folder
	Size     int64       `json:"size"`     // bytes
	SHA256   task.Digest `json:"sha256"`
}

// Version is the version of a release.
type Version = protocol.ReleaseVersion

var (
	fileName     = lazyregexp.New(`^[A-Za-z0-9][A-Za-z0-9._-]{0,99}$`)
	platformName = lazyregexp.New(`^[a-z0-9]{1,20}/[a-z0-9]{1,20}$`)
)

// ParseManifest reads a manifest, and refuses one that cannot be meant.
func ParseManifest(b []byte) (m Manifest, err error) {
	if len(b) > maxManifest {
		return m, fmt.Errorf("the manifest exceeds %d bytes", maxManifest)
	}
	if err := json.Unmarshal(b, &m); err != nil {
		return Manifest{}, fmt.Errorf("the manifest is damaged: %w", err)
	}
	if err := m.Validate(); err != nil {
		return Manifest{}, err
	}
	return m, nil
}

// Validate refuses a manifest that cannot be meant.
func (m *Manifest) Validate() error {
	switch {
	case m.Format != manifestFormat:
		return fmt.Errorf("the manifest has format %d, but this program supports format %d; install the new version manually", m.Format, manifestFormat)
	case m.Program != "sheaf":
		return fmt.Errorf("the manifest is for %.40q, not for sheaf", m.Program)
	case len(m.Files) == 0 || len(m.Files) > maxFiles:
		return fmt.Errorf("the manifest lists %d files; expected 1 to %d", len(m.Files), maxFiles)
	}
	for i, f := range m.Files {
		switch {
		case !platformName.MatchString(f.Platform):
			return fmt.Errorf("invalid platform %.40q in the manifest; expected a value such as linux/amd64", f.Platform)
		case slices.ContainsFunc(m.Files[:i], func(other File) bool { return other.Platform == f.Platform }):
			return fmt.Errorf("the manifest has two programs for %s", f.Platform)
		}
		if err := f.validate(); err != nil {
			return err
		}
	}
	for _, c := range m.Companions {
		if err := c.validate(); err != nil {
			return err
		}
	}
	return nil
}

func (f *File) validate() error {
	switch {
	case !fileName.MatchString(f.Name):
		return fmt.Errorf("invalid file name %.40q in the manifest; expected letters, digits, dots and dashes", f.Name)
	case f.Size <= 0 || f.Size > maxProgram:
		return fmt.Errorf("the manifest lists %s with a size of %d bytes; expected 1 to %d bytes", f.Name, f.Size, maxProgram)
	case f.SHA256.IsZero():
		return fmt.Errorf("the manifest has no digest for %s", f.Name)
	}
	return nil
}

// For is the program for a platform.
func (m *Manifest) For(platform string) (File, error) {
	i := slices.IndexFunc(m.Files, func(f File) bool { return f.Platform == platform })
	if i < 0 {
		return File{}, fmt.Errorf("version %s is not available for %s", m.Version, platform)
	}
	return m.Files[i], nil
}

// Encode is the manifest as it is signed and served.
func (m *Manifest) Encode() ([]byte, error) {
	slices.SortFunc(m.Files, func(a, b File) int { return cmp.Compare(a.Platform, b.Platform) })
	if err := m.Validate(); err != nil {
		return nil, err
	}
	b, err := json.MarshalIndent(m, "", "  ")
	return append(b, '\n'), err
}

// ParseKey reads a public key as minisign prints it: 56 characters, alone or in its file.
func ParseKey(text string) (k minisign.PublicKey, err error) {
	if err := k.UnmarshalText([]byte(strings.TrimSpace(text))); err != nil {
		return k, fmt.Errorf("%.60q is not a minisign public key; expected 56 characters starting with RW", text)
	}
	return k, nil
}

// Open returns the manifest that a key has signed. It reads nothing of one that the key has not.
func Open(manifest, signature []byte, key minisign.PublicKey) (Manifest, error) {
	if len(manifest) > maxManifest || len(signature) > maxSignature {
		return Manifest{}, fmt.Errorf("%w: the manifest or signature is too long", ErrNotOurs)
	}
	if !minisign.Verify(key, manifest, signature) {
		return Manifest{}, ErrNotOurs
	}
	return ParseManifest(manifest)
}

const patience = 30 * time.Second // how long a server may send nothing

// Source is the folder of the newest release on some server. Only what the key has signed is believed.
type Source struct {
	base   *url.URL
	key    minisign.PublicKey
	client *http.Client
}

// NewSource takes the address of the folder: https, or http on this machine.
func NewSource(address string, key minisign.PublicKey) (*Source, error) {
	u, err := parseAddress(address)
	if err != nil {
		return nil, err
	}
	return &Source{base: u, key: key, client: &http.Client{CheckRedirect: func(r *http.Request, via []*http.Request) error {
		if len(via) >= 5 {
			return errors.New("too many redirects")
		}
		return allowed(r.URL)
	}}}, nil
}

func parseAddress(address string) (*url.URL, error) {
	u, err := url.Parse(strings.TrimSuffix(address, "/") + "/")
	if err != nil {
		return nil, fmt.Errorf("invalid release URL: %w", err)
	}
	return u, allowed(u)
}

// allowed refuses plain HTTP: the signature would hold, but a listener could keep a machine on an old version.
func allowed(u *url.URL) error {
	if u.Host != "" && (u.Scheme == "https" || u.Scheme == "http" && remote.IsLoopback("http://"+u.Host)) {
		return nil
	}
	return fmt.Errorf("the release URL must start with https://, but is %.200q", u.Redacted())
}

// Manifest fetches what the newest release is.
func (s *Source) Manifest(ctx context.Context) (m Manifest, err error) {
	manifest, err := s.small(ctx, ManifestName, maxManifest)
	if err != nil {
		return m, err
	}
	signature, err := s.small(ctx, SignatureName, maxSignature)
	if err != nil {
		return m, err
	}
	if m, err = Open(manifest, signature, s.key); err != nil {
		return m, fmt.Errorf("%s: %w", s.base.Redacted(), err)
	}
	return m, nil
}

func (s *Source) small(ctx context.Context, name string, limit int64) (b []byte, err error) {
	err = s.get(ctx, name, func(r io.Reader) error {
		b, err = fsutil.ReadAll(r, "the response", limit)
		return err
	})
	return b, err
}

// Program fetches one file of a release to path. Nothing stays there unless it is whole and as the manifest says.
func (s *Source) Program(ctx context.Context, f File, path string) error {
	if err := fsutil.RemoveIfExists(path); err != nil {
		return err
	}
	out, err := os.OpenFile(path, os.O_WRONLY|os.O_CREATE|os.O_EXCL, 0o700)
	if err != nil {
		return err
	}
	sum := hashing.New()
	err = s.get(ctx, f.Name, func(r io.Reader) error {
		n, err := io.Copy(io.MultiWriter(out, sum), io.LimitReader(r, f.Size+1))
		switch {
		case err != nil:
			return err
		case n != f.Size:
			return fmt.Errorf("size mismatch: the manifest lists %d bytes", f.Size)
		case sum.Digest() != f.SHA256:
			return errors.New("the file does not match the digest in the manifest")
		}
		return out.Sync()
	})
	err = cmp.Or(err, out.Close())
	if err != nil {
		_ = os.Remove(path)
	}
	if fsutil.IsNoSpace(err) {
		return fmt.Errorf("not enough disk space for %s, which needs %d MiB: %w", path, f.Size>>20+1, err)
	}
	return err
}

func (s *Source) get(ctx context.Context, name string, read func(io.Reader) error) (err error) {
	ctx, watchdog, stop := stall.Watch(ctx, patience)
	defer stop()
	address := s.base.JoinPath(name)
	defer func() {
		if err != nil {
			err = fmt.Errorf("fetching %s: %w", address.Redacted(), remote.WithoutURL(cmp.Or(context.Cause(ctx), err)))
		}
	}()
	request, err := http.NewRequestWithContext(ctx, http.MethodGet, address.String(), nil)
	if err != nil {
		return err
	}
	answer, err := s.client.Do(request)
	if err != nil {
		return err
	}
	defer answer.Body.Close()
	if answer.StatusCode != http.StatusOK {
		return fmt.Errorf("the server returned %s", answer.Status)
	}
	return read(watchdog.Reader(answer.Body))
}
