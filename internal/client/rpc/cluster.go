package rpc

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/pki"
)

// Clock returns the time of the catalog's newest change and the nodes' wall-clock time, to detect clock skew.
func (c *Client) Clock(ctx context.Context) (wire.Clock, error) {
	read := wire.ActionClock
	read.Retry = true // because nothing is set
	return Call(ctx, c, read, wire.SetClock{})
}

// SetClock resets the catalog's commit clock to the nodes' wall-clock time.
func (c *Client) SetClock(ctx context.Context) (wire.Clock, error) {
	return Call(ctx, c, wire.ActionClock, wire.SetClock{Set: true})
}

// IssueCertificate creates a key and returns it with a certificate that the cluster issues.
// The key never leaves this machine. life is how long the certificate is valid; 0 means a
// year. Write the result to a file with pki.MarshalPEM.
func (c *Client) IssueCertificate(
	ctx context.Context, name, role string, life time.Duration,
) (*tls.Certificate, error) {
	key, csr, err := pki.NewRequest()
	if err != nil {
		return nil, err
	}
	issued, err := Call(ctx, c, wire.ActionIssueCert, wire.IssueCertificate{
		Name: name,
		Role: role,
		CSR:  csr,
		For:  life,
	})
	if err != nil {
		return nil, err
	}
	cert, err := pki.NewCertificate(key, issued.Chain)
	if err != nil {
		return nil, err
	}
	return cert, c.checkIssued(cert)
}

// checkIssued verifies that the cluster's CA has signed a new client certificate, and that its chain contains this CA.
func (c *Client) checkIssued(cert *tls.Certificate) error {
	roots, err := pki.NewRoots(cert.Certificate[1:]...)
	if err != nil {
		return err
	}
	if known := c.dialer.secrets.roots; known != nil && known.Cluster() != roots.Cluster() {
		// the authority may be newer
		return fault.Errorf(fault.Unauthenticated, "the certificate belongs to cluster %s; this is cluster %s",
			roots.Cluster(), known.Cluster())
	}
	_, err = roots.Verify(time.Now(), []*x509.Certificate{cert.Leaf}, x509.ExtKeyUsageClientAuth)
	return err
}

// Authorities returns the cluster's CA certificates in PEM, the form that WithToken needs to verify nodes.
func (c *Client) Authorities(ctx context.Context) ([]byte, error) {
	roots := c.dialer.secrets.roots
	if roots == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "a connection without TLS has no certificate authority").
			WithHint("give --cert FILE; to give a standalone node certificates: tarn cluster init")
	}
	now, err := Call(ctx, c, wire.ActionAuthorities, wire.None{})
	if err != nil && !fault.IsCode(err, fault.PermissionDenied) {
		// the gateway role may not ask, and gets its configured CAs
		return nil, err
	}
	if len(now.Certificates) == 0 {
		return roots.PEM(), nil
	}

	roots, err = pki.NewRoots(now.Certificates...)
	if err != nil {
		return nil, err
	}
	return roots.PEM(), nil
}
