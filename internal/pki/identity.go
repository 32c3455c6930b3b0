package pki

import (
	"crypto/x509"
	"fmt"
	"net/url"
	"strings"

	"github.com/google/uuid"
	"github.com/tarnlake/tarn/api/credential"
	"github.com/tarnlake/tarn/api/fault"
)

// NodeName is a DNS name in the certificates of all nodes. Other Arrow Flight clients use it as the name of
// the server.
const NodeName = "node." + Domain

// Domain is the DNS domain of all names in certificates, and the only domain for which a cluster's CAs may sign. Its
// top-level domain is reserved for private use.
const Domain = "tarn.internal"

// Identity is the owner of a certificate. Name is the UUID of a node or the name of a client.
type Identity struct {
	Cluster string
	Role    credential.Role
	Name    string
}

// String returns a description for messages.
func (id Identity) String() string {
	if id.Role == credential.Node {
		return fmt.Sprintf("node %s of cluster %s", id.Name, id.Cluster)
	}
	return fmt.Sprintf("client %q (%s) of cluster %s", id.Name, id.Role, id.Cluster)
}

const scheme = "tarn"

// ClusterURI returns the URI that identifies a cluster in its CA certificates.
func ClusterURI(cluster string) *url.URL { return &url.URL{Scheme: scheme, Host: cluster} }

// URI returns the URI that encodes the identity in a certificate.
func (id Identity) URI() *url.URL {
	return &url.URL{Scheme: scheme, Host: id.Cluster, Path: "/" + string(id.Role) + "/" + id.Name}
}

// DNSNames returns the DNS names in the certificate of a node. Clients have none.
func (id Identity) DNSNames() []string {
	if id.Role != credential.Node {
		return nil
	}
	return []string{NodeName, id.Name + "." + id.Cluster + "." + Domain}
}

// CheckClientName rejects an invalid name for a client or token.
func CheckClientName(name string) error {
	if credential.IsName(name) {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "%s is not a valid client name", credential.Quote(name)).
		WithHint("%s", NameRule)
}

// NameRule describes valid client and node names, for error hints.
const NameRule = "1 to 64 letters, digits and . _ @ -, beginning with a letter or digit"

// Check returns an error unless the identity has a cluster UUID, a known role, and a valid node UUID or client name.
func (id Identity) Check() error {
	if !IsUUID(id.Cluster) {
		return fault.Errorf(fault.InvalidArgument, "%s is not a cluster's UUID", credential.Quote(id.Cluster))
	}
	if id.Role != credential.Node {
		if _, err := credential.ParseClientRole(string(id.Role)); err != nil {
			return err
		}
		return CheckClientName(id.Name)
	}
	if !IsUUID(id.Name) {
		return fault.Errorf(fault.InvalidArgument, "%s is not a node's UUID", credential.Quote(id.Name))
	}
	return nil
}

// IdentityOf extracts the identity from a certificate without verifying it. The certificate must contain exactly one
// identity.
func IdentityOf(cert *x509.Certificate) (Identity, error) {
	if len(cert.URIs) != 1 {
		return Identity{}, fault.Errorf(fault.Unauthenticated, "the certificate does not belong to a Tarn cluster")
	}
	u := cert.URIs[0]
	role, name, _ := strings.Cut(strings.TrimPrefix(u.Path, "/"), "/")
	id := Identity{Cluster: u.Host, Role: credential.Role(role), Name: name}
	if err := id.Check(); err != nil || id.URI().String() != u.String() {
		return Identity{}, fault.Errorf(fault.Unauthenticated,
			"the certificate does not belong to a Tarn node or client")
	}
	return id, nil
}

// IsUUID reports whether text is a UUID in the canonical form.
func IsUUID(text string) bool {
	u, err := uuid.Parse(text)
	return err == nil && u.String() == text
}
