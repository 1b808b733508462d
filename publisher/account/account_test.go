package account

import (
	"bytes"
	"fmt"
	"io"
	"log/slog"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"reflect"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

func TestKnownClusters(t *testing.T) {
	pin := task.Sum([]byte("key")).String()
	members := []protocol.Member{{Node: "n1", URL: "https://one.example:7710/#sha256=" + pin}, {Node: "n2", URL: "https://two.example:7710/#sha256=" + pin}}
	var k knownClusters
	if !k.learn(knownCluster{Cluster: task.ClusterID{1}, Members: members}, []string{"https://one.example:7710/#sha256=" + pin}) {
		t.Error("a new cluster is nothing new")
	}
	if k.learn(knownCluster{Cluster: task.ClusterID{1}, Members: members}, []string{"https://one.example:7710"}) {
		t.Error("the same again is something new")
	}
	for url, want := range map[string]bool{
		"https://one.example:7710": true, "https://two.example:7710/": true, "https://ONE.example:7710#sha256=" + task.Sum(nil).String(): true,
		"https://one.example": false, "http://one.example:7710": false,
	} {
		if c, ok := k.find([]string{"https://elsewhere.example", url}); ok != want || ok && !reflect.DeepEqual(c.Members, members) {
			t.Errorf("%s belongs to %v, %t; want %t", url, c.Members, ok, want)
		}
	}
	for i := range 100 {
		k.learn(knownCluster{Cluster: task.ClusterID{2, byte(i)}, Members: members[:1]}, []string{fmt.Sprintf("https://c%d.example", i)})
	}
	if _, ok := k.find([]string{"https://two.example:7710"}); ok || len(k.Clusters) != maxKnownClusters {
		t.Errorf("%d clusters are kept, the oldest still: %t; want %d without it", len(k.Clusters), ok, maxKnownClusters)
	}
}

// A file that somebody damaged is as good as none.
func TestKnownClustersThatAreDamaged(t *testing.T) {
	path := filepath.Join(t.TempDir(), "clusters.json")
	for _, text := range []string{"", "{", `{"clusters":[{"cluster":"x"}]}`, `[1]`} {
		if err := os.WriteFile(path, []byte(text), 0o600); err != nil {
			t.Fatal(err)
		}
		if k := readKnown(path); len(k.Clusters) != 0 {
			t.Errorf("%q: got %+v, want nothing", text, k)
		}
	}
}

// breaksOff sends a part of what is asked for, and hangs up.
type breaksOff struct {
	http.ResponseWriter
	left int
}

func (b *breaksOff) Write(p []byte) (int, error) {
	if len(p) > b.left {
		_, _ = b.ResponseWriter.Write(p[:b.left])
		_ = http.NewResponseController(b.ResponseWriter).Flush()
		panic(http.ErrAbortHandler)
	}
	b.left -= len(p)
	return b.ResponseWriter.Write(p)
}

// An output whose coordinator dies in the middle goes on at the next one, where it was.
func TestOutputsGoOnWhereTheyBrokeOff(t *testing.T) {
	content := bytes.Repeat([]byte("a line of an output\n"), 100_000)
	for name, c := range map[string]struct {
		first, then int // bytes that the first and all later answers have, before they break off
		whole       bool
	}{
		"dies in the middle":       {first: 700_000, then: len(content), whole: true},
		"breaks off all the time":  {first: 300_000, then: 300_000, whole: true},
		"says how much, and stops": {first: 700_000},
	} {
		t.Run(name, func(t *testing.T) {
			answers := 0
			s := httptest.NewServer(http.HandlerFunc(func(w http.ResponseWriter, r *http.Request) {
				left := c.then
				if answers++; answers == 1 {
					left = c.first
				}
				http.ServeContent(&breaksOff{w, left}, r, "", time.Time{}, bytes.NewReader(content))
			}))
			defer s.Close()
			r, err := remote.Open(remote.Config{URLs: []string{s.URL}, Patience: time.Second, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
			if err != nil {
				t.Fatal(err)
			}
			defer r.Close()
			body, err := New(r, nil).Open(t.Context(), protocol.OutputPath(task.JobID{}, 0, 7, 0), 0, nil)
			if err != nil {
				t.Fatal(err)
			}
			defer body.Close()
			got, err := io.ReadAll(body)
			if whole := err == nil && bytes.Equal(got, content); whole != c.whole {
				t.Errorf("%s: %d of %d bytes after %d answers, %v", protocol.OutputPath(task.JobID{}, 0, 7, 0), len(got), len(content), answers, err)
			}
		})
	}
}

func TestFingerprintCountsOnlyWhereItWasNamed(t *testing.T) {
	var k knownClusters
	gone, two, impostor := []string{"https://gone.example"}, []string{"https://two.example"}, []string{"https://impostor.example"}
	id, genuine := task.ClusterID{1}, task.Digest{1}
	k.learn(knownCluster{Cluster: id}, gone)
	k.learn(knownCluster{Cluster: id, Fingerprint: genuine}, two)
	k.learn(knownCluster{Cluster: id}, two) // an older coordinator names none
	if _, found := k.find(gone); !found || k.fingerprintFor(two) != genuine || !k.fingerprintFor(gone).IsZero() {
		t.Errorf("after an upgrade: %+v", k)
	}
	k.learn(knownCluster{Cluster: id, Fingerprint: task.Digest{2}}, impostor)
	if !k.fingerprintFor(two).IsZero() {
		t.Errorf("another server has set the fingerprint of %s: %+v", two, k)
	}
}
