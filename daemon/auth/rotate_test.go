package auth

import (
	"crypto/rand"
	"crypto/tls"
	"crypto/x509"
	"testing"
	"time"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/internal/pki"
)

// rotated returns s in the next step of a rotation.
func rotated(t *testing.T, s State, to Rotation) State {
	t.Helper()
	var next *CA
	if to == RotateClients {
		ca, err := s.NewAuthority(noon)
		if err != nil {
			t.Fatal(err)
		}
		next = &ca
	}
	s, err := s.WithRotation(to, next)
	if err != nil {
		t.Fatal(err)
	}
	return s
}

// rootsIn returns the authorities that the owner of a certificate trusts.
func rootsIn(t *testing.T, cert *tls.Certificate) *Roots {
	t.Helper()
	r, err := NewRoots(cert.Certificate[1:]...)
	if err != nil {
		t.Fatal(err)
	}
	return r
}

// signClient issues a certificate and its record.
func signClient(t *testing.T, s State, name string) (*tls.Certificate, State) {
	t.Helper()
	key, csr, err := pki.NewRequest()
	if err != nil {
		t.Fatal(err)
	}
	chain, record, err := s.SignClient(noon, csr, name, Writer, 0)
	if err != nil {
		t.Fatal(err)
	}
	cert, err := NewCertificate(key, chain)
	if err != nil {
		t.Fatal(err)
	}
	s, err = s.WithCertificate(noon, record)
	if err != nil {
		t.Fatal(err)
	}
	return cert, s
}

// TestRotation checks in each step who trusts whom: clients with old and new files, and nodes with
// the certificate of this step and of the one before.
func TestRotation(t *testing.T) {
	s := newState(t)
	node := uuid.NewString()
	old, s := signClient(t, s, "old")
	before := issue(t, s, noon, Node, node, NodeLife)

	s = rotated(t, s, RotateClients)
	fresh, s := signClient(t, s, "fresh")
	now := issue(t, s, noon, Node, node, NodeLife)
	check := func(step, what string, by *Roots, cert *tls.Certificate, use x509.ExtKeyUsage, want bool) {
		t.Helper()
		if _, err := by.Verify(noon, []*x509.Certificate{cert.Leaf}, use); (err == nil) != want {
			t.Errorf("%s: %s: got %v; want trusted %v", step, what, err, want)
		}
	}

	const (
		server = x509.ExtKeyUsageServerAuth
		user   = x509.ExtKeyUsageClientAuth
	)
	check("clients", "old client to a node", rootsIn(t, old), now, server, true)
	check("clients", "new client to a node", rootsIn(t, fresh), now, server, true)
	check("clients", "node to an old client", rootsOf(t, s), old, user, true)
	check("clients", "node to a new client", rootsOf(t, s), fresh, user, true)
	if s.NodeIsOutdated(before.Leaf) || s.NodeIsOutdated(now.Leaf) {
		t.Error("clients: a node would renew its certificate")
	}
	if got := s.OutdatedClients(noon); len(got) != 1 || got[0].Name != "old" {
		t.Errorf("clients: outdated are %+v; want the old client", got)
	}
	if _, reissued := signClient(t, s, "old"); len(reissued.OutdatedClients(noon)) > 0 {
		t.Error("clients: a client with a new certificate is still outdated")
	}

	s = rotated(t, s, RotateNodes)
	if !s.NodeIsOutdated(now.Leaf) {
		t.Error("nodes: a node keeps its old certificate")
	}
	renewed := issue(t, s, noon, Node, node, NodeLife)
	check("nodes", "new client to a node", rootsIn(t, fresh), renewed, server, true)
	check("nodes", "new client to a node with the old certificate", rootsIn(t, fresh), now, server, true)
	check("nodes", "a file from before to a node", rootsIn(t, before), renewed, server, false)
	check("nodes", "node to node by the catalog", rootsOf(t, s), renewed, server, true)

	_, join, err := s.NewJoinToken(noon, rand.Reader, 1, time.Hour)
	if err != nil {
		t.Fatal(err)
	}
	s, err = s.WithJoin(noon, join)
	if err != nil {
		t.Fatal(err)
	}

	use := Use{Node: "n3", Key: []byte("stolen")}
	s, err = s.WithUse(noon, join.ID, use)
	if err != nil {
		t.Fatal(err)
	}

	s = rotated(t, s, RotateNot)
	check("after", "node to an old client", rootsOf(t, s), old, user, false)
	check("after", "node to a new client", rootsOf(t, s), fresh, user, true)
	check("after", "node to an old node", rootsOf(t, s), now, user, false)
	check("after", "node to node", rootsOf(t, s), renewed, user, true)
	if all := s.ClientCertificates(); !all[1].Revoked || all[0].Revoked {
		t.Errorf("after: the certificates are %+v; want only the old one revoked", all)
	}
	if _, err := s.WithUse(noon, join.ID, use); err == nil {
		t.Error("after: a used join token admits its node's old key again")
	}
}

// TestRotationStepsInOrder: a command that comes late or twice changes nothing.
func TestRotationStepsInOrder(t *testing.T) {
	s := newState(t)
	ca, err := s.NewAuthority(noon)
	if err != nil {
		t.Fatal(err)
	}
	other := newState(t)
	foreign, err := other.NewAuthority(noon)
	if err != nil {
		t.Fatal(err)
	}
	if _, err := s.WithRotation(RotateClients, &foreign); err == nil {
		t.Error("the authority of another cluster was accepted")
	}
	for _, to := range []Rotation{RotateNot, RotateNodes} {
		if _, err := s.WithRotation(to, nil); !fault.IsCode(err, fault.Conflict) {
			t.Errorf("to %q at first: got %v; want CONFLICT", to, err)
		}
	}
	s = rotated(t, s, RotateClients)
	if _, err := s.WithRotation(RotateClients, &ca); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("a second new authority: got %v; want CONFLICT", err)
	}
	if _, err := s.WithRotation(RotateNot, nil); !fault.IsCode(err, fault.Conflict) {
		t.Errorf("the end before nodes have certificates: got %v; want CONFLICT", err)
	}
}
