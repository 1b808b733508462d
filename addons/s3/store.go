package s3

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"net"
	"net/http"
	"net/url"
	"strings"
	"time"

	"github.com/minio/minio-go/v7"
	"github.com/minio/minio-go/v7/pkg/credentials"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/lazyregexp"
	"github.com/sheafgrid/sheaf/internal/text/textfile"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/task"
)

// Store is a bucket with blobs. Make one with New, and Close it.
type Store struct {
	core      minio.Core
	bucket    string
	host      string // for errors
	prefix    string // with a slash at its end, or empty
	transport *http.Transport
	keeps     chan struct{} // holds one for each large blob of which a part is kept while it is sent
}

// How long a server may be silent, and how often a call is tried.
const (
	dialTimeout   = 5 * time.Second
	answerTimeout = 60 * time.Second
	tries         = 4
)

// New makes a store. It does not reach the server; Check does.
func New(c Config) (*Store, error) {
	if err := c.Validate(); err != nil {
		return nil, err
	}
	u, err := url.Parse(c.Endpoint)
	if err != nil {
		return nil, errors.New("S3 server: invalid URL")
	}
	transport := &http.Transport{
		DialContext:           (&net.Dialer{Timeout: dialTimeout}).DialContext,
		TLSHandshakeTimeout:   dialTimeout,
		ResponseHeaderTimeout: answerTimeout, MaxIdleConnsPerHost: 32, IdleConnTimeout: 30 * time.Second,
		DisableCompression: true, // or a range would not be what it says
	}
	core, err := minio.NewCore(u.Host, &minio.Options{
		Creds: credentials.NewStaticV4(c.Keys.access, c.Keys.secret, ""), Secure: u.Scheme == "https",
		Region: cmp.Or(c.Region, "us-east-1"), Transport: transport, MaxRetries: tries, BucketLookup: minio.BucketLookupPath,
	})
	if err != nil {
		return nil, fmt.Errorf("S3 server %s: %w", u.Host, err)
	}
	s := &Store{core: *core, bucket: c.Bucket, host: u.Host, transport: transport, keeps: make(chan struct{}, maxKept)}
	if c.Prefix != "" {
		s.prefix = c.Prefix + "/"
	}
	return s, nil
}

// Close gives connections back.
func (s *Store) Close() { s.transport.CloseIdleConnections() }

// Check reaches the server, and reports what is wrong with the bucket or with the keys.
func (s *Store) Check(ctx context.Context) error {
	ok, err := s.core.BucketExists(ctx, s.bucket)
	if err != nil {
		return s.about("", err)
	}
	if !ok {
		return fmt.Errorf("S3 server %s has no bucket %q; create it first", s.host, s.bucket)
	}
	return nil
}

func (s *Store) blobName(d task.Digest) string { return s.prefix + "blob/" + d.String() }
func (s *Store) listName(d task.Digest) string { return s.prefix + "list/" + d.String() }

// about gives an error of the server its sentinel, and says what it is about. nil stays nil.
func (s *Store) about(what string, err error) error {
	if err == nil {
		return nil
	}
	if what != "" {
		what += ": "
	}
	answer := minio.ToErrorResponse(err)
	switch {
	case errors.Is(err, context.Canceled), errors.Is(err, context.DeadlineExceeded):
		return fmt.Errorf("%s%w", what, err)
	case answer.Code == minio.NoSuchKey, answer.StatusCode == http.StatusNotFound && answer.Code != minio.NoSuchBucket:
		return fmt.Errorf("%s%w", what, storage.ErrNotFound)
	case answer.StatusCode == http.StatusInsufficientStorage, answer.Code == "QuotaExceeded", answer.Code == "XMinioStorageFull", answer.Code == "XMinioAdminBucketQuotaExceeded":
		return fmt.Errorf("%s%w: S3 server %s, bucket %s: %s", what, storage.ErrNoSpace, s.host, s.bucket, answer.Code)
	case answer.Code != "":
		return fmt.Errorf("%s%w: S3 server %s, bucket %s: %s (%s)", what, storage.ErrUnavailable, s.host, s.bucket, answer.Code, answer.Message)
	}
	return fmt.Errorf("%s%w: S3 server %s: %w", what, storage.ErrUnavailable, s.host, err)
}

// aboutBlob is about for an error that concerns one blob.
func (s *Store) aboutBlob(d task.Digest, err error) error { return s.about("blob "+d.String(), err) }

// Has implements storage.Blobs.
func (s *Store) Has(ctx context.Context, digest task.Digest) (bool, error) {
	return exists(s.stat(ctx, digest))
}

// exists converts the result of stat or statHere into that of Has.
func exists(_ int64, err error) (bool, error) {
	if errors.Is(err, storage.ErrNotFound) {
		return false, nil
	}
	return err == nil, err
}

// stat is the size of a blob. One that was put aside is brought back.
func (s *Store) stat(ctx context.Context, digest task.Digest) (int64, error) {
	size, err := s.statHere(ctx, digest)
	if errors.Is(err, storage.ErrNotFound) {
		if err = s.bringBack(ctx, digest, err); err == nil {
			return s.statHere(ctx, digest)
		}
	}
	return size, err
}

