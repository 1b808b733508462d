package client

import (
	"io"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/task"
)

func TestDownloadsSurviveASlowScanner(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, d := newCache(t, 1000), task.Sum([]byte("content"))
		f, err := c.take(t.Context(), d, 100, func(_ int64, w io.Writer) error {
			scanner := keepOpen(t, c.partialPath(d))
			time.AfterFunc(20*time.Second, func() { scanner.Close() })
			_, err := io.WriteString(w, "content")
			return err
		})
		if err != nil {
			t.Fatal(err)
		}
		f.Close()
	})
}
