package health

import (
	"crypto/x509"
	"fmt"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/auth"
)

// The kinds of certificates that the cluster issues. The kind of an operator's certificate is its flag.
const (
	NodeCertificate      = "node"
	ClientCertificate    = "client"
	AuthorityCertificate = "authority"
)

// Certificate is a TLS certificate that is in use.
type Certificate struct {
	Kind    string    `json:"kind"`
	Issued  time.Time `json:"issued"`
	Expires time.Time `json:"expires"`
	Path    string    `json:"path,omitempty"`  // of an operator's certificate
	Error   string    `json:"error,omitempty"` // why its files cannot be reloaded

	client auth.Certificate
}

// notice returns how long before its expiry a certificate is reported. Nodes and ACME clients renew when a third of the
// lifetime is left, so a quarter means that they have failed.
func (c Certificate) notice() time.Duration {
	return min(max(c.Expires.Sub(c.Issued)/4, 10*time.Minute), 30*day)
}

// CertificatesOf returns Facts.Certificates: the newest authority, and the certificate of each client that expires
// last. After its expiry, a client's certificate counts for another period of notice.
func CertificatesOf(trust auth.State, now time.Time) (all []Certificate) {
	if len(trust.CAs) > 0 {
		if ca, err := x509.ParseCertificate(trust.CAs[0].Certificate); err == nil {
			all = append(all, Certificate{Kind: AuthorityCertificate, Issued: ca.NotBefore, Expires: ca.NotAfter})
		}
	}

	positions := map[auth.Identity]int{}
	for _, client := range trust.ClientCertificates() {
		c := Certificate{Kind: ClientCertificate, Issued: client.Created, Expires: client.Expires, client: client}
		if client.Revoked || now.Sub(c.Expires) > c.notice() {
			continue
		}
		owner := auth.Identity{Name: client.Name, Role: client.Role}
		if i, isListed := positions[owner]; !isListed {
			positions[owner] = len(all)
			all = append(all, c)
		} else if c.Expires.After(all[i].Expires) {
			all[i] = c
		}
	}
	return all
}

func (f Facts) certificates() (all []wire.Problem) {
	for _, n := range f.Nodes {
		for _, c := range f.Reports[n.ID].Certificates {
			all = append(all, f.certificateProblems(c, n.Name)...)
		}
	}
	for _, c := range f.Certificates {
		all = append(all, f.certificateProblems(c, "")...)
	}
	return all
}

func (f Facts) certificateProblems(c Certificate, node string) (all []wire.Problem) {
	subject, next := f.describeCertificate(c, node)
	report := func(code, level, text string) {
		all = append(all, wire.Problem{Code: code, Level: level, Node: node, Text: subject + " " + text, Next: next})
	}

	expiry := c.Expires.UTC().Format(time.DateTime) + " UTC"
	switch left := c.Expires.Sub(f.Now); {
	case left <= 0 && c.Kind == ClientCertificate: // the client may no longer exist
		report(CertificateExpiring, wire.LevelWarning, "expired at "+expiry)
	case left <= 0:
		report(CertificateExpiring, wire.LevelDanger, "expired at "+expiry+", so new connections fail")
	case left < c.notice():
		report(CertificateExpiring, wire.LevelWarning, "expires at "+expiry)
	}
	if c.Error != "" {
		report(CertificateInvalid, wire.LevelWarning, "cannot be reloaded"+because(shorten(c.Error)))
	}
	return all
}

func (f Facts) describeCertificate(c Certificate, node string) (subject, next string) {
	switch c.Kind {
	case AuthorityCertificate:
		return "the certificate authority", "tarn cluster rotate-authority"
	case NodeCertificate:
		return "the certificate of node " + node,
			fmt.Sprintf(`search the log of node %s for "the certificate was not renewed"`, node)
	case ClientCertificate:
		if !f.IsForAdmin {
			return "the certificate of a client", askAdmin
		}
		return "the certificate of client " + c.client.Name,
			fmt.Sprintf(
				"tarn cluster cert create %s --role %s --out FILE; if it is unused: tarn cluster cert revoke %s",
				fault.ShellWord(c.client.Name), fault.ShellWord(string(c.client.Role)), c.client.Serial)
	}
	return fmt.Sprintf("the certificate of %s on node %s", c.Kind, node),
		fmt.Sprintf("replace the certificate %s and its key on node %s; the node reloads them", c.Path, node)
}
