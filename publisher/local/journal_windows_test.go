package local

import (
	"os"
	"testing"
	"testing/synctest"
)

func TestAScannerDoesNotFailAFinishedJob(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		j := must(openJournal(t.TempDir(), "job"))
		printed(j, "one")
		scanner := must(os.Open(j.file.Name()))
		defer scanner.Close()
		if err := j.close(false); err != nil {
			t.Error(err)
		}
	})
}
