package wire

import (
	"time"

	"github.com/tarnlake/tarn/api/credential"
)

// Actions that show who may do what. Statements change it; see ChangeRights.
var (
	ActionRights = declareByGrants[None, RightsList]("tarn.access.list", credential.Reader, retry,
		"list roles, grants, policies, tags and masks")
	ActionExplainAccess = declareByGrants[ExplainAccess, Access]("tarn.access.explain", credential.Reader, retry,
		"show what a user may do with a table")
	ActionCheckReads = declareByGrants[ReadList, None]("tarn.access.check_reads", credential.Reader, retry,
		"check that the caller still has a recorded access")
)

// ReadCheckInterval is the time for which a check of a ReadList is valid.
const ReadCheckInterval = 500 * time.Millisecond

// ReadList is the caller's access to the tables and views of a query. A server that buffers the query's rows for a user
// has it checked before it sends more rows; see ReadsHeader.
type ReadList struct {
	Reads []Read `json:"reads,omitempty"`
}

// Read is an access to a table or view. Its fields are opaque.
type Read struct {
	Table     int64  `json:"table,omitempty"`
	View      string `json:"view,omitempty"`
	Audit     bool   `json:"audit,omitempty"`
	OwnerView string `json:"owner_view,omitempty"` // the view whose owner reads; "": the caller reads
	Access    string `json:"access"`
}

// RightsList has the roles and rules that the caller may see: the rules of its own objects, and the roles and rules
// that apply to it. Administrators see all.
type RightsList struct {
	Roles    []RoleInfo   `json:"roles"`
	Grants   []GrantInfo  `json:"grants"`
	Policies []PolicyInfo `json:"policies"`
	Tags     []TagInfo    `json:"tags"`
	Masks    []MaskInfo   `json:"masks"`

	RowSecurity []string `json:"row_security,omitempty"` // the tables whose rows need a policy

	// Caller is the caller's user. A token or certificate with a built-in role appears as a member of that role, named
	// as in Rules.Owner.
	Caller   RoleInfo `json:"caller"`
	ReadOnly bool     `json:"read_only,omitempty"` // the caller never writes, whatever Public may do
}

// RoleInfo is a role with its name.
type RoleInfo struct {
	Name string `json:"name"`
	Role
}

// GrantInfo is one privilege of one role.
type GrantInfo struct {
	Type      string `json:"type"`   // "table", "view", "schema" or "future tables"
	Object    string `json:"object"` // for future tables their schema; "": all schemas
	Column    string `json:"column,omitempty"`
	Creator   string `json:"creator,omitempty"` // of future tables; "": anyone
	Grantee   string `json:"grantee"`
	Privilege string `json:"privilege"` // such as "SELECT", or "OWNER"
}

// PolicyInfo is a row policy with its conditions in SQL.
type PolicyInfo struct {
	Table       string   `json:"table"`
	Name        string   `json:"name"`
	Restrictive bool     `json:"restrictive,omitempty"`
	Command     string   `json:"command"` // such as "SELECT", or "ALL"
	Roles       []string `json:"roles"`
	Using       string   `json:"using,omitempty"`
	Check       string   `json:"check,omitempty"`
	Stopped     string   `json:"stopped,omitempty"` // see Policy.Stopped
}

// TagInfo is a tag of a column.
type TagInfo struct {
	Table  string `json:"table"`
	Column string `json:"column"`
	Tag    string `json:"tag"`
	Mask   string `json:"mask,omitempty"` // of the tag; "": none
}

// MaskInfo is a mask with its expression in SQL.
type MaskInfo struct {
	Name   string   `json:"name"`
	Tag    string   `json:"tag"`
	Using  string   `json:"using"`
	Except []string `json:"except,omitempty"`
}

// ExplainAccess asks what a user may do with a table or view. Administrators and the table's owner may ask about any
// user, and other callers about themselves.
type ExplainAccess struct {
	User  string `json:"user"` // a user, a built-in role, or the name of a token or certificate
	Table string `json:"table"`
}

// Access is what a user may do with a table or view, and why.
type Access struct {
	User     string          `json:"user"`
	Roles    []string        `json:"roles"`
	Commands []CommandAccess `json:"commands"`
	Columns  []ColumnAccess  `json:"columns,omitempty"`
}

// CommandAccess is the access of a user for one command, such as UPDATE.
type CommandAccess struct {
	Command string `json:"command"`
	Allowed bool   `json:"allowed"`
	Reason  string `json:"reason"`          // such as "granted to analyst"
	Rows    string `json:"rows,omitempty"`  // the condition for existing rows, in SQL; "": all rows
	Check   string `json:"check,omitempty"` // the condition for new rows
}

// ColumnAccess is the access of a user to a column.
type ColumnAccess struct {
	Name       string   `json:"name"`
	Privileges []string `json:"privileges"`
	Mask       string   `json:"mask,omitempty"` // its name; "": the user sees the stored values
}
