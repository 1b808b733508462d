package remote

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

// How often the list of mirrors is read, and how long a download waits for it.
const (
	mirrorsRefresh = time.Hour
	mirrorsRetry   = time.Minute
	mirrorsTimeout = 5 * time.Second
)

// mirrorList caches the mirrors that the cluster announces.
type mirrorList struct {
	lock    chan struct{} // holds a token while the fields below are in use
	usable  []protocol.Mirror
	refresh time.Time
}

// get returns the mirrors that this machine may call. If the cluster does not answer, the last list stays in use.
func (l *mirrorList) get(ctx context.Context, r *Remote) []protocol.Mirror {
	select {
	case l.lock <- struct{}{}:
		defer func() { <-l.lock }()
	case <-ctx.Done():
		return nil
	}
	if time.Now().Before(l.refresh) {
		return l.usable
	}
	asking, cancel := context.WithTimeout(ctx, mirrorsTimeout)
	defer cancel()
	var all []protocol.Mirror
	_, err := r.askAll(asking, &round{}, r.order, func(ctx context.Context, at protocol.Address) error {
		return r.getJSON(ctx, at, protocol.PathMirrors, nil, maxView, &all)
	})
	if ctx.Err() != nil {
		return l.usable
	}
	if err != nil || len(all) > protocol.MaxMirrors {
		l.refresh = time.Now().Add(mirrorsRetry)
		return l.usable
	}
	l.refresh = time.Now().Add(mirrorsRefresh)
	l.usable = slices.DeleteFunc(all, func(m protocol.Mirror) bool {
		err := cmp.Or(m.Check(), r.mayCall(m.URL))
		if err != nil {
			r.cfg.Logger.Info("a mirror cannot be used", "mirror", clip(m.URL), "error", err)
		}
		return err != nil
	})
	return l.usable
}

// mayCall applies the same rules to an announced mirror as to a member.
func (r *Remote) mayCall(mirror string) error {
	if !r.allowsURL(mirror) {
		return errors.New("this client is not allowed to connect to its address")
	}
	if r.cfg.readable(protocol.Address{Base: mirror}) {
		return errors.New("the mirror uses plain HTTP; run `sheaf client set cache=URL` to use it anyway")
	}
	return nil
}

// CheckCache returns nil if a cache or mirror answers as it should. It asks for a blob that cannot exist, and expects
// Sheaf's own refusal, which a cache passes on from the cluster.
func CheckCache(ctx context.Context, address string) error {
	at, err := protocol.ParseAddress(address)
	if err != nil {
		return err
	}
	ctx, cancel := context.WithTimeoutCause(ctx, siteCache.patience, errors.New("it is not responding"))
	defer cancel()
	q := &request{remote: &Remote{}, source: &source{sourceKey: sourceKey{siteCache, at}}, length: 1}
	defer q.remote.Close()
	q.run(ctx)
	switch {
	case q.err == nil:
		return errors.New("it returns data for a blob that does not exist")
	case protocol.HasCode(q.err, protocol.CodeNotFound):
		return nil
	}
	return q.err
}
