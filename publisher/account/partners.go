package account

import (
	"context"
	"fmt"
	"log/slog"

	"github.com/sheafgrid/sheaf/internal/integrity/publiclog"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/internal/terminal"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/publisher"
)

// Partners returns the cluster's verified partner list, and remembers whose addresses it names.
func (a *Account) Partners(ctx context.Context) (*protocol.PartnerList, error) {
	list, err := a.readPartners(ctx)
	if err == nil {
		rememberListed(knownFile(), list)
	}
	return list, err
}

func (a *Account) readPartners(ctx context.Context) (*protocol.PartnerList, error) {
	signed, err := a.Read(ctx, protocol.PathSignedPartners, protocol.MaxPartnerList)
	if err != nil {
		return nil, err
	}
	list, err := publiclog.OpenPartners(signed)
	if err == nil && list.Cluster.ID != a.Remote.ClusterID() {
		return nil, fmt.Errorf("cluster %s sent the partner list of another cluster, %s", a.Remote.ClusterID(), list.Cluster.ID)
	}
	return list, err
}

// Visit is a connection to a cluster other than the user's own.
type Visit struct {
	*Account                       // Config.Servers holds the address that answered
	List     *protocol.PartnerList // that cluster's own list
}

// Visit connects to another cluster without a key. The caller must close the visit's Remote.
func (a *Account) Visit(ctx context.Context, to remote.Config) (*Visit, error) {
	config := a.Config
	config.Logger = slog.New(slog.DiscardHandler)
	r, err := config.open(to)
	if err != nil {
		return nil, publisher.CodeUsage.Errorf("%w", err)
	}
	v := &Visit{Account: New(r, nil)}
	view, err := r.Cluster(ctx)
	if err == nil {
		err = checkVersion(view)
	}
	if err == nil {
		config.Servers = []string{r.Contact().At.String()}
		v.Config = config
		v.List, err = v.readPartners(ctx)
	}
	if err != nil {
		r.Close()
		return nil, err
	}
	return v, nil
}

// SignAs makes the visit sign its requests with the account's key, unless the signatures would also be valid at
// another cluster that the user knows.
func (v *Visit) SignAs(a *Account) error {
	known, listed := readKnown(knownFile()), listedAt(v.Remote.ClusterID(), v.Remote.Addresses())
	known.Clusters = append(known.Clusters, knownCluster{Listed: []listedCluster{listed}}) // in case the file is read-only
	err := known.checkClaim(v.Remote.Contact(), listed.URLs)
	if err == nil {
		v.Key, v.session = a.Key, v.Remote.NewSession(a.Key)
	}
	return err
}

// ClosingNotice returns a warning for those who submit to a cluster that is closing or moving, or "".
func (a *Account) ClosingNotice(ctx context.Context) string {
	if a.Remote.Contact().View.Closing == nil {
		return ""
	}
	ctx, cancel := context.WithTimeout(ctx, SlowAnswer)
	defer cancel()
	list, err := a.Partners(ctx)
	if err != nil || list.Closing == nil {
		return "this cluster is closing; see its website"
	}
	next := list.Closing.Successor
	text := "this cluster is closing, so fetch your results promptly. Its successor is " + next.Label()
	switch {
	case next.Key == list.Cluster.Key:
		text = "this cluster is moving, with all its jobs, to a new address"
	case next.ID == list.Cluster.ID:
		text = "this cluster has moved, and new jobs at this address will be left behind"
	}
	text += ": use --server " + terminal.ShellWord(next.URLs[0])
	if list.Closing.Message != "" {
		text += fmt.Sprintf(" (the operator says: %q)", list.Closing.Message)
	}
	return text
}
