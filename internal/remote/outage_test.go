package remote_test

import (
	"context"
	"errors"
	"log/slog"
	"math/rand/v2"
	"net/http"
	"slices"
	"sync"
	"testing"
	"testing/synctest"
	"time"

	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/lab/slow"
)

// transport answers requests as a function says.
type transport func(*http.Request) (*http.Response, error)

func (f transport) RoundTrip(r *http.Request) (*http.Response, error) { return f(r) }

// After an outage, those who waited for its end do not call in the same moment.
func TestManyComeBackOneByOne(t *testing.T) {
	slow.Test(t)
	const machines = 200
	for name, c := range map[string]struct {
		outage time.Duration
		all    time.Duration // within which everybody is back
		most   int           // within a tenth of that
	}{
		"a minute":  {time.Minute, 30 * time.Second, machines / 4},
		"an hour":   {time.Hour, 8 * time.Minute, machines / 4},
		"six hours": {6 * time.Hour, 15 * time.Minute, machines / 4},
	} {
		synctest.Test(t, func(t *testing.T) {
			began := time.Now()
			var mu sync.Mutex
			var back []time.Duration // after the end of the outage
			for i := range machines {
				ctx, cancel := context.WithCancel(t.Context())
				r, err := remote.Open(remote.Config{
					URLs: []string{"http://127.0.0.1:7710"}, Random: rand.New(rand.NewPCG(uint64(i), 1)), Logger: slog.New(slog.DiscardHandler),
					Transport: transport(func(*http.Request) (*http.Response, error) {
						if passed := time.Since(began) - c.outage; passed >= 0 {
							mu.Lock()
							defer mu.Unlock()
							back = append(back, passed)
							cancel() // that it came is all that matters
						}
						return nil, errors.New("connection refused")
					}),
				})
				if err != nil {
					t.Fatal(err)
				}
				go func() {
					defer r.Close()
					if _, err := r.Send(ctx, []byte("request")); !errors.Is(err, context.Canceled) {
						t.Errorf("machine %d gave up: %v", i, err)
					}
				}()
			}
			time.Sleep(c.outage + 2*c.all)
			synctest.Wait()
			slices.Sort(back)
			if len(back) < machines {
				t.Errorf("after %s: %d of %d came back within %s", name, len(back), machines, c.all)
			}
			for i := range back {
				n, _ := slices.BinarySearch(back, back[i]+c.all/10)
				if n-i > c.most {
					t.Errorf("after %s: %d of %d machines call within %s", name, n-i, machines, c.all/10)
					break
				}
			}
		})
	}
}
