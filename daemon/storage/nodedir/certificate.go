package nodedir

import (
	"crypto/tls"
	"path/filepath"
	"time"

	"github.com/tarnlake/tarn/daemon/auth"
	"github.com/tarnlake/tarn/internal/crypt"
	"github.com/tarnlake/tarn/internal/pki"
)

// CertificateName is the file with the node's certificate and key.
const CertificateName = "node.pem"

// WriteCertificate replaces the certificate and key in a node directory. A crash leaves the old or the new file.
func WriteCertificate(keys *crypt.Keyring, dir string, cert *tls.Certificate) error {
	b, err := pki.MarshalPEM(cert)
	if err != nil {
		return err
	}
	return ReplaceFile(filepath.Join(dir, CertificateName), keys.Encrypt(b, 0), 0o600)
}

// CertifyNode issues a certificate for a node with the authority in t, and writes it with a new key to the node
// directory.
func CertifyNode(keys *crypt.Keyring, dir string, t auth.State, node string) error {
	key, csr, err := pki.NewRequest()
	if err != nil {
		return err
	}
	chain, err := t.SignNode(time.Now(), csr, node)
	if err != nil {
		return err
	}
	cert, err := auth.NewCertificate(key, chain)
	if err != nil {
		return err
	}
	return WriteCertificate(keys, dir, cert)
}
