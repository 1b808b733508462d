package account

import (
	"cmp"
	"context"
	crand "crypto/rand"
	"errors"
	"fmt"
	"log/slog"
	"slices"
	"strings"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/internal/fsutil/userdir"
	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
)

// Config says which cluster to connect to, and with which account.
type Config struct {
	Servers   []string      // URLs of coordinators; an entry may be a comma-separated list, like SHEAF_SERVER
	KeyFile   string        // the account's key; the default is the sheaf command's
	Timeout   time.Duration // how long to keep trying an unreachable cluster; the default is a minute
	PlainHTTP bool          // allows unencrypted HTTP to other machines
	Logger    *slog.Logger  // is told about slow steps and warnings; nil discards them

	// Sample is how many tasks this machine recomputes to certify a job's results. The default is 3 % of the tasks, from 20
	// to 3,300, within a time budget. A negative number turns the sample off.
	Sample int

	// FailFast ends the wait after a few seconds if a coordinator says why the cluster cannot answer.
	FailFast bool
}

const (
	// SlowAnswer is how long a user waits before being told that the cluster has not answered yet.
	SlowAnswer = 2 * time.Second
	// firstRetry is short, because people run the next command right after starting a coordinator.
	firstRetry = 50 * time.Millisecond
	// othersAfter is how long the named coordinators may be silent before the other members are asked too.
	othersAfter = time.Second
	// failFastAfter gives coordinators that have just started the time to elect a leader.
	failFastAfter = 3 * time.Second
)

// Connect finds the cluster. If the key file cannot be read, the account can only read public data until EnsureKey
// succeeds. The caller must close the account's Remote.
func Connect(ctx context.Context, c Config) (*Account, error) {
	c.KeyFile, c.Timeout = cmp.Or(c.KeyFile, userdir.AccountFile()), cmp.Or(c.Timeout, time.Minute)
	c.Logger = cmp.Or(c.Logger, slog.New(slog.DiscardHandler))
	c.Servers = strings.FieldsFunc(strings.Join(c.Servers, ","), func(r rune) bool { return r == ',' })
	clusters := readKnown(knownFile())
	named, err := c.open(remote.Config{URLs: c.Servers, Fingerprint: clusters.fingerprintFor(c.Servers)})
	if err != nil {
		return nil, publisher.CodeUsage.Errorf("%w", err)
	}
	others := c.otherMembers(clusters)
	r, err := c.find(ctx, named, others)
	given := c.Servers
	if r != named { // the named addresses have not confirmed that they belong to this cluster
		named.Close()
		given = nil
	}
	if others != nil && r != others {
		others.Close()
	}
	if err != nil {
		return nil, cmp.Or(ctx.Err(), err)
	}
	err = cmp.Or(clusters.checkClaim(r.Contact(), given), checkVersion(r.Contact().View))
	if err != nil {
		r.Close()
		return nil, err
	}
	remember(knownFile(), r, given)
	key, _ := identity.Load(c.KeyFile, identity.Account)
	a := New(r, key)
	a.Config = c
	if r.Invited() {
		if _, err = a.EnsureKey(); err == nil {
			err = r.Join(ctx, a.Key, a.Name())
		}
		if err != nil {
			r.Close()
			return nil, err
		}
		for i, server := range c.Servers { // for the commands that messages suggest
			address, _ := protocol.ParseAddress(server) // it has been parsed before
			a.Config.Servers[i] = address.String()
		}
		c.Logger.Info(fmt.Sprintf("your account %s is a member of this cluster; from now on, use --server %s", a.Name(), a.Servers()))
	}
	a.refreshListed(ctx, clusters.byID(r.ClusterID()))
	return a, nil
}

// EnsureKey loads the account's key, and creates the key file if it does not exist.
func (a *Account) EnsureKey() (created bool, err error) {
	a.Key, created, err = identity.LoadOrCreate(a.Config.KeyFile, identity.Account, crand.Reader)
	a.session = a.Remote.NewSession(a.Key)
	a.Remote.SetReader(a.Key)
	return created, err
}

