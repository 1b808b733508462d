package main

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"log/slog"
	"math/rand/v2"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/internal/identity"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// serverFlags say which cluster a publisher's command talks to, and as whom.
type serverFlags struct {
	Server  []string      `help:"URL of any coordinator of the cluster, or several, separated by commas." env:"SHEAF_SERVER" placeholder:"URL"`
	Account string        `help:"File with your account's key, created if necessary. Default: ${default}." default:"${accountFile}" env:"SHEAF_ACCOUNT" type:"path" placeholder:"FILE"`
	Timeout time.Duration `help:"How long to wait for the cluster." default:"60s"`
	plainFlag
}

// session is a publisher's way to a cluster.
type session struct {
	*account.Account
	servers string // as --server takes them, with what else it takes to reach them
}

// connect finds the cluster and opens a session for the account.
func (f *serverFlags) connect(a *app) (*session, error) {
	s, err := f.reader(a)
	if err != nil {
		return nil, err
	}
	key, created, err := identity.LoadOrCreate(f.Account, identity.Account, crand.Reader)
	if err != nil {
		return nil, err
	}
	s.Account = account.New(s.Remote, key)
	if created {
		fmt.Fprintf(a.Stderr, "Created an account for you, %s. Its key is in %s. Keep a copy, and keep it secret.\n",
			s.Name(), f.Account)
	}
	return s, nil
}

// reader finds the cluster. It reads as the account where there is one.
func (f *serverFlags) reader(a *app) (*session, error) {
	if len(f.Server) == 0 {
		return nil, terminal.Usagef("which cluster? Name one of its coordinators with --server URL, or set SHEAF_SERVER")
	}
	f.Account = cmp.Or(f.Account, accountFile()) // the variable may be set to nothing
	clusters := readKnown(knownFile())
	r, err := f.open(a, remote.Config{URLs: f.Server, Fingerprint: clusters.fingerprintFor(f.Server)})
	if err != nil {
		return nil, terminal.WithExit(err, terminal.ExitUsage)
	}
	var said atomic.Value // string: what a coordinator says that has just come up
	slow := time.AfterFunc(slowAnswer, func() {
		if f.Timeout > slowAnswer && a.Context.Err() == nil {
			why, ok := said.Load().(string)
			if !ok {
				why = fmt.Sprintf("no answer from %s yet", strings.Join(f.Server, ", "))
			}
			fmt.Fprintf(a.Stderr, "sheaf: %s; trying on for up to %g s\n", why, f.Timeout.Seconds())
		}
	})
	defer slow.Stop()
	named := r
	if r, err = f.find(a, named, &said); err != nil {
		if a.Context.Err() != nil {
			return nil, a.Context.Err()
		}
		return nil, err
	}
	context.AfterFunc(a.Context, r.Close) // which ends with the command
	given := f.Server
	if r != named { // the named addresses have not confirmed that they belong to this cluster
		given = nil
	}
	remember(knownFile(), r, given)
	key, _ := identity.Load(f.Account, identity.Account) // without one, what is public is read
	s := &session{account.New(r, key), strings.Join(f.Server, ",")}
	if f.PlainHTTP {
		s.servers += " --plain-http"
	}
	return s, nil
}

func (f *serverFlags) open(a *app, c remote.Config) (*remote.Remote, error) {
	c.PlainHTTP, c.Patience, c.Random, c.Logger = f.PlainHTTP, f.Timeout, newRandom(), terminal.Logger(a.Stderr, slog.LevelInfo)
	return remote.Open(c)
}

// slowAnswer is after how long somebody who waits for a cluster is told so.
const slowAnswer = 2 * time.Second

// firstWait is how soon a cluster that does not answer is asked again: whoever has just started a coordinator goes on
// with the next command at once.
const firstWait = 50 * time.Millisecond

