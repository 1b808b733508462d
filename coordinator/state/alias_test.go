package state_test

import (
	"bytes"
	"math"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/task"
)

func TestAPrivateProgramIsAnnouncedOnlyOnceItIsPublic(t *testing.T) {
	secret := task.Sum([]byte("a private program"))
	for version, concealed := range map[uint16]bool{4: false, state.Newest: true} {
		w := newWorldAt(t, version)
		mentions := func(text string) (n int) {
			w.s.Log.Entries(0, math.MaxUint64, func(entry []byte) { n += bytes.Count(entry, []byte(text)) })
			return n
		}
		w.must(&state.Publish{Request: w.request(publisher), Project: "science", App: "private", Program: secret, Meter: 1, Size: 7654321, Signature: []byte{1}, Private: true})
		s := spec(2, 2)
		s.Program, s.Private = secret, &task.Privacy{Salt: task.Digest{1}}
		j, _ := w.s.Job(w.submit(s))
		v, _ := w.s.ProgramVersion(j.Map)
		if w.s.Published(j.Project, secret, 1) {
			t.Errorf("version %d confirms a guess", version)
		}
		if got := [3]int{mentions(secret.String()), mentions("7654321"), mentions(v.Alias().String())}; concealed && got != [3]int{0, 0, 2} || !concealed && got != [3]int{2, 1, 0} {
			t.Errorf("version %d mentions the digest, the size and the alias %v times", version, got)
		}

		before := mentions(secret.String())
		s.Private = nil
		w.submit(s)
		if got := mentions(secret.String()) - before; mentions("7654321") != 1 || concealed && got != 2 || !concealed && got != 1 {
			t.Errorf("version %d mentions the digest of the public program %d more times", version, got)
		}
	}
}
