package parts_test

import (
	"bytes"
	"fmt"
	"io"
	"net/http"
	"net/http/httptest"
	"strconv"
	"testing"

	"github.com/klauspost/compress/zstd"

	"github.com/sheafgrid/sheaf/lab/storagetest"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/storage"
	"github.com/sheafgrid/sheaf/storage/dir"
	"github.com/sheafgrid/sheaf/storage/parts"
	"github.com/sheafgrid/sheaf/task"
)

const mib = protocol.PartSize

func table(size int) []byte {
	var b []byte
	for i := 0; len(b) < size; i++ {
		b = fmt.Appendf(b, "%d,sample,%d,accepted\n", i, i%97)
	}
	return b[:size]
}

func stored(tb testing.TB, content []byte) storage.Blob {
	store, err := dir.Open(tb.Context(), dir.Config{Path: tb.TempDir(), Quota: 1 << 30, MaxBlob: 1 << 30})
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = store.Close() })
	if err := store.Put(tb.Context(), task.Sum(content), int64(len(content)), bytes.NewReader(content)); err != nil {
		tb.Fatal(err)
	}
	b, err := store.Open(tb.Context(), task.Sum(content))
	if err != nil {
		tb.Fatal(err)
	}
	tb.Cleanup(func() { _ = b.Close() })
	return b
}

func send(s *parts.Sender, w http.ResponseWriter, b storage.Blob, offset, length, accept string) error {
	r := httptest.NewRequest(http.MethodGet, "/", nil)
	r.SetPathValue("digest", task.Digest{1}.String())
	r.SetPathValue("offset", offset)
	r.SetPathValue("length", length)
	r.Header.Set("Accept-Encoding", accept)
	q, err := parts.Parse(r)
	if err != nil {
		return err
	}
	return s.Send(w, q, b)
}

// plain returns a response's body, decompressed.
func plain(t *testing.T, w *httptest.ResponseRecorder) []byte {
	if w.Header().Get("Content-Length") != strconv.Itoa(w.Body.Len()) || w.Header().Get("Vary") != "Accept-Encoding" {
		t.Errorf("%d bytes with the headers %v", w.Body.Len(), w.Header())
	}
	if w.Header().Get("Content-Encoding") != "zstd" {
		return w.Body.Bytes()
	}
	z, _ := zstd.NewReader(nil)
	defer z.Close()
	b, err := z.DecodeAll(w.Body.Bytes(), nil)
	if err != nil {
		t.Error(err)
	}
	return b
}

// storedOnly is a blob of which only compressed chunks can be read.
type storedOnly struct {
	storage.Blob
	storage.Compressed
}

func (storedOnly) ReadAt([]byte, int64) (int, error) { return 0, storage.ErrCorrupt }

func TestPartsAreCompressedWhereThatPays(t *testing.T) {
	content := append(storagetest.Random(mib, 1), table(mib+5000)...)
	b, sender := stored(t, content), parts.NewSender()
	frames := storedOnly{b, b.(storage.Compressed)}
	for name, c := range map[string]struct {
		blob           storage.Blob
		offset, length int
		accept         string
		compressed     bool
	}{
		"a stored chunk":      {frames, mib, mib, "zstd", true},
		"the last chunk":      {frames, 2 * mib, mib, "gzip, br, ZSTD;q=0.5", true},
		"a range of text":     {b, mib + 7, 300_000, "zstd", true},
		"text in memory":      {storage.BytesBlob(content), mib, mib, "zstd", true},
		"random bytes":        {b, 0, mib, "zstd", false},
		"mostly random bytes": {b, 5000, mib, "zstd", false},
		"a few bytes":         {b, mib, 100, "zstd", false},
		"no encoding":         {b, mib, mib, "", false},
		"other encodings":     {b, mib, mib, "gzip, x-zstd", false},
		"zstd refused":        {b, mib, mib, "zstd; q=0", false},
		"at the end":          {b, len(content), 1, "zstd", false},
	} {
		w := httptest.NewRecorder()
		if err := send(sender, w, c.blob, strconv.Itoa(c.offset), strconv.Itoa(c.length), c.accept); err != nil {
			t.Errorf("%s: %v", name, err)
			continue
		}
		want := content[c.offset:min(c.offset+c.length, len(content))]
		if !bytes.Equal(plain(t, w), want) || (w.Body.Len() < len(want)/2) != c.compressed || w.Header().Get(protocol.HeaderSize) != strconv.Itoa(len(content)) {
			t.Errorf("%s: %d bytes were sent for %d, with %v", name, w.Body.Len(), len(want), w.Header())
		}
	}
	w := httptest.NewRecorder()
	if err := send(sender, w, frames, "0", "100", "zstd"); err == nil || len(w.Header()) > 0 {
		t.Errorf("a damaged blob: %v, with the headers %v", err, w.Header())
	}
}

func FuzzRequest(f *testing.F) {
	for _, seed := range [][2]string{{"0", "2000"}, {"4999", "9"}, {"5001", "1"}, {"-1", "1"}, {"0", "0"}, {"0", "1048577"}, {"9223372036854775807", "9"}} {
		f.Add(seed[0], seed[1], "zstd")
	}
	content, sender := table(5000), parts.NewSender()
	f.Fuzz(func(t *testing.T, offset, length, accept string) {
		w := httptest.NewRecorder()
		if err := send(sender, w, storage.BytesBlob(content), offset, length, accept); err != nil {
			if !protocol.HasCode(err, protocol.CodeMalformed) && !protocol.HasCode(err, protocol.CodeInvalid) || w.Body.Len() > 0 {
				t.Errorf("%v after %d bytes", err, w.Body.Len())
			}
			return
		}
		from, _ := strconv.Atoi(offset)
		n, _ := strconv.Atoi(length)
		if n < 1 || n > mib || !bytes.Equal(plain(t, w), content[from:min(from+n, len(content))]) {
			t.Errorf("wrong bytes for %s/%s", offset, length)
		}
	})
}

type discard struct{ *httptest.ResponseRecorder }

func (discard) Write(p []byte) (int, error) { return io.Discard.Write(p) }

func BenchmarkSend(b *testing.B) {
	const chunks = 64 // more than the store caches
	text, random := stored(b, table(chunks*mib)), stored(b, storagetest.Random(chunks*mib, 1))
	for _, c := range []struct {
		name   string
		blob   storage.Blob
		length int
		accept string
	}{
		{"text/stored", text, mib, "zstd"},
		{"text/on-demand", text, mib - 1, "zstd"},
		{"text/identity", text, mib, ""},
		{"random/zstd", random, mib, "zstd"},
		{"random/identity", random, mib, ""},
	} {
		b.Run(c.name, func(b *testing.B) {
			b.SetBytes(mib)
			sender := parts.NewSender()
			for i := 0; b.Loop(); i++ {
				if err := send(sender, discard{httptest.NewRecorder()}, c.blob, strconv.Itoa(i%chunks*mib), strconv.Itoa(c.length), c.accept); err != nil {
					b.Fatal(err)
				}
			}
		})
	}
}
