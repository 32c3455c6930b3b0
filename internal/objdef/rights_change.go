package objdef

import (
	"github.com/tarnlake/tarn/api/wire"
	"time"
)

// ChangeRights is a statement that changes roles or access rules, such as GRANT. Exactly one of its pointers is set.
// Its JSON is part of the disk format.
type ChangeRights struct {
	Text string `json:"text"` // for the audit log: the statement, without the literals of policies and masks

	CreateRole *CreateRole `json:"create_role,omitempty"`
	AlterRole  *AlterRole  `json:"alter_role,omitempty"`
	DropRoles  *DropNames  `json:"drop_roles,omitempty"`
	Membership *Membership `json:"membership,omitempty"`
	CreateMask *CreateMask `json:"create_mask,omitempty"`
	DropMasks  *DropNames  `json:"drop_masks,omitempty"`
	Grant      *GrantOn    `json:"grant,omitempty"`
	Rules      *AlterRules `json:"rules,omitempty"`
}

// CreateRole is CREATE ROLE or CREATE USER.
type CreateRole struct {
	Name        string `json:"name"`
	IfNotExists bool   `json:"if_not_exists,omitempty"`
	wire.Role
}

// AlterRole is ALTER ROLE or ALTER USER. Nil fields stay unchanged.
type AlterRole struct {
	Name       string             `json:"name"`
	Login      *bool              `json:"login,omitempty"`
	Attributes map[string]*string `json:"attributes,omitempty"` // a nil value removes the attribute
	Memory     *int64             `json:"memory,omitempty"`     // see Limits
	Queries    *int               `json:"queries,omitempty"`
	Timeout    *time.Duration     `json:"timeout,omitempty"`
}

// DropNames lists the roles or masks to drop.
type DropNames struct {
	Names    []string `json:"names"`
	IfExists bool     `json:"if_exists,omitempty"`
}

// Membership is GRANT roles TO members, or REVOKE roles FROM members.
type Membership struct {
	Revoke  bool     `json:"revoke,omitempty"`
	Roles   []string `json:"roles"`
	Members []string `json:"members"`
}

// CreateMask is CREATE [OR REPLACE] MASK.
type CreateMask struct {
	Mask
	Replace bool `json:"replace,omitempty"`
}

// GrantOn is GRANT or REVOKE of privileges.
type GrantOn struct {
	Revoke     bool                       `json:"revoke,omitempty"`
	Privileges wire.Privileges            `json:"privileges,omitempty"` // on whole objects
	Columns    map[string]wire.Privileges `json:"columns,omitempty"`
	On         GrantTarget                `json:"on"`
	Names      []string                   `json:"names,omitempty"`    // of tables, views, sequences or schemas
	Creators   []string                   `json:"creators,omitempty"` // FOR ROLE, with OnDefault; nil: the caller
	Roles      []string                   `json:"roles"`
}

// GrantTarget is the kind of object in a GrantOn.
type GrantTarget string

// The kinds of GrantTarget.
const (
	OnTables    GrantTarget = "tables"
	OnSchemas   GrantTarget = "schemas"
	OnAllTables GrantTarget = "all_tables" // the tables and views that the schemas have now
	OnFuture    GrantTarget = "future"     // the tables and views that anyone creates in the schemas later
	OnDefault   GrantTarget = "default"    // ALTER DEFAULT PRIVILEGES; without names, in all schemas

	OnSequences    GrantTarget = "sequences"
	OnAllSequences GrantTarget = "all_sequences" // those that the schemas have now
)

// AlterRules changes the rules of one table, view or schema. Exactly one field after IfExists is set.
type AlterRules struct {
	Name     string `json:"name"`
	IsSchema bool   `json:"is_schema,omitempty"`
	IfExists bool   `json:"if_exists,omitempty"` // of the policy in DropPolicy, or else of the table or view

	Owner        string       `json:"owner,omitempty"`
	RowSecurity  *bool        `json:"row_security,omitempty"`
	CreatePolicy *wire.Policy `json:"create_policy,omitempty"`
	// the new roles and conditions; a nil field is left unchanged
	AlterPolicy *wire.Policy `json:"alter_policy,omitempty"`
	DropPolicy  string       `json:"drop_policy,omitempty"`
	Tags        *ColumnTags  `json:"tags,omitempty"`
}

// ColumnTags is ALTER COLUMN … SET TAG or UNSET TAG.
type ColumnTags struct {
	Column string   `json:"column"`
	Names  []string `json:"names"`
	Unset  bool     `json:"unset,omitempty"`
}
