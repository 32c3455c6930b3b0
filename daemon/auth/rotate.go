package auth

import (
	"bytes"
	"crypto/x509"
	"encoding/hex"
	"maps"
	"slices"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// The authority of a running cluster is replaced in three steps, so that each side of a connection
// always trusts the other:
//
//	               authorities   clients are signed by   nodes are signed by
//	before         A             A                       A
//	RotateClients  B, A          B                       A
//	RotateNodes    B, A          B                       B
//	after          B             B                       B
//
// In the first step clients get new files, which trust both authorities. Old files still work,
// because they trust A, and so do all certificates of nodes. An operator ends this step. In the
// second step the nodes renew their certificates. It takes seconds.

// Rotation is the current step of a certificate authority rotation, or RotateNot.
type Rotation string

// Steps of a certificate authority rotation.
const (
	RotateNot     Rotation = ""
	RotateClients Rotation = "clients"
	RotateNodes   Rotation = "nodes"
)

// NewAuthority creates the certificate authority that replaces the cluster's current authority in a rotation.
func (s State) NewAuthority(now time.Time) (CA, error) { return newCA(s.Cluster, now) }

// WithRotation advances the certificate authority rotation. next is the new authority for RotateClients, and otherwise
// nil. The last step revokes the client certificates that the old authority has signed. It also discards the S3 root
// secret, and all join tokens: even an expired token would admit a node's stolen key again, as a retry.
func (s State) WithRotation(to Rotation, next *CA) (State, error) {
	switch {
	case s.Rotation == RotateNot && to == RotateClients && next != nil:
		if _, _, err := next.parse(); err != nil {
			return s, err
		}
		s.CAs = append([]CA{*next}, s.CAs...)
	case s.Rotation == RotateClients && to == RotateNodes:
	case s.Rotation == RotateNodes && to == RotateNot:
		s = s.withoutOldSecrets()
	default:
		return s, fault.Errorf(fault.Conflict, "the certificate authority rotation was advanced concurrently").
			WithHint("tarn cluster rotate-authority")
	}

	s.Rotation = to
	_, err := s.Roots()
	return s, err
}

func (s State) withoutOldSecrets() State {
	s.CAs = s.CAs[:1:1]
	newest := s.CAs[0].name()
	s.Certificates = maps.Clone(s.Certificates)
	for serial, c := range s.Certificates {
		c.Revoked = c.Revoked || c.Authority != newest
		s.Certificates[serial] = c
	}

	s.Joins = nil
	s.S3Root = nil
	return s
}

// OutdatedClients returns the client certificates that stop working when the certificate authority rotation ends,
// except those that were reissued with the same name and role.
func (s State) OutdatedClients(now time.Time) (old []Certificate) {
	newest := s.CAs[0].name()
	type client struct {
		name string
		role Role
	}
	isReissued := map[client]bool{}
	for _, c := range s.ClientCertificates() {
		switch {
		case c.Revoked || expired(c.Expires, now):
		case c.Authority == newest:
			isReissued[client{c.Name, c.Role}] = true
		default:
			old = append(old, c)
		}
	}
	return slices.DeleteFunc(old, func(c Certificate) bool { return isReissued[client{c.Name, c.Role}] })
}

// name returns a certificate authority's short fingerprint, by which client certificate records refer to their signer.
func (ca CA) name() string {
	cert, err := x509.ParseCertificate(ca.Certificate)
	if err != nil {
		return ""
	}
	print := pki.Fingerprint(cert)
	return hex.EncodeToString(print[:8])
}

// authorityFor returns the certificate authority that signs certificates for a role. During a rotation, nodes and
// clients may differ.
func (s State) authorityFor(r Role) (CA, error) {
	if len(s.CAs) == 0 {
		return CA{}, fault.Errorf(fault.Unavailable, "the cluster has no certificate authority yet").
			WithHint("wait until the node has caught up; for a standalone node: tarn cluster init --dir DIR")
	}
	if r == Node && s.Rotation == RotateClients {
		return s.CAs[len(s.CAs)-1], nil
	}
	return s.CAs[0], nil
}

// NodeIsOutdated reports whether a node must renew its certificate, because another authority now signs node
// certificates.
func (s State) NodeIsOutdated(leaf *x509.Certificate) bool {
	ca, err := s.authorityFor(Node)
	if err != nil {
		return false
	}
	signer, err := x509.ParseCertificate(ca.Certificate)
	return err == nil && !bytes.Equal(leaf.AuthorityKeyId, signer.SubjectKeyId)
}

// otherAuthorities returns the certificates of all certificate authorities except the signer, but. They are added to a
// new certificate's chain, so that its owner trusts them all.
func (s State) otherAuthorities(but CA) (others [][]byte) {
	for _, ca := range s.CAs {
		if !bytes.Equal(ca.Certificate, but.Certificate) {
			others = append(others, ca.Certificate)
		}
	}
	return others
}
