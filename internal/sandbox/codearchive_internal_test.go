package sandbox

import (
	"context"
	"io"
	"testing"
)

type oneEntryArchive struct {
	code   []byte
	forged bool
}

func (a *oneEntryArchive) Store(_ context.Context, _ string, code []byte) { a.code = code }

func (a *oneEntryArchive) Load(_ context.Context, _ string, _ int64, w io.Writer) bool {
	_, err := w.Write(a.code)
	return err == nil && !a.forged
}

func TestCodeIsRestoredFromTheArchive(t *testing.T) {
	archive := &oneEntryArchive{}
	empty := func() *CodeCache {
		c := NewCodeCache(t.TempDir(), 1000)
		c.Archive = archive
		return c
	}
	has := func(c *CodeCache) bool {
		f, done := c.await(t.Context(), "key", nil, false)
		done()
		return f != nil && f.Close() == nil
	}
	empty().put(t.Context(), "key", []byte("code"))
	next := empty()
	if !has(next) {
		t.Error("the code was not restored")
	}
	next.drop("key")
	if has(next) {
		t.Error("code that was dropped as unusable came back")
	}
	archive.forged = true
	if has(empty()) {
		t.Error("forged code was restored")
	}
}
