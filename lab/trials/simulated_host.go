package trials

import (
	"bytes"
	"context"
	"crypto/ed25519"
	"fmt"
	"io"
	"log/slog"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/wire"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// simulatedHost is a host with its own account. It finds coordinators and repeats requests with the real client's code,
// so it follows a cluster whose members change. Only one goroutine may use it.
type simulatedHost struct {
	remote   *remote.Remote
	key      ed25519.PrivateKey
	envelope protocol.Envelope // of its latest request
}

// hostFacts is what a simulated host with some cores says of itself.
func hostFacts(cores uint16) protocol.HostFacts {
	return protocol.HostFacts{Client: "bench", OS: "linux", Arch: "amd64", Cores: cores, Memory: 1 << 30}
}

// connect returns a remote for simulated hosts, which the caller closes.
func connect(urls []string) (*remote.Remote, error) {
	return remote.Open(remote.Config{URLs: urls, Patience: 2 * time.Minute, Random: remote.NewRandom(), Logger: slog.New(slog.DiscardHandler)})
}

// enrolHost enrols the host with the number n.
func enrolHost(ctx context.Context, r *remote.Remote, n int, facts protocol.HostFacts) (*simulatedHost, error) {
	key := func(kind string) ed25519.PrivateKey {
		seed := task.Sum(fmt.Appendf(nil, "simulated %s %d", kind, n))
		return ed25519.NewKeyFromSeed(seed[:])
	}
	view, err := r.Cluster(ctx)
	if err != nil {
		return nil, err
	}
	h := &simulatedHost{remote: r, key: key("host"), envelope: protocol.Envelope{Version: protocol.Version, Cluster: view.Cluster, Session: 1, Opened: view.Time}}
	owner := key("account")
	_, err = h.request(ctx, protocol.PurposeEnrol, protocol.Enrol{
		Account: protocol.PublicKey(owner), AccountName: fmt.Sprint("account-", n), HostName: fmt.Sprint("host-", n),
		Certificate: protocol.Certify(owner, protocol.PublicKey(h.key)), Facts: facts,
	})
	return h, err
}

// request sends a numbered request until it is answered.
func (h *simulatedHost) request(ctx context.Context, purpose protocol.Purpose, payload any) (*protocol.Reply, error) {
	e := &h.envelope
	e.Number++
	e.Purpose = purpose
	e.Payload = wire.Marshal(payload)
	e.Sign(h.key)
	return h.remote.Request(ctx, e)
}

// opener returns what a remote needs to upload some bytes.
func opener(b []byte) remote.Opener {
	return func() (io.ReadCloser, error) { return io.NopCloser(bytes.NewReader(b)), nil }
}
