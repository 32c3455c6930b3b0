package auth

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"log/slog"
	"sync/atomic"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// Renewer keeps a machine's certificate valid. After two thirds of its lifetime it requests a new certificate, with a
// new key. Only new connections use the new certificate. It is safe for concurrent use.
type Renewer struct {
	cfg     RenewerConfig
	current atomic.Pointer[tls.Certificate]
	wake    chan struct{}
}

// RenewerConfig has the dependencies of the automatic certificate renewal (Renewer).
type RenewerConfig struct {
	Now    func() time.Time
	Logger *slog.Logger
	Roots  func() *Roots

	// Issue signs a certificate request, locally or through another node. It returns the chain in DER.
	Issue func(ctx context.Context, csr []byte) ([][]byte, error)

	// Outdated reports whether a certificate must be renewed before its time, because the cluster has
	// a new authority. Nil: never.
	Outdated func(*x509.Certificate) bool

	// Keep stores a new certificate durably. The certificate is used only afterwards.
	Keep func(*tls.Certificate) error
}

// NewRenewer returns a certificate renewer that starts with cert, which may have expired.
func NewRenewer(cert *tls.Certificate, cfg RenewerConfig) *Renewer {
	if cfg.Outdated == nil {
		cfg.Outdated = func(*x509.Certificate) bool { return false }
	}
	r := &Renewer{cfg: cfg, wake: make(chan struct{}, 1)}
	r.current.Store(cert)
	return r
}

// Certificate returns this machine's newest TLS certificate. Do not change it.
func (r *Renewer) Certificate() *tls.Certificate { return r.current.Load() }

// GetCertificate implements tls.Config.GetCertificate with the newest certificate.
func (r *Renewer) GetCertificate(*tls.ClientHelloInfo) (*tls.Certificate, error) {
	return r.current.Load(), nil
}

// GetClientCertificate implements tls.Config.GetClientCertificate with the newest certificate.
func (r *Renewer) GetClientCertificate(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
	return r.current.Load(), nil
}

const (
	// maxWait limits the time between renewal checks, so that clock changes and suspends are noticed.
	maxWait = time.Hour

	minRetry = time.Minute
)

// Due returns when the certificate should be renewed.
func (r *Renewer) Due() time.Time {
	leaf := r.current.Load().Leaf
	return leaf.NotBefore.Add(leaf.NotAfter.Sub(leaf.NotBefore) / 3 * 2)
}

// Step renews the certificate if it is due, and returns the time until the next check. After an error the old
// certificate stays.
func (r *Renewer) Step(ctx context.Context) (wait time.Duration, err error) {
	now := r.cfg.Now()
	early := r.early(now)
	if due := r.Due(); now.Before(due) && !early && !r.outdated() {
		return min(due.Sub(now), maxWait), nil
	}
	if err := r.renew(ctx, now); err != nil {
		left := r.current.Load().Leaf.NotAfter.Sub(now)
		return min(max(left/20, minRetry), maxWait), err
	}
	if early {
		return minRetry, nil // the clock may be corrected at any time
	}
	return min(max(r.Due().Sub(now), minRetry), maxWait), nil
}

// early reports whether the certificate is not valid yet, because it was issued while the clock was
// ahead.
func (r *Renewer) early(now time.Time) bool { return now.Before(r.current.Load().Leaf.NotBefore) }

// outdated reports whether the certificate must be renewed early, because the cluster has a new certificate authority.
func (r *Renewer) outdated() bool { return r.cfg.Outdated(r.current.Load().Leaf) }

// Wake triggers a certificate renewal check now, for example because the cluster has a new certificate authority.
func (r *Renewer) Wake() {
	select {
	case r.wake <- struct{}{}:
	default: // a wake-up is already pending
	}
}

func (r *Renewer) renew(ctx context.Context, now time.Time) error {
	key, csr, err := pki.NewRequest()
	if err != nil {
		return err
	}

	chain, err := r.cfg.Issue(ctx, csr)
	if err != nil {
		return err
	}

	next, err := NewCertificate(key, chain)
	if err != nil {
		return err
	}
	if err := r.check(now, next); err != nil {
		return err
	}
	if err := r.cfg.Keep(next); err != nil {
		return err
	}

	r.current.Store(next)
	return nil
}

// check verifies that a renewed certificate is valid, has the same identity and, unless the renewal was forced, expires
// later.
func (r *Renewer) check(now time.Time, next *tls.Certificate) error {
	old := r.current.Load().Leaf
	want, err := pki.IdentityOf(old)
	if err != nil {
		return err
	}

	p, err := r.cfg.Roots().Verify(now, []*x509.Certificate{next.Leaf}, x509.ExtKeyUsageClientAuth)
	if err != nil {
		return err
	}
	if p.Identity != want {
		return fault.Errorf(fault.Unauthenticated, "the new certificate is for %s; this is %s", p.Identity, want)
	}
	if !p.Expires.After(old.NotAfter) && !r.early(now) && !r.outdated() {
		return fault.Errorf(fault.Unavailable, "the new certificate expires at %s, no later than the old certificate",
			pki.Stamp(p.Expires))
	}

	return nil
}

// Run renews the certificate until ctx ends, and logs the results.
func (r *Renewer) Run(ctx context.Context) {
	for ctx.Err() == nil {
		before := r.current.Load()
		wait, err := r.Step(ctx)
		r.logResult(before, err)
		select {
		case <-time.After(wait):
		case <-r.wake:
		case <-ctx.Done():
		}
	}
}

func (r *Renewer) logResult(before *tls.Certificate, err error) {
	now := r.current.Load()
	switch {
	case err != nil:
		r.cfg.Logger.Error("the certificate was not renewed", "expires", now.Leaf.NotAfter, "error", err)
	case now != before:
		r.cfg.Logger.Info("the certificate was renewed", "expires", now.Leaf.NotAfter, "serial",
			pki.SerialOf(now.Leaf))
	}
}
