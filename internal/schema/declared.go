package schema

import (
	"fmt"

	"github.com/apache/arrow-go/v18/arrow"
)

// DeclaredType is the PostgreSQL type of a column, or of its elements, if that says more than the stored type:
// varchar(50) is stored as VARCHAR. The zero value means that the stored type says it all.
type DeclaredType struct {
	Name   string `json:"name"`             // as in pg_type
	Length int    `json:"length,omitempty"` // the maximum number of characters; 0: no limit
}

// The names of declared types.
const (
	DeclaredVarchar = "varchar"
	DeclaredChar    = "bpchar" // its values are stored without trailing spaces
	DeclaredJSONB   = "jsonb"
)

// MaxDeclaredLength is the largest DeclaredType.Length, as in PostgreSQL.
const MaxDeclaredLength = 10 << 20

// String returns the name that PostgreSQL shows, such as character varying(50).
func (d DeclaredType) String() string {
	name := d.Name
	switch {
	case d.Name == DeclaredVarchar:
		name = "character varying"
	case d.Name == DeclaredChar && d.Length > 0:
		name = "character"
	}
	if d.Length == 0 {
		return name
	}
	return fmt.Sprintf("%s(%d)", name, d.Length)
}

// Restricts reports whether the type rejects or trims some values of the stored type.
func (d DeclaredType) Restricts() bool { return d.Length > 0 || d.Name == DeclaredChar }

// Holds reports whether each value of another type is also a value of d.
func (d DeclaredType) Holds(other DeclaredType) bool {
	isLongEnough := d.Length == 0 || (0 < other.Length && other.Length <= d.Length)
	return isLongEnough && (d.Name != DeclaredChar || other.Name == DeclaredChar)
}

// suits reports whether a column of a stored type can have the declared type.
func (d DeclaredType) suits(stored arrow.DataType) bool {
	if list, ok := stored.(*arrow.ListType); ok {
		return d.suits(list.Elem())
	}
	switch d.Name {
	case DeclaredVarchar, DeclaredChar:
		return stored.ID() == arrow.STRING && 0 <= d.Length && d.Length <= MaxDeclaredLength
	case DeclaredJSONB:
		return IsJSON(stored) && d.Length == 0
	}
	return d == DeclaredType{}
}
