package state_test

import (
	"compress/gzip"
	"io"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// oldJobsDir has logs that d711614c wrote and applied, of jobs from before cluster version 4. They cover the rules that
// the golden logs leave out. They cannot be written again, because no program drives those rules any more.
const oldJobsDir = "testdata/old-jobs"

// oldLog is such a log, with the state's digests after its first half and at its end.
type oldLog struct {
	name, half, whole string
	entries           [][]byte
}

func oldLogs(t *testing.T) (logs []oldLog) {
	t.Helper()
	list, err := os.ReadFile(filepath.Join(oldJobsDir, "digests"))
	if err != nil {
		t.Fatal(err)
	}
	for line := range strings.Lines(string(list)) {
		f := strings.Fields(line)
		logs = append(logs, oldLog{f[0], f[1], f[2], decodeLog(t, unzipped(t, filepath.Join(oldJobsDir, f[0]+".gz")))})
	}
	return logs
}

func unzipped(t *testing.T, path string) []byte {
	t.Helper()
	f, err := os.Open(path)
	if err != nil {
		t.Fatal(err)
	}
	defer f.Close()
	z, err := gzip.NewReader(f)
	if err != nil {
		t.Fatal(err)
	}
	b, err := io.ReadAll(z)
	if err != nil {
		t.Fatal(err)
	}
	return b
}

// R3: each log gives the state that it gave d711614c, also from a snapshot in its middle.
func TestLogsOfOldJobsAreReplayed(t *testing.T) {
	for _, l := range oldLogs(t) {
		t.Run(l.name, func(t *testing.T) {
			w, half := &world{t: t, s: state.New()}, len(l.entries)/2
			applyAll(t, w.s, l.entries[:half])
			if got := w.s.Digest().String(); got != l.half {
				t.Fatalf("after entry %d the state is %s, want %s", half, got, l.half)
			}
			for _, s := range []*state.State{w.s, w.copied()} {
				applyAll(t, s, l.entries[half:])
				if got, err := s.Digest().String(), s.Check(); got != l.whole || err != nil {
					t.Errorf("the last state is %s, want %s: %v", got, l.whole, err)
				}
			}
		})
	}
}
