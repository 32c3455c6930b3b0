package auth

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"crypto/x509/pkix"
	"net"
	"time"

	"github.com/tarnlake/tarn/internal/pki"
)

// IssueServer returns a TLS server certificate for host names and IP addresses, with its new private key, in PEM. It is
// for clients that verify host names, such as psql. It has no cluster identity, so its holder can pose as neither a
// node nor a user.
func (s State) IssueServer(now time.Time, hosts []string) ([]byte, error) {
	ca, err := s.authorityFor(Node)
	if err != nil {
		return nil, err
	}
	parent, signer, err := ca.parse()
	if err != nil {
		return nil, err
	}
	key, err := NewKey()
	if err != nil {
		return nil, err
	}

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Tarn SQL server"},
		NotBefore:             now.Add(-backdate),
		NotAfter:              earlier(now.Add(NodeLife), parent.NotAfter),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth},
		BasicConstraintsValid: true,
	}
	for _, host := range hosts {
		if ip := net.ParseIP(host); ip != nil {
			template.IPAddresses = append(template.IPAddresses, ip)
		} else {
			template.DNSNames = append(template.DNSNames, host)
		}
	}

	cert, err := x509.CreateCertificate(rand.Reader, template, parent, key.Public(), signer)
	if err != nil {
		return nil, err
	}
	return pki.MarshalPEM(&tls.Certificate{Certificate: [][]byte{cert}, PrivateKey: key})
}
