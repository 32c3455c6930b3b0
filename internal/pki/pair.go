package pki

import (
	"bytes"
	"crypto/ecdsa"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"

	"github.com/tarnlake/tarn/api/fault"
)

const (
	keyBlock  = "PRIVATE KEY" // PKCS #8
	certBlock = "CERTIFICATE"

	// maxPEM is the maximum size of a PEM file, and maxChain the maximum number of certificates in it.
	maxPEM   = 64 << 10
	maxChain = 8
)

// NewCertificate combines a private key and a DER chain, leaf first, into a TLS certificate.
func NewCertificate(key *ecdsa.PrivateKey, chain [][]byte) (*tls.Certificate, error) {
	if len(chain) == 0 || len(chain) > maxChain {
		return nil, fault.Errorf(fault.InvalidArgument, "invalid certificate chain of %d certificates; want 1 to %d",
			len(chain), maxChain)
	}
	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, fault.Errorf(fault.Corrupt, "the certificate does not parse: %w", err)
	}
	if !key.PublicKey.Equal(leaf.PublicKey) {
		return nil, fault.Errorf(fault.InvalidArgument,
			"the certificate was issued for another key, not for this private key")
	}
	return &tls.Certificate{Certificate: chain, PrivateKey: key, Leaf: leaf}, nil
}

// MarshalPEM encodes a private key (PKCS #8) and its certificate chain as one PEM file, which only its owner should be
// able to read. Other programs accept this file as key file, certificate file and CA file.
func MarshalPEM(cert *tls.Certificate) ([]byte, error) {
	key, err := x509.MarshalPKCS8PrivateKey(cert.PrivateKey)
	if err != nil {
		return nil, err
	}
	var out bytes.Buffer
	_ = pem.Encode(&out, &pem.Block{Type: keyBlock, Bytes: key}) // to memory
	for _, der := range cert.Certificate {
		_ = pem.Encode(&out, &pem.Block{Type: certBlock, Bytes: der})
	}
	return out.Bytes(), nil
}

// ParsePEM reads a PEM file with a private key and its certificate chain, such as MarshalPEM writes. roots has the CA
// certificates in the chain; nil if there are none.
func ParsePEM(data []byte) (cert *tls.Certificate, roots *Roots, err error) {
	if len(data) > maxPEM {
		return nil, nil, fault.Errorf(fault.InvalidArgument, "the certificate file has %d bytes; the limit is %d",
			len(data), maxPEM)
	}
	var key *ecdsa.PrivateKey
	var chain [][]byte
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		switch block.Type {
		case certBlock:
			chain = append(chain, block.Bytes)
		case keyBlock:
			key, err = parseKey(block.Bytes)
			if err != nil {
				return nil, nil, err
			}
		}
	}
	if key == nil || len(chain) == 0 {
		return nil, nil, fault.Errorf(fault.InvalidArgument,
			"the file does not hold both a private key (PKCS #8) and a certificate, in PEM")
	}
	cert, err = NewCertificate(key, chain)
	if err != nil {
		return nil, nil, err
	}
	roots, err = rootsIn(chain[1:])
	return cert, roots, err
}

func parseKey(der []byte) (*ecdsa.PrivateKey, error) {
	key, err := x509.ParsePKCS8PrivateKey(der)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "the private key does not parse: %w", err)
	}
	k, ok := key.(*ecdsa.PrivateKey)
	if !ok {
		return nil, fault.Errorf(fault.InvalidArgument, "the private key is not an ECDSA key")
	}
	return k, nil
}

func rootsIn(chain [][]byte) (*Roots, error) {
	if len(chain) == 0 {
		return nil, nil
	}
	return NewRoots(chain...)
}

// ParseCAs reads the certificates of a cluster's authorities from PEM.
func ParseCAs(data []byte) (*Roots, error) {
	if len(data) > maxPEM {
		return nil, fault.Errorf(fault.InvalidArgument, "the CA file has %d bytes; the limit is %d", len(data), maxPEM)
	}
	var ders [][]byte
	for block, rest := pem.Decode(data); block != nil; block, rest = pem.Decode(rest) {
		if block.Type == certBlock {
			ders = append(ders, block.Bytes)
		}
	}
	return NewRoots(ders...)
}

// PEM encodes the CA certificates as a PEM file.
func (r *Roots) PEM() []byte {
	var out bytes.Buffer
	for _, c := range r.certs {
		_ = pem.Encode(&out, &pem.Block{Type: certBlock, Bytes: c.Raw}) // to memory
	}
	return out.Bytes()
}
