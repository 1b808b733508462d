package ledgerlog_test

import (
	"context"
	"errors"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"github.com/sheafgrid/sheaf/addons/commons/logcopy"
	"github.com/sheafgrid/sheaf/coordinator/ledgerlog"
	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/task/charter"
)

func mirror(t *testing.T, log *ledgerlog.Log, dir string, change func(string, []byte) []byte) (logcopy.Mirrored, error) {
	t.Helper()
	key, err := log.Key()
	if err != nil {
		t.Fatal(err)
	}
	return logcopy.Mirror(t.Context(), source{log, change}, key, logcopy.Folder(dir), func(uint64, uint64) {})
}

// expectFault wants an error that names what is wrong.
func expectFault(t *testing.T, err error, fault string) {
	t.Helper()
	var w *publiclog.Wrong
	if !errors.As(err, &w) || w.Fault != fault || !strings.Contains(err.Error(), fault) {
		t.Errorf("got %v, want a %s", err, fault)
	}
}

// A copy is a log itself, at every size, and can be copied in its turn.
func TestMirrorIsALog(t *testing.T) {
	n, dir := newNode(t), t.TempDir()
	log := ledgerlog.New(n, n)
	key, _ := log.Key()
	had := uint64(0)
	for _, releases := range []int{0, 1, 0, 252, 1, 1, 300, 700} {
		n.release(releases)
		m, err := mirror(t, log, dir, nil)
		if err != nil || m.Before != had {
			t.Fatalf("the copy had %d entries, %v; want %d", m.Before, err, had)
		}
		had = m.Size
		r, err := publiclog.Open(t.Context(), logcopy.Folder(dir), key)
		if err != nil || r.Size != had {
			t.Fatalf("the copy is read as %+v, %v", r, err)
		}
		readAll(t, r, key)
	}
	again := t.TempDir()
	if _, err := logcopy.Mirror(t.Context(), logcopy.Folder(dir), key, logcopy.Folder(again), func(uint64, uint64) {}); err != nil {
		t.Error(err)
	}
	if parts, _ := filepath.Glob(filepath.Join(dir, "tile", "*", "*.p")); len(parts) != 3 {
		t.Errorf("parts of tiles are in %v; want those of the newest only, one a level and of entries", parts)
	}
}

// A copy that was interrupted goes on where it was.
func TestMirrorGoesOn(t *testing.T) {
	n, dir := newNode(t), t.TempDir()
	log := ledgerlog.New(n, n)
	n.release(1000)
	ctx, cancel := context.WithCancelCause(t.Context())
	read := 0
	count := func(path string, b []byte) []byte {
		if strings.HasPrefix(path, "tile/entries/") {
			if read++; read == 3 {
				cancel(nil)
				return nil // as if the line had broken
			}
		}
		return b
	}
	key, _ := log.Key()
	if _, err := logcopy.Mirror(ctx, source{log, count}, key, logcopy.Folder(dir), func(uint64, uint64) {}); err == nil {
		t.Fatal("it was not interrupted")
	}
	if _, err := publiclog.Open(t.Context(), logcopy.Folder(dir), key); err == nil {
		t.Error("half a copy can be read as a log")
	}
	if _, err := mirror(t, log, dir, count); err != nil || read != 5 {
		t.Errorf("%d bundles were read, %v; want 3 and then the last 2", read, err)
	}
}

// Whatever contradicts a copy is named and kept, and the copy stays as it is.
func TestMirrorKeepsWhatContradicts(t *testing.T) {
	n, dir := newNode(t), t.TempDir()
	log := ledgerlog.New(n, n)
	n.release(400)
	if _, err := mirror(t, log, dir, nil); err != nil {
		t.Fatal(err)
	}
	before := files(t, dir)
	key, _ := log.Key()

	short := newNode(t)
	short.release(300)
	_, err := mirror(t, ledgerlog.New(short, short), dir, nil)
	expectFault(t, err, publiclog.FaultRewind)

	other := newNode(t)
	other.release(300 - begun)
	other.apply(&state.Admit{Request: other.request(operator), Project: "p", Class: charter.Education})
	other.release(199)
	_, err = mirror(t, ledgerlog.New(other, other), dir, nil)
	expectFault(t, err, publiclog.FaultFork)
	if !strings.Contains(err.Error(), "entry 300 has changed") {
		t.Errorf("the first entry that differs is number 300: %v", err)
	}
	evidence, _ := filepath.Glob(filepath.Join(dir, "evidence", "*"))
	if len(evidence) != 2 {
		t.Fatalf("the evidence is %v, want two folders", evidence)
	}
	for _, e := range evidence {
		if !strings.Contains(e, "500-") {
			continue
		}
		r, err := publiclog.Open(t.Context(), logcopy.Folder(e), key)
		if err == nil {
			err = r.Entries(t.Context(), 300, 301, func(uint64, []byte) error { return nil })
		}
		if err != nil {
			t.Errorf("the evidence shows nothing: %v", err)
		}
	}
	if err := os.RemoveAll(filepath.Join(dir, "evidence")); err != nil {
		t.Fatal(err)
	}
	if after := files(t, dir); after != before {
		t.Errorf("the copy was changed: it was\n%s, and is\n%s", before, after)
	}
}

// A copy that was changed is not written over.
func TestMirrorLeavesWhatWasChanged(t *testing.T) {
	n, dir := newNode(t), t.TempDir()
	log := ledgerlog.New(n, n)
	n.release(43 - begun)
	if _, err := mirror(t, log, dir, nil); err != nil {
		t.Fatal(err)
	}
	path := filepath.Join(dir, "tile", "entries", "000.p", "43")
	b, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	b[99] ^= 1
	if err := os.WriteFile(path, b, 0o644); err != nil {
		t.Fatal(err)
	}
	_, err = mirror(t, log, dir, nil)
	expectFault(t, err, publiclog.FaultCopy)
	if now, _ := os.ReadFile(path); string(now) != string(b) {
		t.Error("it was written over")
	}

	renewed := newNode(t)
	if err := renewed.s.Renew(state.Renewal{Secret: make([]byte, 32)}); err != nil {
		t.Fatal(err)
	}
	_, err = mirror(t, ledgerlog.New(renewed, renewed), dir, nil)
	expectFault(t, err, publiclog.FaultOther)
}

// files lists a folder's files with their lengths.
func files(t *testing.T, dir string) string {
	t.Helper()
	var all strings.Builder
	err := filepath.Walk(dir, func(path string, info os.FileInfo, err error) error {
		if err == nil && !info.IsDir() {
			b, unread := os.ReadFile(path)
			all.WriteString(path + " " + string(b) + "\n")
			err = unread
		}
		return err
	})
	if err != nil {
		t.Fatal(err)
	}
	return all.String()
}
