package lines

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"crypto/rand"
	"flag"
	"io"
	"net/http"
	"net/http/httptrace"
	"slices"
	"sync"
	"sync/atomic"
	"testing"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

var duration = flag.Duration("duration", time.Minute, "how long volunteers download")

// Each coordinator has a line of its own, and hundreds of volunteers begin at the same moment to download from each one
// that serves.
func TestDownloadsDoNotStarveRaft(t *testing.T) {
	needLong(t)
	for _, line := range []struct {
		name                       string
		megabits, servers, readers int
		queue                      time.Duration
	}{
		{"the leader serves", 20, 1, 200, 50 * time.Millisecond},
		{"every member serves", 20, 3, 200, 50 * time.Millisecond},
		{"short queue", 20, 1, 200, time.Millisecond},
		{"long queue", 20, 1, 400, time.Second},
		{"3 kB a second each", 5, 1, 200, 50 * time.Millisecond},
	} {
		t.Run(line.name, func(t *testing.T) {
			c := startCluster(t, bridged(t, 4), "lan")
			blob := c.upload(4_000_000)
			for _, h := range c.nodes {
				h.limit(t, line.megabits, line.queue)
			}
			term := c.metric(0, "sheaf_term")
			if term < 1 {
				t.Fatal("n1 does not report its term")
			}
			quiet := c.commits(3 * time.Second)
			stop := c.download(blob, c.nodes[:line.servers], line.readers)
			busy := c.commits(*duration)
			rate, broken := stop()
			used := rate * 8 / 1e6 / float64(line.megabits*line.servers)
			t.Logf("a logged request takes %s when quiet; beside downloads %s, at worst %s; downloads use %.0f %% of the line, %d broke off",
				quiet[len(quiet)/2], busy[len(busy)/2], busy[len(busy)-1], 100*used, broken)
			for i := range c.nodes {
				if now := c.metric(i, "sheaf_term"); now != term {
					t.Errorf("there was an election: n%d went from term %v to %v", i+1, term, now)
				}
			}
			if extra := busy[len(busy)/2] - quiet[len(quiet)/2]; extra > 150*time.Millisecond || used < 0.5 || broken > 0 {
				t.Error("want at most 150 ms more, half of the line used, and no download broken off")
			}
		})
	}
}

func TestDownloadsAreNotLimitedWithoutAQueue(t *testing.T) {
	needLong(t)
	for name, network := range map[string]func(*testing.T) []host{
		"as fast as the CPUs": func(t *testing.T) []host { return bridged(t, 4) },
		"long and lossy":      func(t *testing.T) []host { return distant(t, 4, 85*time.Millisecond, 0.01) },
	} {
		t.Run(name, func(t *testing.T) {
			c := startCluster(t, network(t), "wan")
			stop := c.download(c.upload(2_000_000), c.nodes[:1], 16)
			samples, limited := 0, 0
			for end := time.Now().Add(*duration / 3); time.Now().Before(end); time.Sleep(200 * time.Millisecond) {
				samples++
				if c.metric(0, "sheaf_transfer_limit_bytes_per_second") != 0 { // a missing metric must not pass
					limited++
				}
			}
			rate, broken := stop()
			t.Logf("%.1f MB/s, limited in %d of %d samples, %d downloads broke off", rate/1e6, limited, samples, broken)
			if limited*10 > samples || broken > 0 {
				t.Error("want a limit in at most a tenth of the samples, and no download broken off")
			}
		})
	}
}

func newKey() ed25519.PrivateKey {
	_, key, _ := ed25519.GenerateKey(nil) // never fails
	return key
}

// upload stores a public blob of random bytes.
func (c *cluster) upload(size int) task.Digest {
	b := make([]byte, size)
	rand.Read(b)
	open := func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }
	if err := c.remote().Upload(c.t.Context(), newKey(), protocol.PathBlobs, task.Sum(b), int64(size), open); err != nil {
		c.t.Fatal(err)
	}
	return task.Sum(b)
}

// download starts readers that fetch a blob in a loop, the given number for each server. It returns once every reader
// has completed a TLS handshake, because handshakes are not throttled. stop returns the bytes received per second, and
// the number of downloads that broke off.
func (c *cluster) download(blob task.Digest, servers []host, readers int) (stop func() (rate float64, broken int64)) {
	ctx, cancel := context.WithCancel(c.t.Context())
	client := http.Client{Transport: c.transport(c.volunteers)}
	var all sync.WaitGroup
	var connected, arrived, broken atomic.Int64
	began := time.Now()
	for i := range readers * len(servers) {
		all.Go(func() {
			noteConnected := sync.OnceFunc(func() { connected.Add(1) })
			ctx := httptrace.WithClientTrace(ctx, &httptrace.ClientTrace{GotConn: func(httptrace.GotConnInfo) { noteConnected() }})
			req, _ := http.NewRequestWithContext(ctx, http.MethodGet, "https://"+servers[i%len(servers)].ip+":7710"+protocol.PathBlobs+blob.String(), nil)
			for ctx.Err() == nil {
				resp, err := client.Do(req)
				if err != nil {
					time.Sleep(time.Second)
					continue
				}
				n, err := io.Copy(io.Discard, resp.Body)
				resp.Body.Close()
				arrived.Add(n)
				if (err != nil || resp.StatusCode != http.StatusOK) && ctx.Err() == nil {
					broken.Add(1)
				}
			}
		})
	}
	c.await("every reader to connect", func() bool { return connected.Load() == int64(readers*len(servers)) })
	return func() (float64, int64) {
		elapsed := time.Since(began)
		cancel()
		all.Wait()
		return float64(arrived.Load()) / elapsed.Seconds(), broken.Load()
	}
}

// commits sends requests that go through the Raft log, each on a new connection, and returns their latencies, sorted.
func (c *cluster) commits(during time.Duration) (times []time.Duration) {
	account, key := newKey(), newKey()
	enrol := protocol.Enrol{
		Account: protocol.PublicKey(account), AccountName: "lines", HostName: "lines", Certificate: protocol.Certify(account, protocol.PublicKey(key)),
		Facts: protocol.HostFacts{Client: "test", OS: "linux", Arch: "amd64", Cores: 1},
	}
	session := c.remote().NewSession(key)
	for end := time.Now().Add(during); time.Now().Before(end); time.Sleep(300 * time.Millisecond) {
		began := time.Now()
		if _, err := session.Call(c.t.Context(), protocol.PurposeEnrol, enrol); err != nil {
			c.t.Errorf("a request failed: %v", err)
		}
		times = append(times, time.Since(began).Round(time.Millisecond))
	}
	slices.Sort(times)
	return times
}
