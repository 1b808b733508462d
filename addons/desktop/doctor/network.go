package doctor

import (
	"context"
	"errors"
	"fmt"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/manage"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
)

// checkCluster checks that at least one of a cluster's coordinators answers, and compares the clocks. The prefix names
// the cluster if the client has several.
func (d Doctor) checkCluster(ctx context.Context, prefix string, urls []string, referrer remote.Network) {
	var problems []string
	remedy := ""
	if len(urls) == 0 {
		problems, remedy = []string{"no coordinator is configured"}, "Specify one: sheaf client --join URL"
	}
	for _, url := range urls {
		r, err := manage.Connect(remote.Config{URLs: []string{url}, PlainHTTP: true, Referrer: referrer, Patience: 5 * time.Second})
		if err != nil {
			problems = append(problems, err.Error())
			continue
		}
		view, err := r.Cluster(ctx)
		r.Close()
		if err == nil {
			d.Report(passed("cluster", "%s is reachable (known coordinators: %d)", prefix+url, len(urls)))
			d.Report(checkClock(time.Now(), time.UnixMilli(int64(view.Time))))
			return
		}
		problems = append(problems, err.Error())
		if !errors.Is(err, remote.ErrBlocked) { // that error includes its own remedy
			remedy = "Check that this machine is online. If the cluster has moved, specify one of its coordinators: sheaf client --join URL"
		}
	}
	d.Report(failed("cluster", errors.New(prefix+strings.Join(problems, "; ")), remedy))
}

// maxClockLag is how far the clock may be off before it affects certificates and the owner's hours.
const maxClockLag = 5 * time.Minute

// checkClock compares this machine's clock with the cluster's time. The cluster's time stands still while there is no
// leader, and on an idle follower, so only a local clock that is behind it is certainly wrong.
func checkClock(here, cluster time.Time) Finding {
	if late := cluster.Sub(here); late > maxClockLag {
		return failed("clock", fmt.Errorf("it is %s behind the cluster's", quantity.DurationText(late)), "If this machine's clock is wrong, correct it. Certificates and the `hours` setting depend on it.")
	}
	return passed("clock", "not behind the cluster's clock")
}

// checkCache checks that the owner's download cache answers.
func checkCache(ctx context.Context, url string) Finding {
	if err := remote.CheckCache(ctx, url); err != nil {
		return failed("cache", fmt.Errorf("%s: %w", url, err), "Other download sources are used in the meantime. Check that the address is correct and the cache is running, or stop using the cache: sheaf client set cache=none")
	}
	return passed("cache", "%s is reachable, and is tried first for downloads", url)
}
