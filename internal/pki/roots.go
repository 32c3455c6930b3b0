package pki

import (
	"crypto/sha256"
	"crypto/x509"
	"errors"
	"fmt"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// Roots has the certificate authorities (CAs) of one cluster, which verify the certificates of peers. It is immutable
// and safe for concurrent use.
type Roots struct {
	cluster string
	certs   []*x509.Certificate
	pool    *x509.CertPool
}

// NewRoots returns a set of trusted CAs from their DER certificates. All must belong to one cluster.
func NewRoots(certs ...[]byte) (*Roots, error) {
	if len(certs) == 0 {
		return nil, fault.Errorf(fault.InvalidArgument, "no CA certificate was found")
	}
	r := &Roots{pool: x509.NewCertPool()}
	for _, der := range certs {
		cert, err := x509.ParseCertificate(der)
		if err != nil {
			return nil, fault.Errorf(fault.Corrupt, "the authority's certificate does not parse: %w", err)
		}
		if err := r.add(cert); err != nil {
			return nil, err
		}
	}
	return r, nil
}

func (r *Roots) add(cert *x509.Certificate) error {
	cluster, ok := AuthorityOf(cert)
	if !ok {
		return fault.Errorf(fault.InvalidArgument, "the certificate of %s is not a cluster's CA certificate",
			credential.Quote(cert.Subject.CommonName))
	}
	if r.cluster != "" && r.cluster != cluster {
		return fault.Errorf(fault.Conflict, "the CA certificates belong to two clusters, %s and %s", r.cluster, cluster)
	}
	r.cluster = cluster
	r.certs = append(r.certs, cert)
	r.pool.AddCert(cert)
	return nil
}

// AuthorityOf returns the cluster that a CA certificate claims to belong to.
func AuthorityOf(cert *x509.Certificate) (cluster string, ok bool) {
	if !cert.IsCA || len(cert.URIs) != 1 {
		return "", false
	}
	u := cert.URIs[0]
	return u.Host, IsUUID(u.Host) && u.String() == ClusterURI(u.Host).String()
}

// Cluster returns the UUID of the cluster that the CAs belong to.
func (r *Roots) Cluster() string { return r.cluster }

// Has reports whether any trusted CA certificate has this public key fingerprint.
func (r *Roots) Has(print [sha256.Size]byte) bool {
	return slices.ContainsFunc(r.certs, func(c *x509.Certificate) bool { return Fingerprint(c) == print })
}

// Certificates returns the authorities' certificates, in DER.
func (r *Roots) Certificates() [][]byte {
	ders := make([][]byte, len(r.certs))
	for i, c := range r.certs {
		ders[i] = slices.Clone(c.Raw)
	}
	return ders
}

// Peer is the other side of a connection, according to its verified certificate.
type Peer struct {
	Identity
	Serial  string    // of the certificate, in hex
	Expires time.Time // end of the certificate's validity, and of the connection
}

// Verify returns the owner of the first certificate of a chain. It must be valid now, for that use, and
// signed by an authority of the cluster. Otherwise the error is fault.Unauthenticated, with the reason.
func (r *Roots) Verify(now time.Time, chain []*x509.Certificate, use x509.ExtKeyUsage) (Peer, error) {
	if len(chain) == 0 {
		return Peer{}, fault.Errorf(fault.Unauthenticated, "the peer presented no certificate")
	}
	leaf := chain[0]
	id, err := IdentityOf(leaf)
	if err != nil {
		return Peer{}, err
	}
	if id.Cluster != r.cluster {
		return Peer{}, fault.Errorf(fault.Unauthenticated, "the peer is %s; this is cluster %s", id, r.cluster)
	}
	_, err = leaf.Verify(x509.VerifyOptions{Roots: r.pool, CurrentTime: now, KeyUsages: []x509.ExtKeyUsage{use}})
	if err != nil {
		return Peer{}, explain(id, leaf, now, err)
	}
	return Peer{Identity: id, Serial: SerialOf(leaf), Expires: leaf.NotAfter}, nil
}

// SerialOf returns a certificate's serial number in hex, as certificate lists show it.
func SerialOf(cert *x509.Certificate) string { return cert.SerialNumber.Text(16) }

// explain returns the reason why the certificate of id is rejected.
func explain(id Identity, leaf *x509.Certificate, now time.Time, err error) error {
	var unknown x509.UnknownAuthorityError
	var invalid x509.CertificateInvalidError
	switch {
	case errors.As(err, &unknown):
		return fault.Errorf(fault.Unauthenticated,
			"the certificate of %s is not signed by an authority that this side trusts", id).
			WithHint("the cluster may have a new authority: an admin makes a new certificate for --cert with tarn " +
				"cluster cert create, and a new file for --ca with tarn cluster ca")
	case errors.As(err, &invalid) && invalid.Reason == x509.Expired:
		return outsideLife(id, leaf, now)
	case errors.As(err, &invalid) && invalid.Reason == x509.IncompatibleUsage:
		return fault.Errorf(fault.Unauthenticated,
			"the certificate of %s has the wrong key usage for this side of the connection", id)
	}
	return fault.Errorf(fault.Unauthenticated, "the certificate of %s is not valid: %w", id, err)
}

func outsideLife(id Identity, leaf *x509.Certificate, now time.Time) error {
	if now.Before(leaf.NotBefore) {
		return fault.Errorf(fault.Unauthenticated, "the certificate of %s is not valid before %s; the local time is %s",
			id, Stamp(leaf.NotBefore), Stamp(now)).
			WithHint("set the clocks of both machines (NTP)")
	}
	if now.After(leaf.NotAfter) {
		return fault.Errorf(fault.Unauthenticated, "the certificate of %s expired at %s; the local time is %s",
			id, Stamp(leaf.NotAfter), Stamp(now)).
			WithHint("%s", renewal(id))
	}
	return fault.Errorf(fault.Unauthenticated, "the authority of cluster %s is not valid at %s",
		id.Cluster, Stamp(now)).
		WithHint("set the clocks of both machines (NTP)")
}

// renewal returns a hint on how to get a new certificate. A node's own certificate works for that, so the last admin is
// not locked out.
func renewal(id Identity) string {
	if id.Role == credential.Node {
		return "a node renews its own certificate: is it running, and is its clock right?"
	}
	return fmt.Sprintf("on the machine of any node, as its user: "+
		"tarn cluster cert create %s --role %s --out NEW.pem --cert DIR/node.pem", id.Name, id.Role)
}

// Stamp formats a time for messages.
func Stamp(t time.Time) string { return t.UTC().Format("2006-01-02 15:04:05 UTC") }
