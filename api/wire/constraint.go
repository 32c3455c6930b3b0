package wire

import (
	"cmp"
	"slices"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// Check is a CHECK constraint. A row violates it if the condition is false; null passes.
type Check struct {
	// unique in the table; the node generates a missing name, as in orders_price_check
	Name      string     `json:"name,omitempty"`
	Condition *expr.Expr `json:"condition"`

	// Since is the first schema id whose rows are known to satisfy the condition. Clients leave it out.
	Since int `json:"since,omitempty"`
}

// Index is a named index or a UNIQUE constraint. Its columns get lookup indexes, as far as their types allow.
type Index struct {
	Name string     `json:"name,omitempty"` // unique in the schema; the node generates a missing name
	Keys []IndexKey `json:"keys"`

	IsUnique     bool     `json:"is_unique,omitempty"`
	IsConstraint bool     `json:"is_constraint,omitempty"` // it was declared as UNIQUE (…)
	IsHash       bool     `json:"is_hash,omitempty"`       // it was declared with USING hash
	Deferral     Deferral `json:"deferral,omitzero"`

	NullsNotDistinct bool `json:"nulls_not_distinct,omitempty"`

	// NotEnforced declares uniqueness without checking it.
	NotEnforced bool `json:"not_enforced,omitzero"`

	// EnforcedSince is the first schema id whose rows are known to be unique, or 0 if uniqueness is not enforced.
	// Clients leave it out.
	EnforcedSince int `json:"enforced_since,omitzero"`
}

// IndexKey is a column of an Index. Its order and operator class are only recorded.
type IndexKey struct {
	Column     string `json:"column"`
	Class      string `json:"class,omitempty"` // one of OperatorClasses, or ""
	Desc       bool   `json:"desc,omitempty"`
	NullsFirst bool   `json:"nulls_first,omitempty"`
}

// OperatorClasses are the operator classes that an index may name. They compare bytes, as Tarn always does.
var OperatorClasses = []string{"text_pattern_ops", "varchar_pattern_ops", "bpchar_pattern_ops"}

// Columns returns the names of the indexed columns.
func (i Index) Columns() (names []string) {
	for _, key := range i.Keys {
		names = append(names, key.Column)
	}
	return names
}

// UniqueKeys returns the unique indexes and UNIQUE constraints that are enforced.
func (o TableOptions) UniqueKeys() (enforced []Index) {
	for _, i := range o.Indexes {
		if i.EnforcedSince > 0 {
			enforced = append(enforced, i)
		}
	}
	return enforced
}

// HasKeys reports whether the table has a primary key or any of UniqueKeys, which new rows must be checked against.
func (o TableOptions) HasKeys() bool { return len(o.PrimaryKey) > 0 || o.UniqueKeys() != nil }

// Deferral says when PostgreSQL would check a constraint.
type Deferral struct {
	IsDeferrable bool `json:"is_deferrable,omitempty"`
	IsDeferred   bool `json:"is_deferred,omitempty"` // initially
}

// ForeignKey is a FOREIGN KEY constraint. No plan may rely on it, because it may be unenforced or not valid, and a
// purge may leave orphans.
type ForeignKey struct {
	Name    string   `json:"name,omitempty"` // unique in the table; the node generates a missing name
	Columns []string `json:"columns"`

	// Table and Referenced are the current names of the referenced table and columns. In a request, nil means the
	// primary key.
	Table      string   `json:"table"`
	Referenced []string `json:"referenced,omitempty"`

	OnDelete  ReferentialAction `json:"on_delete,omitempty"`
	OnUpdate  ReferentialAction `json:"on_update,omitempty"`
	MatchFull bool              `json:"match_full,omitempty"`
	NotValid  bool              `json:"not_valid,omitempty"`
	Deferral  Deferral          `json:"deferral,omitzero"`

	// NotEnforced declares the key without checking it.
	NotEnforced bool `json:"not_enforced,omitzero"`

	// EnforcedSince is the table's schema id when the enforcement began, or 0 if the key is not enforced. Clients leave
	// it out.
	EnforcedSince int `json:"enforced_since,omitzero"`
}

// ReferentialAction is the keywords after ON DELETE or ON UPDATE: one of ReferentialActions, or "" for NO ACTION.
type ReferentialAction string

// ReferentialActions are the actions other than the default.
var ReferentialActions = []ReferentialAction{"RESTRICT", "CASCADE", "SET NULL", "SET DEFAULT"}

// ChangesRows reports whether the action deletes or updates the referencing rows.
func (a ReferentialAction) ChangesRows() bool { return a != "" && a != "RESTRICT" }

// IndexNames returns the names of the table's indexes, including those of its constraints.
func (info TableInfo) IndexNames() (names []string) {
	for _, i := range info.Options.Indexes {
		names = append(names, i.Name)
	}
	if len(info.Options.PrimaryKey) > 0 {
		names = append(names, info.PrimaryKeyName())
	}
	return names
}

// KeyOn returns the name of the primary key or unique index that has exactly these columns, in any order, or "".
func (info TableInfo) KeyOn(columns []string) string {
	sorted := slices.Sorted(slices.Values(columns))
	matches := func(key []string) bool {
		return len(key) > 0 && slices.Equal(slices.Sorted(slices.Values(key)), sorted)
	}
	if matches(info.Options.PrimaryKey) {
		return info.PrimaryKeyName()
	}
	for _, i := range info.Options.Indexes {
		if i.IsUnique && matches(i.Columns()) {
			return i.Name
		}
	}
	return ""
}

// AlterConstraint starts or stops the enforcement of a UNIQUE constraint, a unique index or a foreign key.
type AlterConstraint struct {
	Name     string `json:"name"`
	Enforced bool   `json:"enforced,omitzero"` // for true, existing rows must satisfy it
}

// AlterColumn changes the properties of a column that are not nil.
type AlterColumn struct {
	Name     string          `json:"name"`
	Default  *schema.Default `json:"default,omitempty"` // the zero value drops the default
	Identity *AlterIdentity  `json:"identity,omitempty"`
	Nullable *bool           `json:"nullable,omitempty"` // for false, existing rows must have values
	Comment  *string         `json:"comment,omitempty"`
	After    *string         `json:"after,omitempty"` // moves the column behind this column; "": to the front
}

// IsComment reports whether the change, which may be nil, only sets the comment.
func (c *AlterColumn) IsComment() bool {
	return c != nil && c.Default == nil && c.Identity == nil && c.Nullable == nil && c.After == nil
}

// PrimaryKeyName returns the name of the table's primary key constraint, which defaults to orders_pkey.
func (info TableInfo) PrimaryKeyName() string {
	_, table := SplitName(info.Name)
	return cmp.Or(info.Options.PrimaryKeyName, table+"_pkey")
}

// Comment returns the comment on the table or view.
func (info TableInfo) Comment() string {
	if info.View != nil {
		return info.View.Comment
	}
	return info.Options.Comment
}
