package quotes

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math"
	"slices"

	"github.com/sheafgrid/sheaf/addons/commons/agreements"
	"github.com/sheafgrid/sheaf/addons/porting/trial"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/internal/text/quantity"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher/account"
	"github.com/sheafgrid/sheaf/task"
)

// Offer is one cluster's row in a comparison of quotes.
type Offer struct {
	ID      task.ClusterID `json:"id"`
	Name    string         `json:"name"`
	Home    bool           `json:"home,omitempty"`
	Servers []string       `json:"servers,omitempty"` // for --server
	Quote   *Quote         `json:"quote,omitempty"`   // missing if the cluster gave no usable answer
	Closing bool           `json:"closing,omitempty"`
	Problem string         `json:"problem,omitempty"`           // why the job cannot be submitted or run there
	Takes   trial.Seconds  `json:"estimated_seconds,omitempty"` // until the job is done; missing if there is a problem

	WaitUnknown bool `json:"wait_unknown,omitempty"` // Takes covers only the computing time
}

// maxProblem limits how much of another cluster's text is shown, in bytes.
const maxProblem = 500

// Offers returns the home cluster's quote, followed by one from each partner and from the successor.
func Offers(ctx context.Context, f *trial.Report, a *account.Account, list *protocol.PartnerList, home Quote) []Offer {
	offers := []Offer{{ID: list.Cluster.ID, Name: list.Cluster.Label(), Home: true}}
	offers[0].accept(home, a, list)
	var refs []protocol.ClusterRef
	for _, ref := range account.Named(list) {
		repeated := slices.ContainsFunc(refs, func(other protocol.ClusterRef) bool { return other.Key == ref.Key })
		if !repeated && ref.Key != list.Cluster.Key {
			refs, offers = append(refs, ref), append(offers, Offer{ID: ref.ID, Name: ref.Label()})
		}
	}
	others := offers[1:]
	errs := agreements.VisitAll(ctx, a, refs, func(ctx context.Context, i int, v *account.Visit) error {
		err := v.SignAs(a)
		if err != nil {
			return err
		}
		q, err := Ask(ctx, f, v.Account)
		if err != nil {
			return err
		}
		if !plausible(&q.Cluster) {
			return errors.New("its quote contains impossible numbers")
		}
		if name := v.List.Cluster.Name; refs[i].Name == "" && name != "" { // it had none at the time of the agreement
			others[i].Name = fmt.Sprintf("%s (%s)", name, others[i].Name)
		}
		others[i].accept(q, v.Account, v.List)
		return nil
	})
	for i, err := range errs {
		if err != nil {
			others[i].Problem = displayed(err.Error())
		}
	}
	return offers
}

func displayed(text string) string { return terminal.Printable(quantity.Clip(text, maxProblem)) }

// plausible rejects a quote that no coordinator would compute. A believable lie cannot be detected.
func plausible(v *protocol.QuoteView) bool {
	const century = 100 * 365 * 24 * 60 * 60 * 1000
	return v.Policy.Check() == nil && v.Share <= 1000 && v.Able >= 0 && v.Cores <= math.MaxUint32 &&
		max(v.Wait.Half, v.Wait.Most, v.Run.Half, v.Run.Most) < century
}

// accept fills in the offer from a cluster's quote and its own partner list.
func (o *Offer) accept(q Quote, from *account.Account, list *protocol.PartnerList) {
	o.Quote, o.Servers, o.Problem = &q, from.Config.Servers, q.obstacle()
	o.Closing = list.Closing != nil && list.Closing.Successor.Key != list.Cluster.Key
	if o.Problem == "" {
		o.Takes, o.WaitUnknown = q.duration(), q.Cluster.Wait.Most == 0
	}
}

// obstacle returns why the job cannot be submitted or cannot run now, or "".
func (q *Quote) obstacle() string {
	switch v := &q.Cluster; {
	case v.Refusal != "":
		return displayed(v.Refusal)
	case v.Cores == 0:
		return "the job cannot run: no machine has connected in the last hour"
	case q.Able() < q.Accounts:
		return fmt.Sprintf("the job cannot run: each task needs suitable machines from %s, but the cluster has %d", terminal.Plural(q.Accounts, "account"), q.Able())
	case q.Reach != nil && q.Reach.TooFew():
		return fmt.Sprintf("the job cannot run: only %d of %s may run it; a quote from that cluster alone says why", q.Reach.Able, terminal.Plural(q.Reach.Machines, "machine"))
	}
	return ""
}

// duration estimates the wait plus the computing time on the job's share of the cores. Unlike Finish, it needs no
// earlier job of the same size, so it can be compared between clusters.
func (q *Quote) duration() trial.Seconds {
	v := &q.Cluster
	cores := float64(v.Cores) * float64(max(v.Share, 1)) / 1000
	if r := q.Reach; r != nil && r.Able > 0 && r.Able < r.Machines {
		cores *= float64(r.Able) / float64(r.Machines)
	}
	return trial.Seconds(v.Wait.Half)/1000 + q.Core/trial.Seconds(min(cores, float64(max(q.Attempts, 1))))
}

// rankedTime is the time by which an offer is ranked. An unknown wait counts as the longest one among the usable
// offers, so that a cluster gains nothing from having no history.
func (o *Offer) rankedTime(offers []Offer) trial.Seconds {
	if !o.WaitUnknown {
		return o.Takes
	}
	var longest trial.Seconds
	for _, other := range offers {
		if other.Problem == "" {
			longest = max(longest, trial.Seconds(other.Quote.Cluster.Wait.Half)/1000)
		}
	}
	return o.Takes + longest
}

// Best returns the cluster that is expected to finish all the jobs first, or nil if none can run them all. Each list
// holds the offers for one job, from the same clusters in the same order. A closing cluster is the last resort. Ties go
// to the cheaper cluster, and then to home.
func Best(jobs [][]Offer) *Offer {
	type total struct {
		offer   *Offer
		closing int
		takes   trial.Seconds
		credits float64
	}
	var able []total
	for i := range jobs[0] {
		sum, usable := total{offer: &jobs[0][i]}, true
		for _, offers := range jobs {
			o := &offers[i]
			if o.Problem != "" {
				usable = false
				break
			}
			if o.Closing {
				sum.closing = 1
			}
			rounds := float64(max(offers[0].Quote.Rounds, 1))
			sum.takes, sum.credits = sum.takes+o.rankedTime(offers)*trial.Seconds(rounds), sum.credits+float64(o.Quote.Bill.Total)*rounds
		}
		if usable {
			able = append(able, sum)
		}
	}
	if len(able) == 0 {
		return nil
	}
	return slices.MinFunc(able, func(a, b total) int {
		return cmp.Or(a.closing-b.closing, cmp.Compare(a.takes, b.takes), cmp.Compare(a.credits, b.credits))
	}).offer
}
