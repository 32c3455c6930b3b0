package pki

import (
	"crypto/tls"
	"crypto/x509"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// ProtocolGRPC is the ALPN protocol of connections for gRPC.
const ProtocolGRPC = "h2"

// Dialing returns a client's TLS configuration for an ALPN protocol. verify accepts or rejects the server's certificate
// chain. It replaces the check of crypto/tls, which compares host names instead of cluster ids.
func Dialing(protocol string, now func() time.Time, verify func(chain []*x509.Certificate) error) *tls.Config {
	return &tls.Config{
		MinVersion:         tls.VersionTLS13,
		Time:               now,
		NextProtos:         []string{protocol},
		ServerName:         NodeName,
		InsecureSkipVerify: true,
		VerifyConnection:   func(cs tls.ConnectionState) error { return verify(cs.PeerCertificates) },
	}
}

// VerifyServer checks that chain belongs to a node of the cluster and, unless node is empty, to the node with that
// UUID. The error is fault.Unauthenticated.
func (r *Roots) VerifyServer(now time.Time, chain []*x509.Certificate, node string) error {
	p, err := r.Verify(now, chain, x509.ExtKeyUsageServerAuth)
	if err != nil {
		return err
	}
	if p.Role != credential.Node {
		return fault.Errorf(fault.Unauthenticated, "the server is %s, not a node", p.Identity)
	}
	if node != "" && p.Name != node {
		return fault.Errorf(fault.Unauthenticated, "the server is node %s, but node %s was expected", p.Name, node)
	}
	return nil
}
