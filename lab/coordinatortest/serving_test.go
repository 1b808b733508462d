package coordinatortest_test

import (
	"bytes"
	"io"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/state"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/wasm"
	"github.com/sheafgrid/sheaf/lab/coordinatortest"
	"github.com/sheafgrid/sheaf/lab/faulty"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// privateJob is a private job of three coordinators, with one input.
type privateJob struct {
	*coordinatortest.Cluster
	t     *testing.T
	owner *coordinatortest.Publisher
	id    task.JobID
	input []byte
}

func withPrivateJob(t *testing.T, size int, story func(t *testing.T, j *privateJob)) {
	synctest.Test(t, func(t *testing.T) {
		c := coordinatortest.New(t, 3)
		defer c.Stop()
		j := &privateJob{Cluster: c, t: t, owner: c.NewPublisher(1), input: bytes.Repeat([]byte("secret\n\n"), size/8)}
		for _, file := range [][]byte{program(t), j.input} {
			if err := j.owner.Upload(protocol.PathPrivateBlobs, file); err != nil {
				t.Fatal(err)
			}
		}
		s := spec(t, 20, 1)
		s.Private = &task.Privacy{Salt: task.Digest{1}}
		s.Inputs = []task.Input{{Path: "data", Blob: task.Sum(j.input), Size: int64(len(j.input))}}
		j.owner.Do(protocol.PurposePublish, protocol.Publish{
			Project: j.owner.Project, App: "private", Program: s.Program, Meter: wasm.BaseMeter, Private: true,
			Signature: protocol.SignVersion(j.owner.Key, j.owner.Project, "private", s.Program, wasm.BaseMeter),
		})
		j.id = j.owner.Submit(s)
		time.Sleep(time.Second)
		story(t, j)
	})
}

func (j *privateJob) follower() int {
	return slices.IndexFunc(j.Nodes, func(n *coordinatortest.Node) bool { return n != j.LeaderNode() })
}

// opened returns how often each node has opened a private file or an output.
func (j *privateJob) opened() (counts []int) {
	for _, n := range j.Nodes {
		_, outputs := n.Stores()
		counts = append(counts, outputs.Calls(faulty.Open))
	}
	return counts
}

// expect asks a follower for the input by both routes. If it is allowed, the bytes must come from that follower's own disk.
func (j *privateJob) expect(who string, reader *coordinatortest.Party, allowed bool) {
	j.t.Helper()
	digest := task.Sum(j.input)
	for _, path := range []string{protocol.PathBlobs + digest.String(), protocol.PartPath(digest, 0, protocol.PartSize)} {
		want := j.opened()
		got, err := reader.TryRead(path, j.follower())
		if allowed {
			want[j.follower()]++
		}
		if allowed != (err == nil) || allowed != bytes.Equal(got, j.input) || !slices.Equal(j.opened(), want) {
			j.t.Errorf("%s, %s: got %d bytes and %v, and the nodes opened %v files, want %v", who, path, len(got), err, j.opened(), want)
		}
	}
}

// expectLag fails unless the follower is behind the leader, as it is until the fake clock moves.
func (j *privateJob) expectLag() {
	j.t.Helper()
	if j.Nodes[j.follower()].Running().Index() >= j.Leader().Index() {
		j.t.Fatal("the follower has already heard of the last request")
	}
}

func TestA1FollowersServePrivateFilesAsTheLeaderDecides(t *testing.T) {
	withPrivateJob(t, 800, func(t *testing.T, j *privateJob) {
		colleague, h := j.NewPublisher(2), j.NewHost(1, nil)
		j.expect("the owner", j.owner.Party, true)
		j.expect("a stranger", colleague.Party, false)
		j.expect("an idle host", h.Party, false)

		h.Do(protocol.PurposeExchange, protocol.Exchange{Want: 1, AllowAll: true, Private: true, Facts: h.Facts})
		j.expectLag()
		j.expect("a host with a new attempt", h.Party, true)

		j.owner.Do(protocol.PurposeShare, protocol.Share{Job: j.id, Add: []task.Key{colleague.Public()}})
		time.Sleep(time.Second)
		j.expect("a reader", colleague.Party, true)
		j.owner.Do(protocol.PurposeShare, protocol.Share{Job: j.id, Remove: []task.Key{colleague.Public()}})
		j.expectLag()
		j.expect("a former reader", colleague.Party, false)

		last := j.follower()
		for i, n := range j.Nodes {
			if i != last {
				j.Kill(n)
			}
		}
		if _, err := j.owner.TryRead(protocol.PathBlobs+task.Sum(j.input).String(), last); err == nil {
			t.Error("a node without a leader trusts its own state")
		}
	})
}

func TestFollowersServeMembers(t *testing.T) {
	withPrivateJob(t, 800, func(t *testing.T, j *privateJob) {
		operator := j.Operator()
		operator.Do(protocol.PurposeSetAccess, protocol.SetAccess{MembersOnly: new(true), Approve: j.owner.Public()})
		time.Sleep(time.Second)
		j.expect("a member", j.owner.Party, true)
		operator.Do(protocol.PurposeSetAccess, protocol.SetAccess{Withdraw: j.owner.Public()})
		j.Nodes[j.follower()].Running().State(func(s *state.State) {
			if !s.Registry.Admits(j.owner.Public()) {
				t.Error("the follower has already heard of the withdrawal")
			}
		})
		j.expect("a former member", j.owner.Party, false)
	})
}

// traffic records a client's requests.
type traffic struct {
	http.RoundTripper
	mu        sync.Mutex
	uploads   map[string]int // by path
	served    map[string]int // bytes of blobs, by host
	cacheable int            // responses with a blob that a proxy may keep
}

func (r *traffic) RoundTrip(q *http.Request) (*http.Response, error) {
	res, err := r.RoundTripper.RoundTrip(q)
	if err != nil {
		return nil, err
	}
	r.mu.Lock()
	defer r.mu.Unlock()
	switch {
	case res.StatusCode/100 != 2, q.URL.Path == protocol.PathHolds:
	case q.Method == http.MethodPut && q.Header.Get(protocol.HeaderOffset) != protocol.OffsetUnknown:
		r.uploads[q.URL.Path]++
	case q.Method == http.MethodGet && strings.HasPrefix(q.URL.Path, protocol.PathBlobs):
		r.served[q.URL.Host] += int(res.ContentLength)
		if res.Header.Get("Cache-Control") != "no-store" {
			r.cacheable++
		}
	}
	return res, nil
}

func connectAs(t *testing.T, c *coordinatortest.Cluster, p *coordinatortest.Party) (*account.Account, *traffic) {
	log := &traffic{RoundTripper: c.Client().Transport, uploads: map[string]int{}, served: map[string]int{}}
	r, err := remote.Open(remote.Config{URLs: c.URLs(), PlainHTTP: true, Transport: log, Random: rand.New(rand.NewPCG(1, 2)), Logger: slog.New(slog.DiscardHandler)})
	if err != nil {
		t.Fatal(err)
	}
	t.Cleanup(r.Close)
	return account.New(r, p.Key), log
}

func TestPrivateDownloadsAreSpread(t *testing.T) {
	withPrivateJob(t, 3*protocol.PartSize, func(t *testing.T, j *privateJob) {
		reader, byReader := connectAs(t, j.Cluster, j.owner.Party)
		if got, err := io.ReadAll(reader.OpenBlob(t.Context(), task.Sum(j.input), 0)); err != nil || !bytes.Equal(got, j.input) {
			t.Fatalf("got %d bytes and %v", len(got), err)
		}
		h := j.NewHost(1, nil)
		h.Do(protocol.PurposeExchange, protocol.Exchange{Want: 1, AllowAll: true, Private: true, Facts: h.Facts})
		host, byHost := connectAs(t, j.Cluster, h.Party)
		if err := remote.NewDownloader(host.Remote).Privately(task.Sum(j.input)).Fetch(t.Context(), 0, int64(len(j.input)), io.Discard); err != nil {
			t.Fatal(err)
		}
		for _, log := range []*traffic{byReader, byHost} {
			if len(log.served) != 3 || log.cacheable > 0 {
				t.Errorf("the nodes served %v, and caches may keep %d responses", log.served, log.cacheable)
			}
			for node, sent := range log.served {
				if sent > protocol.PartSize/2 {
					t.Errorf("%s sent %d bytes, so its part was not compressed", node, sent)
				}
			}
		}
	})
}

// planIn plans a job with the given inputs, which are files in dir. It creates missing ones, with 2 MB.
func planIn(t *testing.T, dir string, private bool, inputs ...string) *publisher.Plan {
	t.Helper()
	files := map[string][]byte{
		"count.wasm": program(t),
		"job.yaml":   []byte("name: test\nprogram: count.wasm\nargs: [\"{from}\"]\nsplit: {range: {from: 0, to: 2, step: 1}}\ninputs: [" + strings.Join(inputs, ", ") + "]\n"),
	}
	for _, name := range inputs {
		if !fsutil.Exists(filepath.Join(dir, name)) {
			files[name] = bytes.Repeat([]byte(name), 2_000_000/len(name))
		}
	}
	for name, content := range files {
		if err := os.WriteFile(filepath.Join(dir, name), content, 0o600); err != nil {
			t.Fatal(err)
		}
	}
	file, err := publisher.Load(filepath.Join(dir, "job.yaml"))
	if err != nil {
		t.Fatal(err)
	}
	file.Public = !private
	plan, err := file.Plan(t.Context())
	if err != nil {
		t.Fatal(err)
	}
	return plan
}

func TestEachFileIsUploadedOnce(t *testing.T) {
	for name, privateFirst := range map[string]bool{"private, then public": true, "public, then private": false} {
		t.Run(name, func(t *testing.T) {
			synctest.Test(t, func(t *testing.T) {
				c := coordinatortest.New(t, 1)
				defer c.Stop()
				a, log := connectAs(t, c, c.NewParty(1))
				submit := func(private bool, want int, inputs ...string) {
					t.Helper()
					clear(log.uploads)
					if _, err := a.Submit(t.Context(), planIn(t, t.TempDir(), private, inputs...), 0, t.Logf); err != nil {
						t.Fatal(err)
					}
					all := 0
					for _, times := range log.uploads {
						all += times
					}
					if all != want || len(log.uploads) != want {
						t.Errorf("got the uploads %v, want %d files once each", log.uploads, want)
					}
				}
				submit(privateFirst, 2, "shared")
				submit(!privateFirst, 3, "shared", "new")
				submit(true, 1, "shared") // the program is too small to ask about
				submit(false, 1, "shared")

				stranger, _ := connectAs(t, c, c.NewPublisher(2).Party)
				path := protocol.PathPrivateBlobs + planIn(t, t.TempDir(), true, "shared").Spec.Inputs[0].Blob.String()
				if v, err := account.Get[protocol.HeldView](t.Context(), stranger, path); err != nil || v.Held {
					t.Errorf("a stranger who knows the digest got %+v and %v", v, err)
				}
			})
		})
	}
}
