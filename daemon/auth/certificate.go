package auth

import (
	"cmp"
	"crypto/x509"
	"time"

	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// Certificate is the record of a client certificate, so that it can be listed and revoked. Node certificates have no
// record, because removing the node is enough.
type Certificate struct {
	Serial  string    `json:"serial"`
	Name    string    `json:"name"`
	Role    Role      `json:"role"`
	Created time.Time `json:"created"`
	Expires time.Time `json:"expires"`
	Revoked bool      `json:"revoked,omitempty"`

	// Authority identifies the signing authority. It is set only after the cluster's first rotation.
	Authority string `json:"authority,omitempty"`
}

// SignClient issues a client certificate for a certificate signing request. Send the DER chain to the client only after
// WithCertificate has stored the returned record. A zero life means ClientLife.
func (s State) SignClient(
	now time.Time, csr []byte, name string, role Role, life time.Duration,
) (chain [][]byte, c Certificate, err error) {
	if role == Node {
		return nil, c, fault.Errorf(fault.InvalidArgument, "a client cannot have the role node")
	}

	life = cmp.Or(life, ClientLife)
	if life < 0 || life > MaxClientLife {
		return nil, c, fault.Errorf(fault.InvalidArgument, "invalid client certificate lifetime %v", life).
			WithHint("up to %v", MaxClientLife)
	}

	chain, err = s.sign(now, csr, Identity{Cluster: s.Cluster, Role: role, Name: name}, life)
	if err != nil {
		return nil, c, err
	}

	leaf, err := x509.ParseCertificate(chain[0])
	if err != nil {
		return nil, c, err
	}

	c = Certificate{
		Serial:  pki.SerialOf(leaf),
		Name:    name,
		Role:    role,
		Created: now.UTC(),
		Expires: leaf.NotAfter,
	}
	if s.Rotation != RotateNot {
		c.Authority = s.CAs[0].name()
	}
	return chain, c, nil
}

// WithCertificate returns s with the record of a new client certificate.
func (s State) WithCertificate(now time.Time, c Certificate) (State, error) {
	id := Identity{Cluster: s.Cluster, Role: c.Role, Name: c.Name}
	if err := id.Check(); err != nil {
		return s, err
	}
	s = s.Pruned(now)
	if _, taken := s.Certificates[c.Serial]; taken || c.Serial == "" {
		return s, fault.Errorf(fault.Conflict, "certificate %s already exists", credential.Quote(c.Serial))
	}
	if len(s.Certificates) >= MaxCertificates {
		return s, fault.Errorf(fault.LimitExceeded, "the cluster has %d valid client certificates, which is the limit",
			len(s.Certificates)).
			WithHint("use access tokens instead")
	}
	s.Certificates = with(s.Certificates, c.Serial, c)
	return s, nil
}

// WithoutCertificate returns s with the client certificates of this serial or name revoked. Further
// calls are rejected, also on existing connections.
func (s State) WithoutCertificate(serialOrName string) (State, error) {
	found := false
	for serial, c := range s.Certificates {
		if c.Serial == serialOrName || c.Name == serialOrName {
			found = true
			c.Revoked = true
			s.Certificates = with(s.Certificates, serial, c)
		}
	}
	if !found {
		return s, fault.Errorf(fault.InvalidArgument, "client certificate %s does not exist",
			credential.Quote(serialOrName)).
			WithHint("tarn cluster cert list")
	}
	return s, nil
}

// ClientCertificates returns the client certificates ordered by name and age.
func (s State) ClientCertificates() []Certificate {
	return sorted(s.Certificates, func(a, b Certificate) int {
		return cmp.Or(cmp.Compare(a.Name, b.Name), a.Created.Compare(b.Created), cmp.Compare(a.Serial, b.Serial))
	})
}

// Recognize returns the principal (name and role) for a TLS peer with a verified certificate. A client certificate must
// also be recorded in the state and not revoked; the certificate authority's signature is not enough.
func (s State) Recognize(p Peer) (Principal, error) {
	who := Principal{Name: p.Name, Role: p.Role, Via: ViaCertificate, ID: p.Serial}
	if p.Role == Node {
		return who, nil
	}
	c, listed := s.Certificates[p.Serial]
	if !listed || c.Revoked || c.Name != p.Name || c.Role != p.Role {
		return Principal{}, fault.Errorf(fault.Unauthenticated,
			"certificate %s of client %s was revoked, or this node does not know it yet", p.Serial, p.Name).
			WithHint("issue a new certificate with tarn cluster cert create %s", p.Name)
	}
	return who, nil
}