// statHere is the size of a blob that is in its place.
func (s *Store) statHere(ctx context.Context, digest task.Digest) (int64, error) {
	info, err := s.core.StatObject(ctx, s.bucket, s.blobName(digest), minio.StatObjectOptions{})
	return info.Size, s.aboutBlob(digest, err)
}

// Delete implements storage.Blobs.
func (s *Store) Delete(ctx context.Context, digest task.Digest) error {
	return s.remove(ctx, digest, s.blobName(digest), s.listName(digest))
}

// List implements storage.Blobs.
func (s *Store) List(ctx context.Context, fn func(digest task.Digest, size int64) error) error {
	return s.each(ctx, "blob/", func(name string, o minio.ObjectInfo) error {
		d, err := task.ParseDigest(name)
		if err != nil {
			return nil // somebody else's
		}
		return fn(d, o.Size)
	})
}

// each calls fn for each object below a prefix, in the order of their names.
func (s *Store) each(ctx context.Context, below string, fn func(name string, o minio.ObjectInfo) error) error {
	if err := ctx.Err(); err != nil {
		return fmt.Errorf("bucket %s: %w", s.bucket, err)
	}
	prefix := s.prefix + below
	for o := range s.core.ListObjectsIter(ctx, s.bucket, minio.ListObjectsOptions{Prefix: prefix, Recursive: true}) {
		if o.Err != nil {
			return s.about("list of blobs", o.Err)
		}
		if err := fn(o.Key[len(prefix):], o); err != nil {
			return err
		}
	}
	return nil
}

// Usage implements storage.Blobs. It lists the whole bucket: a request for each thousand blobs.
func (s *Store) Usage(ctx context.Context) (storage.Usage, error) {
	var u storage.Usage
	err := s.each(ctx, "blob/", func(_ string, o minio.ObjectInfo) error {
		u.Blobs++
		u.Bytes += o.Size
		return nil
	})
	if err == nil {
		err = s.each(ctx, "list/", func(_ string, o minio.ObjectInfo) error {
			u.Bytes += o.Size
			return nil
		})
	}
	return u, err
}

// Config says which bucket is meant, and how it is reached. Its keys are never part of an error or a log.
type Config struct {
	Endpoint string // URL of the server, such as https://s3.example.org:9000
	Bucket   string // which must be there
	Region   string // "": us-east-1
	Prefix   string // of all objects' names, without a slash at its ends; "": none
	Keys     Keys
}

// Keys let whoever knows them into a bucket.
type Keys struct {
	access, secret string
}

// NewKeys makes keys of what the server calls access key and secret key.
func NewKeys(access, secret string) Keys { return Keys{access, secret} }

// String hides the keys wherever they are printed.
func (k Keys) String() string { return "(keys)" }

// GoString hides them, too.
func (k Keys) GoString() string { return "s3.Keys{}" }

// maxKeys bounds a file of keys, in bytes.
const maxKeys = 4096

// ReadKeys reads keys from a file of two lines, the access key and the secret key.
func ReadKeys(ctx context.Context, path string) (Keys, error) {
	b, err := fsutil.ReadSmall(ctx, path, maxKeys)
	if err != nil {
		return Keys{}, fmt.Errorf("S3 credentials: %w", err)
	}
	text, err := textfile.Decode(b)
	if err != nil {
		return Keys{}, fmt.Errorf("S3 credentials: %s: %w", path, err)
	}
	lines := strings.Fields(string(text))
	if len(lines) != 2 {
		return Keys{}, fmt.Errorf("S3 credentials: %s must contain two lines, the access key and the secret key", path)
	}
	return Keys{lines[0], lines[1]}, nil
}

// Name names the bucket and its server, without its keys.
func (c Config) Name() string {
	return strings.TrimSuffix(strings.TrimSuffix(c.Endpoint, "/")+"/"+c.Bucket+"/"+c.Prefix, "/")
}

// Open implements storage.Bucket.
func (c Config) Open(prefix string) (storage.BucketStore, error) {
	c.Prefix = strings.TrimPrefix(c.Prefix+"/"+prefix, "/")
	return New(c)
}

var (
	bucketName = lazyregexp.New(`^[a-z0-9][a-z0-9.-]{1,61}[a-z0-9]$`)
	prefixName = lazyregexp.New(`^([a-zA-Z0-9._-]+/)*[a-zA-Z0-9._-]*$`)
)

// Validate reports what is wrong with c.
func (c Config) Validate() error {
	u, err := url.Parse(c.Endpoint)
	switch {
	case err != nil || u.Scheme != "http" && u.Scheme != "https" || u.Host == "" || u.User != nil || strings.Trim(u.Path, "/") != "" || u.RawQuery != "":
		return errors.New("S3 server: expected a URL like https://s3.example.org:9000, without a path or credentials")
	case !bucketName.MatchString(c.Bucket):
		return fmt.Errorf("S3 server %s: %q is not a valid bucket name", u.Host, c.Bucket)
	case !prefixName.MatchString(c.Prefix) || strings.HasSuffix(c.Prefix, "/"):
		return fmt.Errorf("S3 server %s: invalid prefix %q; expected letters and digits, optionally separated by . _ - or /", u.Host, c.Prefix)
	case c.Keys.access == "" || c.Keys.secret == "":
		return fmt.Errorf("S3 server %s: no credentials specified", u.Host)
	}
	return nil
}
