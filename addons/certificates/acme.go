package certificates

import (
	"context"
	"crypto/tls"
	"encoding/base64"
	"errors"
	"fmt"
	"log/slog"
	"maps"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"strings"
	"time"

	"golang.org/x/crypto/acme"
	"golang.org/x/crypto/acme/autocert"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/coordinator/gate"
	"github.com/sheafgrid/sheaf/internal/pace"
)

const acmeAdvice = "check that port 443 of the domain is publicly reachable and is routed to --listen or --acme-listen"

const bindingAdvice = "set SHEAF_ACME_EAB_KID and SHEAF_ACME_EAB_HMAC to the key ID and the base64url HMAC key from your certificate authority"

// Pauses after a failed order. autocert remembers a failure for a minute, and Let's Encrypt allows five in an hour.
const (
	firstACMEPause   = 65 * time.Second
	longestACMEPause = time.Hour
)

// acmeClient gets and renews certificates. The authority checks each name at its port 443 (TLS-ALPN-01).
type acmeClient struct {
	manager *autocert.Manager
	current map[string]*front.Certificate // by name; after Open, used only by runACME
}

// accountBinding reads the credentials that tie an ACME account to a customer of the authority (RFC 8555, section 7.3.4).
// It returns nil if there are none. They have no flags, because other users can read a command line.
func accountBinding() (*acme.ExternalAccountBinding, error) {
	id, secret := strings.TrimSpace(os.Getenv("SHEAF_ACME_EAB_KID")), os.Getenv("SHEAF_ACME_EAB_HMAC")
	if id == "" && secret == "" {
		return nil, nil
	}
	key, err := base64.RawURLEncoding.DecodeString(strings.Trim(secret, "= \r\n"))
	if err != nil || id == "" || len(key) == 0 {
		return nil, errors.New("the ACME external account binding is incomplete or malformed; " + bindingAdvice)
	}
	return &acme.ExternalAccountBinding{KID: id, Key: key}, nil
}

// adviceFor returns the remedy for a failed order. Authorities refuse a wrong binding with status 400, 401 or 403, and
// with various problem types.
func adviceFor(err error) string {
	if refusal, ok := errors.AsType[*acme.Error](err); ok && refusal.StatusCode <= http.StatusForbidden {
		return "if external account binding is required, " + bindingAdvice
	}
	return acmeAdvice
}

// openACME serves the certificates of the last run, so that a restart does not change the node's address.
func (s *Source) openACME() error {
	binding, err := accountBinding()
	if err != nil {
		return err
	}
	cache := filepath.Join(s.front.Dir, "acme")
	s.acme = &acmeClient{current: map[string]*front.Certificate{}, manager: &autocert.Manager{
		Prompt: autocert.AcceptTOS, Cache: autocert.DirCache(cache), Email: s.front.Email, ExternalAccountBinding: binding,
		HostPolicy: autocert.HostWhitelist(s.front.Domains...), Client: &acme.Client{DirectoryURL: s.front.Directory},
	}}
	s.front.TLS.NextProtos = append(s.front.TLS.NextProtos, acme.ALPNProto)
	forClients := s.front.TLS.GetCertificate
	s.front.TLS.GetCertificate = func(hello *tls.ClientHelloInfo) (*tls.Certificate, error) {
		if slices.Equal(hello.SupportedProtos, []string{acme.ALPNProto}) {
			return s.acme.manager.GetCertificate(hello)
		}
		return forClients(hello)
	}
	for _, name := range s.front.Domains {
		path := filepath.Join(cache, strings.ToLower(name))
		if c, err := tls.LoadX509KeyPair(path, path); err == nil && checkDates(c.Leaf, s.front.Now()) == nil {
			s.useACME(name, &c)
		}
	}
	return nil
}

// useACME serves a certificate for one name, and reports whether it is a new certificate.
func (s *Source) useACME(name string, c *tls.Certificate) bool {
	if old := s.acme.current[name]; old != nil && old.Leaf.Equal(c.Leaf) {
		return false
	}
	s.acme.current[name] = s.prepare(c)
	s.use(slices.Collect(maps.Values(s.acme.current))...)
	return true
}

// runACME orders missing certificates and picks up those that autocert has renewed. No handshake waits for it.
func (s *Source) runACME(ctx context.Context) error {
	pause := checkEvery
	for {
		var failure error
		for _, name := range s.front.Domains {
			c, err := s.acme.get(ctx, name)
			if err != nil {
				failure = fmt.Errorf("cannot get a certificate for %s: %w; %s", name, err, adviceFor(err))
				continue
			}
			changed := s.useACME(name, c)
			if changed {
				s.logChange()
			}
		}
		if ctx.Err() != nil {
			return nil
		}
		if failure == nil && s.announced() == nil {
			failure = fmt.Errorf("--acme does not include the advertised name %s; add it", s.front.Address.Hostname())
		}
		s.failure.Store(&failure)
		if failure == nil {
			pause = checkEvery
		} else {
			pause = min(max(3*pause, firstACMEPause), longestACMEPause)
		}
		if !pace.Sleep(ctx, pause) {
			return nil
		}
	}
}

// get returns the newest certificate for a name. autocert takes no context, but gives up after five minutes.
func (a *acmeClient) get(ctx context.Context, name string) (*tls.Certificate, error) {
	var c *tls.Certificate
	done := make(chan error, 1)
	go func() {
		var err error
		c, err = a.manager.GetCertificate(&tls.ClientHelloInfo{ServerName: name, CipherSuites: []uint16{tls.TLS_ECDHE_ECDSA_WITH_AES_128_GCM_SHA256}})
		done <- err
	}()
	select {
	case err := <-done:
		return c, err
	case <-ctx.Done():
		return nil, ctx.Err()
	}
}

// serveChallenges answers the authority on the extra port, and redirects browsers to the node's address.
func (s *Source) serveChallenges(ctx context.Context) error {
	server := &http.Server{
		Handler:           http.RedirectHandler(s.front.Address.Base+"/", http.StatusTemporaryRedirect),
		ReadHeaderTimeout: 10 * time.Second, WriteTimeout: 10 * time.Second, IdleTimeout: time.Second, MaxHeaderBytes: 16 << 10,
		ErrorLog: slog.NewLogLogger(s.front.Logger.Handler(), slog.LevelDebug),
	}
	limited := gate.New(s.front.Challenges, gate.Config{Limit: 32, PerHost: 8, Logger: slog.New(slog.DiscardHandler)})
	limited.Attach(server)
	stop := context.AfterFunc(ctx, func() { _ = server.Close() })
	defer stop()
	err := server.Serve(tls.NewListener(limited, s.front.TLS))
	if errors.Is(err, http.ErrServerClosed) {
		return nil
	}
	return err
}
