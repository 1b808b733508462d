package s3test

import (
	"bytes"
	"cmp"
	"crypto/rand"
	"encoding/xml"
	"errors"
	"fmt"
	"hash/crc32"
	"io"
	"io/fs"
	"maps"
	"net"
	"net/http"
	"net/http/httputil"
	"net/url"
	"os"
	"path/filepath"
	"slices"
	"strconv"
	"strings"
	"sync"
	"syscall"
	"time"
)

// imitation serves the part of S3 that package s3 uses. It sends every list as one page.
type imitation struct {
	file func(name string) string

	mu      sync.Mutex
	uploads map[string]*upload // by ID
}

// upload is an object that is being sent in parts.
type upload struct {
	key   string
	parts map[int][]byte
}

// element has the fields of all the XML answers.
type element struct {
	XMLName                xml.Name
	Bucket, Key, ETag      string     `xml:",omitempty"`
	UploadID               string     `xml:"UploadId,omitempty"`
	Size, PartNumber       int        `xml:",omitempty"`
	LastModified           *time.Time `xml:",omitempty"`
	Contents, Upload, Part []element
}

// refusal is an error answer.
type refusal struct {
	status int
	code   string
}

func (r refusal) Error() string { return r.code }

func (s *Server) imitate(address string) {
	listener, err := net.Listen("tcp", address)
	if err != nil {
		s.tb.Fatal(err)
	}
	server := &http.Server{Handler: &imitation{file: s.File, uploads: map[string]*upload{}}}
	var serving sync.WaitGroup
	serving.Go(func() { _ = server.Serve(listener) }) // until it is closed
	s.stop = func() {
		_ = server.Close()
		serving.Wait()
	}
}

func (s *imitation) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	answer, err := s.answer(w.Header(), r)
	switch {
	case err != nil:
		why := refusal{http.StatusBadRequest, "InvalidRequest"}
		if !errors.As(err, &why) && (errors.Is(err, fs.ErrNotExist) || errors.Is(err, syscall.ENOTDIR)) {
			why = refusal{http.StatusNotFound, "NoSuchKey"}
		}
		w.WriteHeader(why.status)
		fmt.Fprintf(w, "<Error><Code>%s</Code></Error>", why.code)
	case r.Method == http.MethodDelete:
		w.WriteHeader(http.StatusNoContent)
	default:
		http.ServeContent(w, r, "", time.Now(), bytes.NewReader(answer))
	}
}

func (s *imitation) answer(header http.Header, r *http.Request) ([]byte, error) {
	bucket, key, _ := strings.Cut(r.URL.Path[1:], "/")
	body, err := readBody(r)
	s.mu.Lock()
	defer s.mu.Unlock()
	if r.Header.Get("X-Amz-Copy-Source") != "" {
		body, err = s.copied(r.Header)
	}
	e := element{XMLName: xml.Name{Local: "Result"}, Bucket: bucket, Key: key, ETag: tag(body)}
	header.Set("ETag", e.ETag)
	switch q := r.URL.Query(); {
	case !signed(r):
		err = refusal{http.StatusForbidden, "AccessDenied"}
	case bucket != Bucket:
		err = refusal{http.StatusNotFound, "NoSuchBucket"}
	case err != nil:
	case q.Has("uploads") || q.Has("uploadId"):
		err = s.inParts(&e, r.Method, q, body)
	case key == "":
		e.Contents, err = s.list(q.Get("prefix"))
	case r.Method == http.MethodPut:
		err = s.write(key, body)
	case r.Method == http.MethodDelete:
		err = os.RemoveAll(s.file(key))
	default:
		body, err = os.ReadFile(s.file(key))
		header.Set("ETag", tag(body))
		return body, err
	}
	if err != nil {
		return nil, err
	}
	return xml.Marshal(e)
}

func tag(b []byte) string { return fmt.Sprintf(`"%08x"`, crc32.ChecksumIEEE(b)) }

// readBody undoes the chunks of a streamed upload, without checking their signatures.
func readBody(r *http.Request) ([]byte, error) {
	if strings.HasPrefix(r.Header.Get("X-Amz-Content-Sha256"), "STREAMING") {
		return io.ReadAll(httputil.NewChunkedReader(r.Body))
	}
	return io.ReadAll(r.Body)
}

// copied returns the bytes that a request copies from another object.
func (s *imitation) copied(h http.Header) ([]byte, error) {
	_, key, _ := strings.Cut(h.Get("X-Amz-Copy-Source"), Bucket+"/")
	b, err := os.ReadFile(s.file(key))
	if err != nil {
		return nil, err
	}
	if !strings.Contains(tag(b), h.Get("X-Amz-Copy-Source-If-Match")) {
		return nil, refusal{http.StatusPreconditionFailed, "PreconditionFailed"}
	}
	first, last := 0, len(b)-1
	_, _ = fmt.Sscanf(h.Get("X-Amz-Copy-Source-Range"), "bytes=%d-%d", &first, &last) // the range is optional
	return b[first : last+1], nil
}

func (s *imitation) write(key string, b []byte) error {
	return cmp.Or(os.MkdirAll(filepath.Dir(s.file(key)), 0o700), os.WriteFile(s.file(key), b, 0o600))
}

func (s *imitation) list(prefix string) (objects []element, _ error) {
	err := fs.WalkDir(os.DirFS(s.file("")), ".", func(key string, d fs.DirEntry, err error) error {
		if err != nil || d.IsDir() || !strings.HasPrefix(key, prefix) {
			return err
		}
		info, err := d.Info()
		if err != nil {
			return err
		}
		b, err := os.ReadFile(s.file(key))
		objects = append(objects, element{Key: key, Size: len(b), ETag: tag(b), LastModified: new(info.ModTime())})
		return err
	})
	return objects, err
}

// inParts handles the requests about multipart uploads.
func (s *imitation) inParts(e *element, method string, q url.Values, body []byte) error {
	id := q.Get("uploadId")
	switch u := s.uploads[id]; {
	case id == "" && method == http.MethodPost:
		e.UploadID = rand.Text()
		s.uploads[e.UploadID] = &upload{e.Key, map[int][]byte{}}
	case id == "":
		for _, id := range slices.Sorted(maps.Keys(s.uploads)) {
			if key := s.uploads[id].key; strings.HasPrefix(key, q.Get("prefix")) {
				e.Upload = append(e.Upload, element{Key: key, UploadID: id})
			}
		}
	case u == nil:
		return refusal{http.StatusNotFound, "NoSuchUpload"}
	case method == http.MethodPut:
		n, err := strconv.Atoi(q.Get("partNumber"))
		u.parts[n] = body
		return err
	case method == http.MethodGet:
		for _, n := range slices.Sorted(maps.Keys(u.parts)) {
			e.Part = append(e.Part, element{PartNumber: n, Size: len(u.parts[n])})
		}
	case method == http.MethodPost:
		var whole []byte
		for _, n := range slices.Sorted(maps.Keys(u.parts)) {
			whole = append(whole, u.parts[n]...)
		}
		delete(s.uploads, id)
		return s.write(u.key, whole)
	default:
		delete(s.uploads, id)
	}
	return nil
}
