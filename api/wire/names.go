package wire

import (
	"slices"
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
)

// View is a named query. It always reads the newest versions of its tables. The catalog stores Query as it
// was written; clients get it in terms of the current names of its sources.
type View struct {
	ID      string    `json:"id"`
	Name    string    `json:"name"`
	Columns []string  `json:"columns,omitempty"` // column names; nil: the query's own names
	Query   string    `json:"query"`
	Comment string    `json:"comment,omitempty"`
	Created time.Time `json:"created"`
	By      string    `json:"by,omitempty"` // clients that created it

	// Dependencies are the tables and views that Query names, sorted, under their current names.
	Dependencies []string `json:"dependencies,omitempty"`

	Sources ViewSources `json:"sources,omitempty"`
	Output  []string    `json:"output,omitempty"` // the names of all columns of the view

	ColumnComments map[string]string `json:"column_comments,omitempty"` // by the names in Output

	// Stopped is the error of a read while a source lacks a column, or does not exist. It is set only for clients.
	Stopped *fault.Error `json:"stopped,omitempty"`

	Security ViewSecurity `json:"security,omitempty"`

	// IsBarrier is set only for clients, if the view runs as its owner for them. They then read it like a table,
	// instead of running its query.
	IsBarrier bool `json:"is_barrier,omitempty"`

	Rules *Rules `json:"rules,omitempty"` // nil: none; clients do not get them
}

// ViewSecurity says with whose privileges a view reads its sources. Its text is the option of CREATE VIEW. A view
// without an option runs as the caller, or as the owner of the view that reads it.
type ViewSecurity string

// The options of a view.
const (
	// SecurityInvoker always needs the caller's privileges, even within a view that runs as its owner.
	SecurityInvoker ViewSecurity = "security_invoker = true"

	// SecurityBarrier runs as a caller who may read the sources, and otherwise as the owner. It is the default on the
	// PostgreSQL port.
	SecurityBarrier ViewSecurity = "security_barrier = true"

	// SecurityDefiner always runs as the owner.
	SecurityDefiner ViewSecurity = "security_invoker = false"
)

// IsDefiner reports whether a view runs as its owner for all callers.
func (s ViewSecurity) IsDefiner() bool { return s == SecurityDefiner }

// MayRunAsOwner reports whether a grant on a view is enough to read it.
func (s ViewSecurity) MayRunAsOwner() bool { return s == SecurityDefiner || s == SecurityBarrier }

// DefaultSchema is the schema of tables whose names have no dot.
const DefaultSchema = "public"

// IsDefaultSchema reports whether name is DefaultSchema, or main, which is DuckDB's name for it.
func IsDefaultSchema(name string) bool {
	return ident.Equal(name, "main") || ident.Equal(name, DefaultSchema)
}

// IsSystemSchema reports whether SQL engines reserve a schema or database name, so that it cannot contain Tarn tables.
func IsSystemSchema(name string) bool {
	name = ident.Fold(name)
	switch name {
	case "information_schema", "memory", "system", "temp":
		return true
	}
	return strings.HasPrefix(name, "pg_")
}

// SplitName splits a qualified table name: shop.orders is the table orders in the schema shop. A name without a dot is
// in the default schema, which is returned as "".
func SplitName(name string) (schema, table string) {
	schema, table, _ = strings.Cut(name, ".")
	if table == "" || IsDefaultSchema(schema) || IsSystemSchema(schema) {
		return "", name
	}
	return schema, table
}

// ResolveName returns the stored name that a name in a SQL statement refers to, or "" if there is none:
//
//	ResolveName("Sales", {"sales", "staff"})    sales
//	ResolveName("Sales", {"sales", "Sales"})    Sales
//	ResolveName("SALES", {"sales", "Sales"})    fault.InvalidArgument
//
// An exact match wins. Otherwise case is ignored, and only one name may match.
func ResolveName(name string, stored []string) (string, error) {
	if slices.Contains(stored, name) {
		return name, nil
	}
	found := ""
	for _, other := range stored {
		if !ident.Equal(other, name) {
			continue
		}
		if found != "" && found != other {
			return "", fault.Errorf(fault.InvalidArgument, "name %q is ambiguous: it matches %q and %q",
				name, found, other).
				WithHint("write it in the same case as one of them")
		}
		found = other
	}
	return found, nil
}

// Resolve returns the listed table or view that name refers to. See ResolveName.
func (l TableList) Resolve(name string) (_ TableInfo, found bool, _ error) {
	var matches []TableInfo
	var names []string
	for _, infos := range [][]TableInfo{l.Tables, l.Views} {
		for i := range infos {
			if ident.Equal(infos[i].Name, name) {
				matches = append(matches, infos[i])
				names = append(names, infos[i].Name)
			}
		}
	}
	stored, err := ResolveName(name, names)
	if err != nil || stored == "" {
		return TableInfo{}, false, err
	}
	return matches[slices.Index(names, stored)], true, nil
}
