// Package credential has the roles of certificates and tokens.
package credential

import "github.com/tarnlake/tarn/api/fault"

// Role is the set of permissions of a certificate or token. Each role includes the permissions of the lower roles. The
// zero Role has none.
type Role string

// Roles, in ascending order. Their text is in certificates and in the catalog, so it never changes.
const (
	Reader Role = "reader" // reads tables
	Writer Role = "writer" // also creates, writes, alters and drops tables
	Admin  Role = "admin"  // runs the cluster: nodes, disks, certificates and tokens
	Node   Role = "node"   // is part of the cluster; only certificates have it
)

// Gateway is the role of an S3 and Iceberg gateway, outside the ranking of the other roles. A gateway reads only on
// behalf of its users, never in its own name. Admins and nodes may also act as gateways.
const Gateway Role = "gateway"

// WriteGateway is like Gateway, and also writes to buckets and Iceberg tables on behalf of its users, as admins and
// nodes may.
const WriteGateway Role = "write-gateway"

// IsGateway reports whether r is Gateway or WriteGateway.
func (r Role) IsGateway() bool { return r == Gateway || r == WriteGateway }

var ranks = map[Role]int{Reader: 1, Writer: 2, Admin: 3, Node: 4}

// May reports whether r includes all permissions of the required role, least. An unknown role has no permissions.
func (r Role) May(least Role) bool {
	if least.IsGateway() {
		return r == least || r == WriteGateway || r.May(Admin)
	}
	need, known := ranks[least]
	return known && ranks[r] >= need
}

// IsUser reports whether r is not built in, but names a user of CREATE USER, whose grants are the credential's
// permissions.
func (r Role) IsUser() bool { return ranks[r] == 0 && !r.IsGateway() && r != "public" && r != "" }

// ParseClientRole reads the role of a client: reader, writer, admin, gateway, write-gateway, or the name of a user.
func ParseClientRole(text string) (Role, error) {
	r := Role(text)
	isBuiltIn := r == Reader || r == Writer || r == Admin || r.IsGateway()
	isUserName := r.IsUser() && IsName(text)
	if isBuiltIn || isUserName {
		return r, nil
	}
	return "", fault.Errorf(fault.InvalidArgument, "%s is not a client role", Quote(text)).
		WithHint("reader, writer, admin, gateway, write-gateway, or the name of a user")
}
