package client

import (
	"context"
	"errors"
	"io"
	"math/rand/v2"
	"slices"
	"sync"
	"time"

	"github.com/sheafgrid/sheaf/client/remote"
	"github.com/sheafgrid/sheaf/protocol"
	"github.com/sheafgrid/sheaf/task"
)

// mirrors are servers in this country with copies of public files. What they send counts only with the right digest.
type mirrors struct {
	asking sync.Mutex // held while a coordinator is asked which there are
	asked  time.Time  // when that was last

	mu    sync.Mutex
	all   []protocol.Mirror
	ways  map[string]*remote.Remote // by address
	until map[string]time.Time      // that are not asked, until when
}

const (
	mirrorsAnew = time.Hour        // between two requests for the list of mirrors
	mirrorDown  = 10 * time.Minute // for which one is not asked that did not answer
	mirrorWrong = 24 * time.Hour   // or that sent other bytes
)

// take gets public bytes from the cache, from a mirror nearby, or from the coordinators. get downloads them.
func (a *Agent) take(ctx context.Context, d task.Digest, limit int64, get func(from *remote.Remote, w io.Writer) error) (*cached, error) {
	if url, mirror := a.nearby(ctx); mirror != nil {
		f, err := a.cache.take(ctx, d, limit, func(w io.Writer) error { return get(mirror, w) })
		if err == nil || ctx.Err() != nil || errors.Is(err, errDisk) {
			return f, err
		}
		a.passBy(url, err)
	}
	return a.cache.take(ctx, d, limit, func(w io.Writer) error { return get(a.remote, w) })
}

// passBy does not ask a mirror for some time that is at fault. That it does not have something yet is no fault.
func (a *Agent) passBy(url string, err error) {
	wait, what := mirrorDown, "a mirror does not answer; the coordinators are asked instead"
	switch {
	case protocol.HasCode(err, protocol.CodeNotFound):
		return
	case errors.Is(err, errMismatch):
		wait, what = mirrorWrong, "a mirror sent wrong bytes; they were thrown away, and it is not asked again until tomorrow"
	}
	m := &a.mirrors
	m.mu.Lock()
	defer m.mu.Unlock()
	m.until[url] = time.Now().Add(wait)
	a.cfg.Logger.Warn(what, "mirror", url, "error", err)
}

func (a *Agent) nearby(ctx context.Context) (url string, way *remote.Remote) {
	a.mu.Lock()
	region := a.rules.Region
	a.mu.Unlock()
	if region == "" {
		return "", nil
	}
	a.listMirrors(ctx)
	m := &a.mirrors
	m.mu.Lock()
	defer m.mu.Unlock()
	best := -1
	for _, one := range m.all {
		near := nearness(region, one.Region)
		if near > best && near > 0 && !time.Now().Before(m.until[one.URL]) {
			url, best = one.URL, near
		}
	}
	if url == "" {
		return "", nil
	}
	if m.ways == nil {
		m.ways, m.until = map[string]*remote.Remote{}, map[string]time.Time{}
	}
	if m.ways[url] == nil {
		r, err := remote.Open(remote.Config{
			URLs: []string{url}, PlainHTTP: a.cfg.PlainHTTP, LoopbackOnly: a.cfg.LoopbackOnly, Patience: time.Second,
			Random: rand.New(rand.NewPCG(rand.Uint64(), rand.Uint64())), Transport: a.cfg.Transport, Logger: a.cfg.Logger,
		})
		if err != nil {
			m.until[url] = time.Now().Add(mirrorWrong)
			a.cfg.Logger.Info("a mirror cannot be used", "mirror", url, "error", err)
			return "", nil
		}
		m.ways[url] = r
	}
	return url, m.ways[url]
}

func (a *Agent) listMirrors(ctx context.Context) {
	m := &a.mirrors
	m.asking.Lock()
	defer m.asking.Unlock()
	if !m.asked.IsZero() && time.Since(m.asked) < mirrorsAnew {
		return
	}
	m.asked = time.Now()
	ctx, cancel := context.WithTimeout(ctx, 5*time.Second)
	defer cancel()
	var all []protocol.Mirror
	if a.remote.GetSmallJSON(ctx, protocol.PathMirrors, &all) != nil || len(all) > protocol.MaxMirrors {
		return // what was known stays
	}
	all = slices.DeleteFunc(all, func(one protocol.Mirror) bool { return one.Check() != nil })
	m.mu.Lock()
	defer m.mu.Unlock()
	m.all = all
}

// nearness is 0 for another country, and the more the smaller the region is that both are in.
func nearness(a, b task.Region) int {
	for ; b != ""; b = b.Wider() {
		if a.In(b) {
			return len(b)
		}
	}
	return 0
}

func (m *mirrors) moved() (sum uint64) {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.ways {
		sum += r.Moved()
	}
	return sum
}

func (m *mirrors) close() {
	m.mu.Lock()
	defer m.mu.Unlock()
	for _, r := range m.ways {
		r.Close()
	}
}
