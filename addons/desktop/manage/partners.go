package manage

import (
	"context"
	"crypto/ed25519"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/control"
	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/addons/desktop/steer"
	"github.com/sheafgrid/sheaf/client"
	"github.com/sheafgrid/sheaf/client/plan"
	"github.com/sheafgrid/sheaf/internal/remote"
)

// addPartners adds a stopped client's partners and their tasks to its status.
func addPartners(s *control.Status, dir string, r *plan.Rules) {
	homes, _ := steer.LoadHomes(dir, s.Cluster) // the client replaces damaged lists at its next start
	for _, a := range homes.Agreements(r) {
		if a.Wanted() {
			a.Text = "It will be checked and served when the client starts."
		}
		s.Partners = append(s.Partners, a.View(r))
	}
	stored, _ := partners.Stored(dir)
	for _, a := range stored {
		s.Tasks = append(s.Tasks, ReadJournal(a.Dir(dir), &control.Cluster{Name: a.Address()})...)
	}
}

// leavePartners takes leave of the partners that answer promptly. No partner can keep the owner from leaving.
func (d Departure) leavePartners(ctx context.Context, account ed25519.PrivateKey) {
	ctx, cancel := context.WithTimeout(ctx, 10*time.Second)
	defer cancel()
	var all sync.WaitGroup
	stored, _ := partners.Stored(d.Dir)
	for _, a := range stored {
		all.Go(func() {
			dir, to := a.Dir(d.Dir), remote.Config{URLs: a.Cluster.URLs, Cluster: a.Cluster.ID, Referrer: a.Referrer}
			reached, _ := d.returnTasks(ctx, client.Config{Dir: dir, URLs: to.URLs, Cluster: to.Cluster, Referrer: to.Referrer})
			if d.Delete && len(reached.URLs) > 0 {
				_ = d.eraseNames(ctx, account, HostKeyFile(dir), to)
			}
		})
	}
	all.Wait()
}
