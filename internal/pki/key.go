package pki

import (
	"crypto/ecdsa"
	"crypto/elliptic"
	"crypto/rand"
	"crypto/sha256"
	"crypto/x509"
)

// NewKey returns a new private key. It should never leave this machine.
func NewKey() (*ecdsa.PrivateKey, error) { return ecdsa.GenerateKey(elliptic.P256(), rand.Reader) }

// NewCSR returns a certificate signing request for key. It does not name the owner, because the authority decides that.
func NewCSR(key *ecdsa.PrivateKey) ([]byte, error) {
	return x509.CreateCertificateRequest(rand.Reader, &x509.CertificateRequest{}, key)
}

// NewRequest returns a new key and its certificate signing request.
func NewRequest() (key *ecdsa.PrivateKey, csr []byte, err error) {
	key, err = NewKey()
	if err == nil {
		csr, err = NewCSR(key)
	}
	return key, csr, err
}

// Fingerprint identifies the key of a certificate: the SHA-256 of its SPKI.
func Fingerprint(cert *x509.Certificate) [sha256.Size]byte {
	return sha256.Sum256(cert.RawSubjectPublicKeyInfo)
}
