package remote

import (
	"net/http"
	"net/url"
	"sync/atomic"
	"time"

	"github.com/sheafgrid/sheaf/protocol"
)

// Through is a Remote's own transport to an address, by a proxy that no environment names.
func Through(a protocol.Address, proxy *url.URL) *http.Transport {
	t := newTransport(a, new(referral), new(atomic.Uint64), new(atomic.Int64))
	t.Proxy, t.TLSClientConfig = http.ProxyURL(proxy), a.TLS(time.Now)
	return t
}