// find waits for a coordinator that answers, and returns the way to it: one of those that were named, or, where none of
// them answers, another member of what was their cluster the last time. Only an address that nobody answers at is worth
// waiting for.
func (f *serverFlags) find(a *app, named *remote.Remote, said *atomic.Value) (*remote.Remote, error) {
	ctx, cancel := context.WithTimeout(a.Context, f.Timeout)
	defer cancel()
	known := f.known(a)
	var last error // before the time was over: it says what is wrong
	for wait := firstWait; ; wait = min(2*wait, time.Second) {
		r, err := f.either(ctx, a, named, known)
		if ctx.Err() != nil && last != nil {
			return nil, last
		}
		if err == nil || !errors.Is(err, remote.ErrUnreachable) {
			return r, err
		}
		if last = err; errors.Is(err, remote.ErrNotYet) {
			said.Store(err.Error())
		}
		select {
		case <-ctx.Done():
			return nil, last
		case <-time.After(wait):
		}
	}
}

// othersAfter is when the others of a cluster are asked, too, if those that were named say nothing.
const othersAfter = time.Second

// either asks those that were named, and the others that are known where these do not answer, or not soon. Its error is
// about those that were named.
func (f *serverFlags) either(ctx context.Context, a *app, named, known *remote.Remote) (*remote.Remote, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan error, 1)
	go func() {
		_, err := named.Cluster(ctx)
		answer <- err
	}()
	var err error
	waiting := false
	select {
	case err = <-answer:
	case <-time.After(othersAfter):
		waiting = true
	}
	if known != nil && (waiting || errors.Is(err, remote.ErrUnreachable)) {
		if view, err := known.Cluster(ctx); err == nil {
			fmt.Fprintf(a.Stderr, "sheaf: %s does not answer; %s of the same cluster does\n", strings.Join(f.Server, ", "), view.Node)
			return known, nil
		}
	}
	if waiting {
		err = <-answer
	}
	if err != nil {
		return nil, err
	}
	return named, nil
}

// known is the way to the other members of the cluster that the named addresses belonged to the last time, or nil.
func (f *serverFlags) known(a *app) *remote.Remote {
	clusters := readKnown(knownFile())
	c, ok := clusters.find(f.Server)
	if !ok {
		return nil
	}
	var urls []string
	for _, m := range c.Members {
		if !slices.ContainsFunc(f.Server, func(named string) bool { return base(named) == base(m.URL) }) {
			urls = append(urls, m.URL)
		}
	}
	if len(urls) == 0 {
		return nil
	}
	r, err := f.open(a, remote.Config{URLs: urls, Cluster: c.Cluster, Fingerprint: c.Fingerprint})
	if err != nil {
		return nil // what was kept then is of no use under today's flags
	}
	return r
}

// newRandom spreads calls in time; nothing secret depends on it.
func newRandom() *rand.Rand { return rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())) }

// job reads a job as its publisher sees it.
func (s *session) job(ctx context.Context, id task.JobID) (protocol.JobView, error) {
	v, err := get[protocol.JobView](ctx, s, protocol.JobPath(id))
	return v, ifNotFound(err, s.seeJobs())
}

// get reads a view, as the account where there is one.
func get[T any](ctx context.Context, s *session, path string) (v T, err error) {
	err = s.Remote.GetJSON(ctx, path, &v, s.Key)
	return v, err
}

// read reads what stands at a path, of at most limit bytes.
func (s *session) read(ctx context.Context, path string, limit int64) ([]byte, error) {
	b, err := s.Remote.Read(ctx, path, limit)
	if err == nil && int64(len(b)) > limit {
		err = fmt.Errorf("%s has more than %d bytes", path, limit)
	}
	return b, err
}

// knownClusters is what a person's commands have learned of clusters, so that the address of one coordinator that is
// gone is enough to find the others. The cluster that was used last comes first. Volunteers' clients keep their own, in
// their journals.
type knownClusters struct {
	Clusters []knownCluster `json:"clusters"`
}

// knownCluster is one of them.
type knownCluster struct {
	Cluster task.ClusterID    `json:"cluster"`
	Given   []string          `json:"given"` // addresses under which the person knows it
	Members []protocol.Member `json:"members"`

	Fingerprint task.Digest `json:"fingerprint,omitzero"` // see remote.Remote.Fingerprint
	Confirmed   []string    `json:"confirmed,omitempty"`  // the given addresses that named it; any server can claim a cluster's ID
}

