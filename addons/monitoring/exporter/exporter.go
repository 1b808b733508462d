// Package exporter serves a node's metrics in Prometheus's text format, to the operator only. It starts no goroutines.
package exporter

import (
	"crypto/hmac"
	"errors"
	"net"
	"net/http"
	"path/filepath"
	"strings"
	"time"

	"github.com/sheafgrid/sheaf/coordinator/addon"
	"github.com/sheafgrid/sheaf/coordinator/answer"
	"github.com/sheafgrid/sheaf/coordinator/members"
	"github.com/sheafgrid/sheaf/coordinator/metrics"
	"github.com/sheafgrid/sheaf/internal/fsutil"
	"github.com/sheafgrid/sheaf/protocol"
)

// Exporter is an addon.Monitor.
type Exporter struct {
	counts
	core    addon.Core
	probes  addon.Probes
	started time.Time
}

// New returns the exporter of a node that is starting.
func New(core addon.Core) *Exporter {
	return &Exporter{core: core, probes: core.Probes, started: time.Now()}
}

// ServeHTTP answers with all measurements. Some tell of results before their release (T3), so callers must be on
// this machine or show the metrics token.
func (e *Exporter) ServeHTTP(w http.ResponseWriter, r *http.Request) {
	if !onThisMachine(r) && !e.showsToken(r) {
		w.Header().Set("WWW-Authenticate", `Bearer realm="metrics"`)
		http.Error(w, "metrics are restricted to this cluster's operator; connect from the local machine, or send the token from the metrics-token file in the data directory", http.StatusUnauthorized)
		return
	}
	var m metrics.Writer
	e.writeMetrics(r.Context(), &m)
	answer.Send(w, http.StatusOK, metrics.ContentType, "no-store", m.Bytes())
}

// onThisMachine reports whether a request began on this machine, and not behind a proxy.
func onThisMachine(r *http.Request) bool {
	for _, h := range []string{"Forwarded", "X-Forwarded-For", "X-Real-Ip", "Via"} {
		if r.Header.Get(h) != "" {
			return false
		}
	}
	return members.Loopback(r.RemoteAddr)
}

// showsToken reports whether a request has the metrics token: as Prometheus sends it, or as a browser's password.
func (e *Exporter) showsToken(r *http.Request) bool {
	token, ok := strings.CutPrefix(r.Header.Get("Authorization"), "Bearer ")
	if !ok {
		_, token, ok = r.BasicAuth()
	}
	return ok && hmac.Equal([]byte(token), []byte(e.probes.Identity.MetricsToken()))
}

// SeesDetails reports whether the reader of /health is the operator. Being on this machine is enough only where nobody
// else is meant to reach the node: a proxy passes every page on, and need not say that it is one.
func (e *Exporter) SeesDetails(r *http.Request) bool {
	own, err := protocol.ParseAddress(e.probes.Identity.URL)
	return e.showsToken(r) || err == nil && members.Loopback(net.JoinHostPort(own.Hostname(), "0")) && onThisMachine(r)
}

// WriteScrapeFiles puts into the data folder what Prometheus needs on another machine: the token, and the certificate
// of the authority behind the cluster's own certificates.
func WriteScrapeFiles(dir string) error {
	id, err := members.ReadIdentity(dir)
	if err != nil {
		return err
	}
	authority, err := id.AuthorityForClients()
	if err != nil {
		return err
	}
	return errors.Join(
		fsutil.WriteFileAtomic(filepath.Join(dir, "metrics-token"), []byte(id.MetricsToken()+"\n"), 0o600),
		fsutil.WriteFileAtomic(filepath.Join(dir, "authority.pem"), authority.PEM(), 0o644),
	)
}
