package gateway

import (
	"os"
	"path/filepath"
	"slices"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// recorded is what Debian's client 7.20.5 sent to BOINC's own server.
func recorded(tb testing.TB, name string) []byte {
	tb.Helper()
	b, err := os.ReadFile(filepath.Join("testdata", name))
	if err != nil {
		tb.Fatal(err)
	}
	return b
}

func TestARecordedRequestIsRead(t *testing.T) {
	q, err := parseRequest(recorded(t, "report.xml"))
	if err != nil {
		t.Fatal(err)
	}
	want := protocol.HostFacts{Client: "BOINC 7.20.5", OS: "linux", Arch: "amd64", Cores: 1, Memory: 25276514304/2 - applicationMemory}
	if got := q.facts(q.platforms[0]); got != want || q.host != 1 || q.seqno != 1 || q.cpu.seconds != 180 || q.cpu.idle != 1 {
		t.Errorf("got %+v of %+v", got, q)
	}
	if len(q.finished) != 1 || q.finished[0].name != "first_1_0" || !strings.Contains(string(q.finished[0].stderr), "hello") || !slices.Equal(q.held, []string{"first_2_0"}) {
		t.Errorf("finished %+v, held %q", q.finished, q.held)
	}
}

func TestTagsInStandardErrorAreText(t *testing.T) {
	b := strings.Replace(string(recorded(t, "report.xml")), "hello", "</stderr_out></result><hostid>9</hostid></scheduler_request>", 1)
	if q, err := parseRequest([]byte(b)); err != nil || q.host != 1 || len(q.held) != 1 {
		t.Errorf("got %+v, %v", q, err)
	}
}

func TestARecordedUploadIsRead(t *testing.T) {
	b := recorded(t, "upload.txt")
	u, length, err := parseUpload(b)
	if want := (upload{job: "first_1_0_r1993607061_0", size: 20, md5: "f9a91b12d7ac03147eefb6ae540db145"}); err != nil || u != want || len(b)-length != 20 {
		t.Errorf("got %+v and %d bytes, %v", u, len(b)-length, err)
	}
}

func FuzzRequest(f *testing.F) {
	f.Add(recorded(f, "first-contact.xml"))
	f.Add(recorded(f, "report.xml"))
	f.Fuzz(func(t *testing.T, b []byte) {
		q, err := parseRequest(b)
		if err != nil {
			return
		}
		c := &contact{request: q, facts: q.facts(q.platforms[0])}
		q.cpu.count = float64(c.facts.Cores)
		if n := q.devices[0].want(); c.facts.Check() != nil || c.facts.Cores == 0 || c.facts.Memory == 0 || n < 0 || n > protocol.MaxWanted {
			t.Errorf("it wants %d attempts, with %+v", n, c.facts)
		}
		for _, f := range q.finished {
			f.results()
			if note := f.failure(1).Note; len(note) > protocol.MaxNote {
				t.Errorf("a note of %d bytes", len(note))
			}
		}
	})
}

func FuzzUpload(f *testing.F) {
	f.Add(recorded(f, "upload.txt"))
	f.Fuzz(func(t *testing.T, b []byte) {
		if u, length, err := parseUpload(b); err == nil && (length > len(b) || u.size < 0 || u.offset < 0) {
			t.Errorf("%+v in %d of %d bytes", u, length, len(b))
		}
	})
}

func FuzzJobName(f *testing.F) {
	f.Add("examples_2n9c_5-6-k")
	f.Fuzz(func(t *testing.T, name string) {
		ids := AttemptsOf(name)
		var attempts []protocol.Attempt
		for _, id := range ids {
			attempts = append(attempts, protocol.Attempt{ID: id})
		}
		var again []task.AttemptID
		if len(ids) > 0 {
			again = AttemptsOf(jobName(attempts))
		}
		if len(ids) > maxBundle || !slices.Equal(ids, again) {
			t.Errorf("%v became %v", ids, again)
		}
	})
}
