package tablerules

import (
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/internal/schema"
)

// FirstSchema returns the schema of a new table. Its fields get the ids 1, 2, … in order.
func FirstSchema(fields []schema.Field) (*schema.Schema, error) {
	first := &schema.Schema{ID: 1, Fields: make([]schema.Field, len(fields))}
	for i, f := range fields {
		if err := CheckType(f); err != nil {
			return nil, err
		}
		f.ID = int32(i + 1)
		f.Origin = 0
		first.Fields[i] = f
	}
	if err := first.Validate(); err != nil {
		return nil, base.Invalid(err)
	}
	return first, nil
}

// CheckType rejects a column with an invalid name, or with a type that Tarn cannot store.
func CheckType(f schema.Field) error {
	if f.Type == nil {
		return fault.Errorf(fault.InvalidArgument, "column %q has no type", f.Name)
	}
	one := schema.Schema{Fields: []schema.Field{{ID: 1, Name: f.Name, Type: f.Type}}}
	if err := one.Validate(); err != nil {
		return base.Invalid(err)
	}
	return nil
}

// NoColumn returns the error for an unknown column. where says what has named it.
func NoColumn(s *schema.Schema, where, column string) error {
	return fault.Errorf(fault.ColumnNotFound, "%s: no column %q%s", where, column, fault.DidYouMean(column, s.Names())).
		WithHint("columns are %s", strings.Join(s.Names(), ", "))
}

// RequireValues makes columns of s NOT NULL.
func RequireValues(s *schema.Schema, columns []string) {
	for _, name := range columns {
		s.Fields[s.Index(name)].Nullable = false
	}
}
