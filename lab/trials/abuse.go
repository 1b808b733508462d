package trials

import (
	"bytes"
	"context"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/internal/integrity/identity"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/lab/bench"
	"github.com/sheafgrid/sheaf/lab/figures"
	"github.com/sheafgrid/sheaf/lab/loadgen"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// abuse is a cluster under attack, with honest load beside.
type abuse struct {
	*bench.LoadedCluster
	flags  *benchAbuseCommand
	result abuseResult

	order attackOrder
}

// run measures in quiet and under attack.
func (t *abuse) run(ctx context.Context) error {
	if err := t.arm(ctx); err != nil {
		return err
	}
	r := &t.result
	window := time.Duration(t.flags.Seconds) * time.Second
	if err := t.RunLoad(ctx, t.flags.Rate, min(bench.WarmUp, window), nil); err != nil {
		return err
	}
	t.Load.TakeLatencies()
	t.Say("Measuring for %s without attacks", quantity.DurationText(window))
	quiet, _, err := t.honest(ctx, nil, &r.NewQuiet)
	if err != nil {
		return err
	}
	r.QuietP50 = figures.Millis(quiet.Quantile(0.5))
	r.Quiet = figures.Millis(quiet.Quantile(0.99))

	from, lines, err := t.begin()
	if err != nil {
		return err
	}
	if err := t.underAttack(ctx); err != nil {
		return err
	}
	if r.Quiet > 0 {
		r.Ratio = terminal.Round(r.P99/r.Quiet, 2)
	}
	return t.end(from, lines)
}

// underAttack begins the attack, measures at its height, and ends it.
func (t *abuse) underAttack(ctx context.Context) error {
	r := &t.result
	t.Say("The attack begins")
	enemy, err := t.startAttacker()
	if err != nil {
		return err
	}
	defer enemy.stop()
	watching, end := context.WithCancel(ctx)
	var watch sync.WaitGroup
	watch.Go(func() { t.watch(watching) })
	defer watch.Wait()
	defer end()
	if err := t.RunLoad(ctx, t.flags.Rate, rampLimit, func(ctx context.Context, limit <-chan time.Time) error {
		for enemy.held.Load() < int64(t.flags.Connections)*9/10 {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-limit:
				return nil // coordinators close more than he opens
			case <-time.After(50 * time.Millisecond):
			}
		}
		return nil
	}); err != nil {
		return err
	}
	r.RampP99 = figures.Millis(t.Load.TakeLatencies().Quantile(0.99))
	before := t.Load.Counts().Repeated
	t.Say("Measuring for %s under attack: %d connections are held open", quantity.DurationText(time.Duration(t.flags.Seconds)*time.Second), enemy.held.Load())
	attacked, newcomers, err := t.honest(ctx, &r.NewFailed, &r.NewP99)
	if err != nil {
		return err
	}
	r.P50 = figures.Millis(attacked.Quantile(0.5))
	r.P99 = figures.Millis(attacked.Quantile(0.99))
	r.Newcomers, r.Repeated = newcomers, t.Load.Counts().Repeated-before
	did, err := enemy.stop()
	if err != nil {
		return err
	}
	t.Say("The attack has ended")
	r.attackResult = did
	for _, p := range did.Trouble {
		t.Problem("%s", p)
	}
	return nil
}

// rampLimit is how long the attack may take to come to its height.
const rampLimit = 10 * time.Second

// newcomersEvery is how often an honest newcomer comes.
const newcomersEvery = 50 * time.Millisecond

// honest runs honest hosts and newcomers for the measured time.
func (t *abuse) honest(ctx context.Context, failed *int, p99 *float64) (*loadgen.Histogram, int, error) {
	var news loadgen.Histogram
	came, lost := 0, 0
	err := t.RunLoad(ctx, t.flags.Rate, time.Duration(t.flags.Seconds)*time.Second, func(ctx context.Context, stop <-chan time.Time) error {
		var mu sync.Mutex
		var g errgroup.Group
		tick := time.NewTicker(newcomersEvery)
		defer tick.Stop()
		for {
			select {
			case <-ctx.Done():
				return ctx.Err()
			case <-stop:
				return g.Wait()
			case <-tick.C:
			}
			url := t.Coordinators[came%len(t.Coordinators)].URL
			came++
			g.Go(func() error {
				took, err := newcomer(ctx, url)
				mu.Lock()
				defer mu.Unlock()
				if err != nil {
					lost++
					return nil
				}
				news.Add(took)
				return nil
			})
		}
	})
	*p99 = figures.Millis(news.Quantile(0.99))
	if failed != nil {
		*failed = lost
	} else if lost > 0 {
		t.Problem("%d of %d newcomers failed before the attack", lost, came)
	}
	return t.Load.TakeLatencies(), came, err
}

// newcomer connects to a coordinator and asks who the members are.
func newcomer(ctx context.Context, url string) (time.Duration, error) {
	began := time.Now()
	transport := &http.Transport{DisableKeepAlives: true}
	defer transport.CloseIdleConnections()
	client := http.Client{Transport: transport, Timeout: 10 * time.Second}
	req, err := http.NewRequestWithContext(ctx, http.MethodGet, url+protocol.PathCluster, nil)
	if err != nil {
		return 0, err
	}
	res, err := client.Do(req)
	if err != nil {
		return 0, err
	}
	defer res.Body.Close()
	if _, err := io.Copy(io.Discard, res.Body); err != nil {
		return 0, err
	}
	if res.StatusCode != http.StatusOK {
		return 0, fmt.Errorf("%s: %s", url, res.Status)
	}
	return time.Since(began), nil
}

// largeBlob is the size of what slow readers read: more than what systems keep
// on the way.
const largeBlob = 24 << 20

// arm gives the attacker what anybody can have: an account, and a large blob.
func (t *abuse) arm(ctx context.Context) error {
	if _, err := t.Command(ctx, "project", "create", "attacker", "--server", strings.Join(t.URLs(), ","), "--account", t.attackerKey()); err != nil {
		return err
	}
	key, err := identity.Load(t.attackerKey(), identity.Account)
	if err != nil {
		return err
	}
	blob := make([]byte, largeBlob)
	_, _ = rand.NewChaCha8([32]byte{1}).Read(blob) // never fails
	t.order = attackOrder{
		Cluster: t.ID, Opened: t.Opened, Publisher: protocol.PublicKey(t.Publisher), Large: task.Sum(blob),
		Key: key.Seed(), Connections: t.flags.Connections, Slow: t.flags.Slow, Bad: t.flags.Bad,
	}
	for _, p := range t.Coordinators {
		t.order.Nodes = append(t.order.Nodes, attackedNode{Address: strings.TrimPrefix(p.URL, "http://"), Raft: p.Raft})
	}
	lead := t.Leader()
	if lead == nil {
		return bench.ErrNoLeader
	}
	req, err := http.NewRequestWithContext(ctx, http.MethodPut, lead.URL+protocol.PathBlobs+t.order.Large.String(), bytes.NewReader(blob))
	if err != nil {
		return err
	}
	req.Header = signedUpload(key, t.ID, t.order.Large)
	res, err := (&http.Client{Timeout: time.Minute}).Do(req)
	if err != nil {
		return err
	}
	defer res.Body.Close()
	if res.StatusCode != http.StatusNoContent {
		return fmt.Errorf("uploading a blob: %s", res.Status)
	}
	return nil
}
