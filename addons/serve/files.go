package serve

import (
	"cmp"
	"errors"
	"io"
	"net/http"
	"os"
	"path/filepath"
	"slices"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

const maxUpload = 513 << 20 // bytes: OpenAI's largest file, and its form

type file struct {
	header
	Bytes    int64  `json:"bytes"`
	Filename string `json:"filename"`
	Purpose  string `json:"purpose"`
	Status   string `json:"status"`
}

func (s *server) content(id string) string { return filepath.Join(s.files.dir, id+".jsonl") }

func (s *server) addFile(name, purpose string, write func(io.Writer) error) (none file, _ error) {
	f := file{header: newHeader("file", "file-"), Filename: quantity.Clip(name, 255), Purpose: purpose, Status: "processed"}
	part, err := os.CreateTemp(s.work, "")
	if err != nil {
		return none, err
	}
	defer os.Remove(part.Name())
	unwritten := write(part)
	f.Bytes, err = part.Seek(0, io.SeekCurrent)
	if err := cmp.Or(unwritten, err, part.Sync(), part.Close()); err != nil {
		return none, err
	}
	if err := cmp.Or(fsutil.RenameNew(part.Name(), s.content(f.ID)), fsutil.SyncDir(s.files.dir)); err != nil {
		return none, err
	}
	return s.files.put(f.ID, func(stored *file) { *stored = f })
}

func (s *server) upload(_ http.ResponseWriter, r *http.Request) (any, error) {
	content, about, err := r.FormFile("file")
	if errors.As(err, new(*http.MaxBytesError)) || fsutil.IsNoSpace(err) {
		return nil, err
	} else if err != nil {
		return nil, invalid("expected a multipart form with a file: %v", err)
	}
	defer content.Close()
	if r.FormValue("purpose") != "batch" {
		return nil, invalid("purpose must be batch")
	}
	return s.addFile(about.Filename, "batch", func(to io.Writer) error {
		_, err := io.Copy(to, content)
		return err
	})
}

func (s *server) listFiles(_ http.ResponseWriter, r *http.Request) (any, error) {
	purpose := r.FormValue("purpose")
	return s.files.page(r, 10_000, 10_000, func(f file) bool { return purpose == "" || f.Purpose == purpose })
}

func (s *server) download(w http.ResponseWriter, r *http.Request) (any, error) {
	f, err := s.files.get(r.PathValue("id"))
	if err == nil {
		w.Header().Set("Content-Type", "application/octet-stream")
		http.ServeFile(w, r, s.content(f.ID))
	}
	return nil, err
}

func (s *server) deleteFile(_ http.ResponseWriter, r *http.Request) (any, error) {
	s.inputs.Lock()
	defer s.inputs.Unlock()
	f, err := s.files.get(r.PathValue("id"))
	if err != nil {
		return nil, err
	}
	if slices.ContainsFunc(s.batches.matching(batch.active), func(b batch) bool { return b.InputFileID == f.ID }) {
		return nil, invalid("a batch is using the file; wait for it, or cancel it")
	}
	if err := s.files.remove(f.ID); err != nil {
		return nil, err
	}
	return fields{"id": f.ID, "object": "file", "deleted": true}, os.Remove(s.content(f.ID))
}
