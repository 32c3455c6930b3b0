package wire

import (
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
)

// Privileges is a set of privileges on a table, view, column or schema. Its values are part of the disk format.
type Privileges uint8

// The privileges, as in PostgreSQL.
const (
	Select Privileges = 1 << iota
	Insert
	Update
	Delete
	Truncate
	Usage
	Create

	ColumnPrivileges = Select | Insert | Update
	PolicyCommands   = ColumnPrivileges | Delete
	TablePrivileges  = PolicyCommands | Truncate
	SchemaPrivileges = Usage | Create
)

// PrivilegeNames has the SQL keyword of each privilege, by bit number.
var PrivilegeNames = []string{"SELECT", "INSERT", "UPDATE", "DELETE", "TRUNCATE", "USAGE", "CREATE"}

// Names returns the SQL keywords of the privileges.
func (p Privileges) Names() (names []string) {
	for bit, name := range PrivilegeNames {
		if p&(1<<bit) != 0 {
			names = append(names, name)
		}
	}
	return names
}

// String returns a list such as "SELECT, INSERT".
func (p Privileges) String() string { return strings.Join(p.Names(), ", ") }

// Public is the role of which every caller is a member.
const Public = "public"

// CredentialOwner precedes the name of a writer's token or certificate in Rules.Owner. It has a space, so no role has
// such a name.
const CredentialOwner = "token "

// Rules are the access rules of a table, view or schema. They name columns by field id, so that they apply to all
// versions of a table. They are immutable, and their JSON is part of the disk format.
type Rules struct {
	// RawRecords marks the rules of a companion whose values a mask cannot protect, so that a mask hides all rows.
	RawRecords bool `json:"raw_records,omitempty"`

	// a role, or "token NAME" for a credential with the role writer; "": admin
	Owner       string   `json:"owner,omitempty"`
	Grants      []Grant  `json:"grants,omitempty"`
	RowSecurity bool     `json:"row_security,omitempty"` // rows need a policy even if the table has none
	Policies    []Policy `json:"policies,omitempty"`
	Tags        []Tag    `json:"tags,omitempty"` // also of dropped columns, which old versions have

	// NeedsGrant is set on a view that shows rows of a table with a policy or tag, and on the view's feed and clones.
	// Neither the roles reader and writer nor default privileges give access to it.
	NeedsGrant bool `json:"needs_grant,omitempty"`

	// HasTooManyTags is set if a view cannot inherit all tags of its sources. Only its owner can read it.
	HasTooManyTags bool `json:"has_too_many_tags,omitempty"`

	// Public has the keys of a bucket that anyone may read; see Publish.
	Public Prefixes `json:"public,omitempty"`
}

// Grant gives privileges to a role.
type Grant struct {
	Role       string     `json:"role"`
	Field      int32      `json:"field,omitempty"` // 0: the whole object
	Privileges Privileges `json:"privileges"`
	// it comes from default privileges, and no GRANT has added SELECT
	IsDefault bool `json:"is_default,omitempty"`
}

// Policy is a row-level security policy. In Rules, the name of a column in its conditions is the column's field id.
type Policy struct {
	Name        string     `json:"name"`
	Restrictive bool       `json:"restrictive,omitempty"`
	Commands    Privileges `json:"commands"`
	Roles       []string   `json:"roles"`
	Using       *expr.Expr `json:"using,omitempty"`
	Check       *expr.Expr `json:"check,omitempty"` // nil: Using

	// Stopped is why the policy could not follow a change of a column, or "". Its conditions are then false.
	Stopped string `json:"stopped,omitempty"`
}

// Tag labels a column, so that a Mask applies to it.
type Tag struct {
	Field       int32  `json:"field"` // in a view: the column's position, from 1
	Name        string `json:"name"`
	IsInherited bool   `json:"is_inherited,omitempty"` // from a source of a view
}

// Names that only policies and masks know.
const (
	MaskedValue   = "value"
	CurrentUser   = "current_user"   // a function without arguments
	UserAttribute = "user_attribute" // a function of a string literal
	HasRole       = "pg_has_role"    // a function of a string literal
	KeyedHash     = "keyed_hash"     // a function of a string
)

// Role is a user, or a group of users. Its JSON is part of the disk format.
type Role struct {
	Login      bool              `json:"login,omitempty"` // it is a user, who may have tokens and certificates
	MemberOf   []string          `json:"member_of,omitempty"`
	Attributes map[string]string `json:"attributes,omitempty"`
	Limits     Limits            `json:"limits,omitzero"`
	// of a user that a login has created; its groups are its memberships
	Account Account `json:"account,omitzero"`
}

// Limits restrict the statements of each member of a role. A zero field means no limit.
type Limits struct {
	Memory  int64         `json:"memory,omitempty"`  // bytes for a statement, on each node
	Queries int           `json:"queries,omitempty"` // concurrent statements on each node
	Timeout time.Duration `json:"timeout,omitempty"` // of a statement
}