// Bounds on the file: clusters, addresses of each, bytes.
const (
	maxKnownClusters = 32
	maxKnownGiven    = 16
	maxKnownFile     = 1 << 20
)

// knownFile is where they are kept.
func knownFile() string { return filepath.Join(dataHome(), "clusters.json") }

// readKnown reads the file. One that is missing or damaged only means that nothing is known.
func readKnown(path string) (k knownClusters) {
	f, err := os.Open(path)
	if err != nil {
		return k
	}
	defer f.Close()
	if json.NewDecoder(io.LimitReader(f, maxKnownFile)).Decode(&k) != nil {
		return knownClusters{}
	}
	return k
}

// find is the cluster that one of some addresses belonged to.
func (k *knownClusters) find(urls []string) (knownCluster, bool) {
	for _, c := range k.Clusters {
		addresses := slices.Clone(c.Given)
		for _, m := range c.Members {
			addresses = append(addresses, base(m.URL))
		}
		if slices.ContainsFunc(urls, func(u string) bool { return slices.Contains(addresses, base(u)) }) {
			return c, true
		}
	}
	return knownCluster{}, false
}

// fingerprintFor returns the fingerprint that a cluster named when it last answered at these addresses.
func (k *knownClusters) fingerprintFor(urls []string) task.Digest {
	for _, c := range k.Clusters {
		if !slices.ContainsFunc(urls, func(u string) bool { return !slices.Contains(c.Confirmed, base(u)) }) {
			return c.Fingerprint
		}
	}
	return task.Digest{}
}

// base is an address without its fingerprint, which may have changed.
func base(url string) string {
	a, err := protocol.ParseAddress(url)
	if err != nil {
		return url
	}
	return a.Base
}

// learn notes the members of a cluster, and reports whether anything is new.
func (k *knownClusters) learn(c knownCluster, urls []string) bool {
	for _, u := range urls {
		c.Given = append(c.Given, base(u))
	}
	if !c.Fingerprint.IsZero() {
		c.Confirmed = slices.Clone(c.Given)
	}
	i := slices.IndexFunc(k.Clusters, func(old knownCluster) bool { return old.Cluster == c.Cluster })
	if i >= 0 {
		old := k.Clusters[i]
		c.Given, c.Fingerprint = union(c.Given, old.Given), cmp.Or(c.Fingerprint, old.Fingerprint)
		if c.Fingerprint == old.Fingerprint {
			c.Confirmed = union(c.Confirmed, old.Confirmed)
		}
		if i == 0 && len(c.Given) == len(old.Given) && slices.Equal(c.Members, old.Members) &&
			c.Fingerprint == old.Fingerprint && len(c.Confirmed) == len(old.Confirmed) {
			return false
		}
		k.Clusters = slices.Delete(k.Clusters, i, i+1)
	}
	c.Given, c.Confirmed = c.Given[:min(len(c.Given), maxKnownGiven)], c.Confirmed[:min(len(c.Confirmed), maxKnownGiven)]
	k.Clusters = append([]knownCluster{c}, k.Clusters[:min(len(k.Clusters), maxKnownClusters-1)]...)
	return true
}

// union appends the elements of old that are not in list.
func union(list, old []string) []string {
	for _, s := range old {
		if !slices.Contains(list, s) {
			list = append(list, s)
		}
	}
	return list
}

// remember keeps what a cluster's answer said of its members. It is a convenience: where it cannot be written, the
// command goes on without.
func remember(path string, r *remote.Remote, urls []string) {
	members := r.Members()
	if len(members) == 0 {
		return
	}
	k := readKnown(path)
	if !k.learn(knownCluster{Cluster: r.ClusterID(), Members: members, Fingerprint: r.Fingerprint()}, urls) {
		return
	}
	b, err := json.MarshalIndent(k, "", "  ")
	if err != nil || fsutil.MkdirAllSync(filepath.Dir(path), 0o700) != nil {
		return
	}
	_ = fsutil.WriteFileAtomic(path, append(b, '\n'), 0o600)
}
