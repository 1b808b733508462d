package directory

import (
	"context"
	"errors"
	"fmt"
	"time"

	"github.com/sheafgrid/sheaf/addons/desktop/partners"
	"github.com/sheafgrid/sheaf/internal/remote"
	"github.com/sheafgrid/sheaf/protocol"
)

// Patience is how long a server has to answer.
const Patience = 8 * time.Second

// ErrWrongKey is wrapped if a cluster does not have the key that an Entry names.
var ErrWrongKey = errors.New("does not have the key that was published for it")

// Conn is a connection to an entry's cluster. The caller must close it.
type Conn struct {
	*remote.Remote
	URL  string // the address that answered
	View protocol.ClusterView
}

// Connect connects to the first of the entry's addresses that answers and has the right key.
func (e Entry) Connect(ctx context.Context, cfg remote.Config) (*Conn, error) {
	cfg.Referrer, cfg.Patience = e.Referrer, time.Second
	failure := errors.New("the cluster has no address")
	for i, address := range e.URLs {
		r, err := open(cfg, address)
		if err == nil {
			conn := &Conn{Remote: r, URL: address}
			err = conn.identify(ctx, e.Key)
			if err == nil {
				return conn, nil
			}
			r.Close()
		}
		if errors.Is(err, protocol.ErrUntrusted) && e.Referrer == 0 {
			return nil, fmt.Errorf("%s has a certificate that this machine does not trust, so Sheaf needs its fingerprint. Use the link on the cluster's /give page, or paste the full address from there, including the part after the # sign", address)
		}
		if i == 0 || errors.Is(err, ErrWrongKey) {
			failure = err
		}
	}
	return nil, printable{failure}
}

func (c *Conn) identify(ctx context.Context, key string) (err error) {
	ctx, cancel := context.WithTimeoutCause(ctx, Patience, fmt.Errorf("%s did not answer in time", c.URL))
	defer cancel()
	c.View, err = c.Cluster(ctx)
	if err != nil || key == "" {
		return err
	}
	signed, err := c.Read(ctx, protocol.PathSignedPartners, protocol.MaxPartnerList)
	if err != nil {
		return fmt.Errorf("cannot check the key of %s: %w", c.URL, err)
	}
	if !partners.ShowsKey(signed, c.View.Cluster, key) {
		return fmt.Errorf("%s %w, so it may be an impostor; ask the cluster's operator for its address", c.URL, ErrWrongKey)
	}
	return nil
}
