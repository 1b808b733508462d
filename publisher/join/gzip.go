package join

import (
	"bytes"
	"compress/gzip"
	"io"
	"strings"

	"github.com/sheafgrid/sheaf/task"
)

// IsZipped reports whether a file's parts are decompressed before they are joined, and the whole is compressed again.
func IsZipped(name string) bool {
	return (Can(name) || IsLog(name)) && strings.HasSuffix(strings.ToLower(name), ".gz")
}

// Unzip returns the contents of a part, decompressed if its name calls for that.
func Unzip(name string, part []byte) ([]byte, error) {
	if !IsZipped(name) || len(part) == 0 {
		return part, nil
	}
	var text bytes.Buffer
	r, err := gzip.NewReader(bytes.NewReader(part))
	if err == nil {
		_, err = text.ReadFrom(io.LimitReader(r, int64(task.MaxOutput)+1))
	}
	switch {
	case err != nil:
		return nil, misfit("a task's part cannot be decompressed (%v); write it with gzip, or drop the ending .gz", err)
	case uint64(text.Len()) > task.MaxOutput:
		return nil, misfit("a task's part exceeds 1 GiB once it is decompressed; lower chunksize")
	}
	return text.Bytes(), nil
}
