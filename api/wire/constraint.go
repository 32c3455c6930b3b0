package wire

import (
	"cmp"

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

// AlterColumn changes the properties of a column that are not nil.
type AlterColumn struct {
	Name     string          `json:"name"`
	Default  *schema.Default `json:"default,omitempty"`  // the zero value drops the default
	Nullable *bool           `json:"nullable,omitempty"` // for false, existing rows must have values
	Comment  *string         `json:"comment,omitempty"`
	After    *string         `json:"after,omitempty"` // moves the column behind this column; "": to the front
}

// IsComment reports whether the change, which may be nil, only sets the comment.
func (c *AlterColumn) IsComment() bool {
	return c != nil && c.Default == nil && c.Nullable == nil && c.After == nil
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
