package auth

import (
	"crypto"
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/x509"
	"crypto/x509/pkix"
	"net/url"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// Certificate lifetimes. Certificates are backdated by an hour, because some clocks are behind.
const (
	NodeLife      = 90 * 24 * time.Hour
	ClientLife    = 365 * 24 * time.Hour // the default
	MaxClientLife = 10 * ClientLife

	authorityLife = 30 * ClientLife
	backdate      = time.Hour
)

// CA is a certificate authority of the cluster with its private key. Anyone with the key can
// impersonate every node.
type CA struct {
	Certificate []byte `json:"certificate"` // DER
	Key         []byte `json:"key"`         // PKCS #8, DER
}

// newCA creates a cluster's certificate authority: a private key and a self-signed certificate.
func newCA(cluster string, now time.Time) (CA, error) {
	key, err := NewKey()
	if err != nil {
		return CA{}, err
	}

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: "Tarn cluster " + cluster},
		NotBefore:             now.Add(-backdate),
		NotAfter:              now.Add(authorityLife),
		URIs:                  []*url.URL{pki.ClusterURI(cluster)},
		KeyUsage:              x509.KeyUsageCertSign | x509.KeyUsageCRLSign,
		BasicConstraintsValid: true,
		IsCA:                  true,
		MaxPathLenZero:        true,
	}

	cert, err := x509.CreateCertificate(rand.Reader, template, template, key.Public(), key)
	if err != nil {
		return CA{}, err
	}

	der, err := x509.MarshalPKCS8PrivateKey(key)
	return CA{Certificate: cert, Key: der}, err
}

// parse decodes the certificate authority's certificate and private key, and checks that they match.
func (ca CA) parse() (*x509.Certificate, crypto.Signer, error) {
	cert, err := x509.ParseCertificate(ca.Certificate)
	if err != nil {
		return nil, nil, fault.Errorf(fault.Corrupt, "the authority's certificate: %w", err)
	}
	key, err := x509.ParsePKCS8PrivateKey(ca.Key)
	if err != nil {
		return nil, nil, fault.Errorf(fault.Corrupt, "the authority's key: %w", err)
	}
	signer, ok := key.(*ecdsa.PrivateKey)
	if !ok || !signer.PublicKey.Equal(cert.PublicKey) {
		return nil, nil, fault.Errorf(fault.Corrupt, "the authority's key does not belong to its certificate")
	}
	return cert, signer, nil
}

// sign issues a certificate for the public key of a validated certificate signing request. The returned chain, in DER,
// ends with the authority's own certificate, so that a joining node can verify it.
func (ca CA) sign(now time.Time, pub *ecdsa.PublicKey, id Identity, life time.Duration) ([][]byte, error) {
	if err := id.Check(); err != nil {
		return nil, err
	}

	parent, key, err := ca.parse()
	if err != nil {
		return nil, err
	}
	if !now.Before(parent.NotAfter) {
		return nil, fault.Errorf(fault.Unavailable,
			"the cluster's certificate authority expired at %s and cannot sign certificates",
			pki.Stamp(parent.NotAfter))
	}

	template := &x509.Certificate{
		Subject:               pkix.Name{CommonName: commonName(id)},
		NotBefore:             now.Add(-backdate),
		NotAfter:              earlier(now.Add(life), parent.NotAfter),
		URIs:                  []*url.URL{id.URI()},
		DNSNames:              id.DNSNames(),
		KeyUsage:              x509.KeyUsageDigitalSignature,
		ExtKeyUsage:           usesOf(id.Role),
		BasicConstraintsValid: true,
	}

	cert, err := x509.CreateCertificate(rand.Reader, template, parent, pub, key)
	if err != nil {
		return nil, err
	}

	return [][]byte{cert, ca.Certificate}, nil
}

// commonName returns the common name for an identity's certificate. It is for display only. X.509 limits it to 64
// bytes.
func commonName(id Identity) string {
	name := "Tarn " + string(id.Role) + " " + id.Name
	return name[:min(len(name), 64)]
}

// usesOf returns a role's extended key usages. Only nodes may act as TLS servers.
func usesOf(r Role) []x509.ExtKeyUsage {
	if r == Node {
		return []x509.ExtKeyUsage{x509.ExtKeyUsageServerAuth, x509.ExtKeyUsageClientAuth}
	}
	return []x509.ExtKeyUsage{x509.ExtKeyUsageClientAuth}
}

func earlier(a, b time.Time) time.Time {
	if a.Before(b) {
		return a
	}
	return b
}

// maxCSR is the size limit for a certificate signing request, in bytes. Requests for P-256 keys have a few hundred.
const maxCSR = 8 << 10

// readCSR returns the public key of a certificate request, after checking that the sender has the
// private key. Names and extensions in the request are ignored.
func readCSR(der []byte) (*ecdsa.PublicKey, error) {
	if len(der) > maxCSR {
		return nil, fault.Errorf(fault.InvalidArgument, "the certificate request has %d bytes; the limit is %d",
			len(der), maxCSR)
	}

	req, err := x509.ParseCertificateRequest(der)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the certificate request is invalid: %w", err)
	}

	pub, ok := req.PublicKey.(*ecdsa.PublicKey)
	if !ok || pub.Curve != elliptic.P256() {
		return nil, fault.Errorf(fault.InvalidArgument, "the certificate request is not for an ECDSA P-256 key").
			WithHint("openssl ecparam -name prime256v1 -genkey")
	}
	if err := req.CheckSignature(); err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the certificate request is not signed by its own key: %w", err)
	}

	return pub, nil
}
