package certificates

import (
	"context"
	"errors"
	"sync/atomic"
	"time"

	"golang.org/x/sync/errgroup"

	"github.com/sheafgrid/sheaf/coordinator/front"
	"github.com/sheafgrid/sheaf/internal/pace"
	"github.com/sheafgrid/sheaf/task"
)

// Source is a front.Source that takes certificates from files or from an ACME authority.
type Source struct {
	front    *front.Front
	files    *files                               // nil with ACME
	acme     *acmeClient                          // nil without ACME
	external atomic.Pointer[[]*front.Certificate] // never nil; ACME has one certificate for each name
	failure  atomic.Pointer[error]                // why the newest external certificate is not in use
	said     reminder                             // used only by Run

	privatePin task.Digest // see loadPrivatePin
}

// Open loads the certificates that are on disk for a front that speaks HTTPS. It contacts no authority, but with ACME it
// extends the front's TLS configuration to answer the authority's challenges.
func Open(f *front.Front) (*Source, error) {
	s := &Source{front: f}
	s.use()
	switch f.Kind {
	case front.ACME:
		return s, s.openACME()
	case front.Own:
		s.files = &files{cert: Installed(f.Dir), key: Installed(f.Dir), optional: true}
	default:
		s.files = &files{cert: f.Cert, key: f.Key}
	}
	if err := s.loadPrivatePin(); err != nil {
		return nil, err
	}
	if _, err := s.Reload(); err != nil && f.Previous.Base == "" {
		return nil, err
	}
	return s, nil
}

// use replaces the external certificates.
func (s *Source) use(external ...*front.Certificate) {
	s.external.Store(&external)
	s.failure.Store(nil)
}

// For implements front.Source.
func (s *Source) For(host string) *front.Certificate {
	for _, c := range *s.external.Load() {
		if !c.Pin.IsZero() || c.Leaf.VerifyHostname(host) == nil { // names do not count under a fingerprint
			return c
		}
	}
	return nil
}

// announced returns the certificate for the node's announced address, or nil.
func (s *Source) announced() *front.Certificate { return s.For(s.front.Address.Hostname()) }

const checkEvery = 2 * time.Second

// Run picks up new certificates and logs problems, until ctx ends.
func (s *Source) Run(ctx context.Context) error {
	g, ctx := errgroup.WithContext(ctx)
	if s.acme != nil {
		g.Go(func() error { return s.runACME(ctx) })
	}
	if s.front.Challenges != nil {
		g.Go(func() error { return s.serveChallenges(ctx) })
	}
	s.remind()
	err := pace.Every(ctx, checkEvery, func() error {
		changed, _ := s.Reload() // remind logs the error
		if changed {
			s.logChange()
		}
		s.remind()
		return nil
	})
	return errors.Join(err, g.Wait())
}

func (s *Source) logChange() {
	if c := s.announced(); c != nil {
		s.front.Logger.Info("serving a new certificate", "address", s.front.URL(), "issuer", c.Leaf.Issuer.CommonName, "expires", c.Leaf.NotAfter)
	} else {
		s.front.Logger.Info("serving the cluster's own certificate", "address", s.front.URL())
	}
}
