package state_test

import (
	"bytes"
	"errors"
	"testing"

	"github.com/sheafgrid/sheaf/coordinator/state"
)

// The cluster's version only goes up, and only when every member follows.
func TestR4VersionWaitsForEveryMember(t *testing.T) {
	for _, from := range []uint16{1, 4} {
		w := newWorldAt(t, from)
		w.must(&state.SetMember{Member: state.Member{Node: "n1", Version: state.Newest}})
		w.must(&state.SetMember{Member: state.Member{Node: "n2", Version: 4}})
		for _, v := range []uint16{0, from, 3, state.Newest} {
			if w.apply(&state.RaiseVersion{Version: v})[0].Answer.Error == nil || w.s.Version() != from {
				t.Errorf("raised from version %d to %d", from, v)
			}
		}
		w.must(&state.SetMember{Member: state.Member{Node: "n2", Removed: true}})
		w.must(&state.RaiseVersion{Version: state.Newest})
		if w.s.Version() != state.Newest {
			t.Errorf("the version is %d once n2 is gone", w.s.Version())
		}
	}
}

// A program stops at what only a newer one knows, and says so: in the log, and in
// a snapshot.
func TestR4NewerVersionIsNamed(t *testing.T) {
	ahead := state.Newest + 1
	for _, c := range []state.Command{&state.RaiseVersion{Version: ahead}, &state.InitCluster{Version: ahead}} {
		entry := state.EncodeEntry(state.Entry{Now: 1, Commands: [][]byte{state.EncodeCommand(c)}})
		if _, _, err := state.DecodeEntry(entry); !errors.Is(err, state.ErrNewer) {
			t.Errorf("%T in the log: got %v, want ErrNewer", c, err)
		}
	}
	w := newWorld(t)
	w.apply(&state.SetMember{Member: state.Member{Node: "n1", Version: ahead}})
	w.s.Apply(w.now, []state.Command{&state.RaiseVersion{Version: ahead}})
	var b bytes.Buffer
	f := w.s.Freeze()
	defer f.Release()
	if _, err := f.Write(&b); err != nil {
		t.Fatal(err)
	}
	if _, err := state.Restore(&b); !errors.Is(err, state.ErrNewer) {
		t.Errorf("a snapshot: got %v, want ErrNewer", err)
	}
}