// Servers returns the text that follows --server in a command for this cluster.
func (a *Account) Servers() string {
	text := strings.Join(a.Config.Servers, ",")
	if a.Config.PlainHTTP {
		text += " --plain-http"
	}
	return text
}

func (c *Config) open(r remote.Config) (*remote.Remote, error) {
	r.PlainHTTP, r.Patience, r.Random, r.Logger = c.PlainHTTP, c.Timeout, remote.NewRandom(), c.Logger
	return remote.Open(r)
}

// find waits until a named coordinator or another member answers. It retries only while they are unreachable.
func (c *Config) find(ctx context.Context, named, others *remote.Remote) (*remote.Remote, error) {
	ctx, cancel := context.WithTimeout(ctx, c.Timeout)
	defer cancel()
	var reason atomic.Value // a coordinator that is still starting gives a better reason
	reason.Store(fmt.Sprintf("no answer from %s yet", strings.Join(c.Servers, ", ")))
	slow := time.AfterFunc(SlowAnswer, func() {
		if c.Timeout > SlowAnswer && ctx.Err() == nil {
			c.Logger.Info(fmt.Sprintf("%s; retrying for up to %g s", reason.Load(), c.Timeout.Seconds()))
		}
	})
	defer slow.Stop()
	began := time.Now()
	var last error // the last error before the timeout names the real cause
	for wait := firstRetry; ; wait = min(2*wait, time.Second) {
		r, err := c.either(ctx, named, others)
		if ctx.Err() != nil && last != nil {
			return nil, last
		}
		if !errors.Is(err, remote.ErrUnreachable) || c.diagnosed(err) && time.Since(began) > failFastAfter {
			return r, err
		}
		last = err
		if c.diagnosed(err) {
			slow.Stop()
		} else if errors.Is(err, remote.ErrNotYet) {
			reason.Store(err.Error())
		}
		if !pace.Sleep(ctx, wait) {
			return nil, last
		}
	}
}

// diagnosed reports whether an error is one that FailFast applies to.
func (c *Config) diagnosed(err error) bool {
	starting, ok := errors.AsType[*remote.NotYetError](err)
	return c.FailFast && ok && starting.Health.Blocking(protocol.AbilityReads) != nil
}

// either asks the named coordinators, and also the other members if the answer is slow or does not come. Its error
// is always about the named coordinators.
func (c *Config) either(ctx context.Context, named, others *remote.Remote) (*remote.Remote, error) {
	ctx, cancel := context.WithCancel(ctx)
	defer cancel()
	answer := make(chan error, 1)
	go func() {
		_, err := named.Cluster(ctx)
		answer <- err
		if c.diagnosed(err) && pace.Sleep(ctx, othersAfter) {
			cancel() // machines that are gone may not even refuse the connection
		}
	}()
	var err error
	waiting := false
	select {
	case err = <-answer:
	case <-time.After(othersAfter):
		waiting = true
	}
	silent := waiting && named.ClusterID().IsZero() // otherwise one has answered, and the rest are being compared with it
	if others != nil && (silent || errors.Is(err, remote.ErrUnreachable)) {
		if view, err := others.Cluster(ctx); err == nil {
			c.Logger.Info(fmt.Sprintf("%s is not responding; using %s, another coordinator of the same cluster", strings.Join(c.Servers, ", "), view.Node))
			return others, nil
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

// otherMembers returns a connection to the other members of the cluster that last had the named addresses, or nil.
func (c *Config) otherMembers(clusters knownClusters) *remote.Remote {
	known, _ := clusters.find(c.Servers)
	var urls []string
	for _, m := range known.Members {
		if !slices.ContainsFunc(c.Servers, func(named string) bool { return BaseURL(named) == BaseURL(m.URL) }) {
			urls = append(urls, m.URL)
		}
	}
	if len(urls) == 0 {
		return nil
	}
	r, _ := c.open(remote.Config{URLs: urls, Cluster: known.Cluster, Fingerprint: known.Fingerprint}) // they may need PlainHTTP
	return r
}
