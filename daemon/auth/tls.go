package auth

import (
	"crypto/tls"
	"crypto/x509"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// The protocols on a node's port, negotiated with ALPN.
const (
	ProtocolGRPC = pki.ProtocolGRPC
	ProtocolRaft = "tarn-raft"
	ProtocolJoin = "tarn-join"
	ProtocolSeed = "tarn-seed" // the server sends its gossip address to a node, and closes the connection
)

// Side is one end of TLS connections: its trusted authorities and its own certificate. The functions are called
// concurrently for each connection, so both can change at any time. Sessions are not resumed, so each connection is
// verified.
type Side struct {
	Roots       func() *Roots
	Certificate func() *tls.Certificate // nil, or returning nil: no certificate
	Now         func() time.Time

	// Check may reject a client with a valid certificate, for example a node that was removed from
	// the cluster. Nil accepts all. It is not called for servers.
	Check func(Peer) error
}

// Server returns the TLS configuration for a node's port. For Raft the handshake accepts only nodes. For gRPC it
// accepts everyone: the certificate is checked after the handshake (Splitter), so that the first call can report the
// reason for a rejection.
func (s Side) Server() *tls.Config {
	c := &tls.Config{
		MinVersion:             tls.VersionTLS13,
		Time:                   s.Now,
		NextProtos:             []string{ProtocolGRPC, ProtocolJoin, ProtocolSeed},
		ClientAuth:             tls.RequestClientCert,
		SessionTicketsDisabled: true,
		GetCertificate:         func(*tls.ClientHelloInfo) (*tls.Certificate, error) { return s.shown() },
	}

	forRaft := c.Clone()
	forRaft.NextProtos = []string{ProtocolRaft}
	forRaft.ClientAuth = tls.RequireAnyClientCert
	forRaft.VerifyConnection = func(cs tls.ConnectionState) error { return s.onlyNodes(cs.PeerCertificates) }
	c.GetConfigForClient = func(hello *tls.ClientHelloInfo) (*tls.Config, error) {
		if slices.Contains(hello.SupportedProtos, ProtocolRaft) {
			return forRaft, nil
		}
		return nil, nil
	}

	return c
}

func (s Side) shown() (*tls.Certificate, error) {
	if s.Certificate != nil {
		if cert := s.Certificate(); cert != nil {
			return cert, nil
		}
	}
	return nil, fault.Errorf(fault.Unavailable, "this machine has no certificate yet")
}

// caller verifies a client's certificate chain and returns its identity.
func (s Side) caller(chain []*x509.Certificate) (Peer, error) {
	p, err := s.Roots().Verify(s.Now(), chain, x509.ExtKeyUsageClientAuth)
	if err == nil && s.Check != nil {
		err = s.Check(p)
	}
	return p, err
}

func (s Side) onlyNodes(chain []*x509.Certificate) error {
	p, err := s.caller(chain)
	if err == nil && p.Role != Node {
		err = fault.Errorf(fault.Unauthenticated, "the peer is %s; only nodes may connect", p.Identity)
	}
	return err
}

// Client returns the TLS configuration for connecting to a node with an ALPN protocol. node is the UUID that the
// server's certificate must have; empty means any node of the cluster. Host names and addresses are not checked.
func (s Side) Client(protocol, node string) *tls.Config {
	c := pki.Dialing(protocol, s.Now, func(chain []*x509.Certificate) error {
		return s.Roots().VerifyServer(s.Now(), chain, node)
	})
	c.GetClientCertificate = func(*tls.CertificateRequestInfo) (*tls.Certificate, error) {
		if cert, err := s.shown(); err == nil {
			return cert, nil
		}
		return &tls.Certificate{}, nil // no certificate
	}
	return c
}
