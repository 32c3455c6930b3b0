package decode

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/schema"
	"github.com/tarnlake/tarn/format/files/source"
)

// Limits of Config.AddColumns. A record that exceeds them is rejected.
const (
	MaxNewColumns = 300  // that one record adds
	MaxColumns    = 500  // to which records extend a table, because the catalog keeps every earlier schema
	maxLeaves     = 1000 // scalar fields in the columns that one record adds; also in one column of a batch
)

// newColumns collects the columns that a batch adds.
type newColumns struct {
	reserved []string
	columns  []*newColumn
	byName   map[string]*newColumn // in lower case
}

type newColumn struct {
	first    schema.Field // with the type of its first value
	declared bool
	values   source.Inference
}

// propose adds the columns for one record's unknown fields: all of them, or none after an error. A null field adds a
// column only if it has a declared type, and never causes an error.
func (c *newColumns) propose(table *schema.Schema, unknown []field) error {
	typed := slices.DeleteFunc(unknown, func(f field) bool {
		return f.IsNull() && (f.declared == nil || f.declared.ID() == arrow.NULL)
	})
	columns, err := c.check(table, typed)
	if err != nil {
		typed = slices.DeleteFunc(typed, field.IsNull)
		columns, err = c.check(table, typed)
	}
	if err != nil {
		return err
	}

	for i, f := range typed {
		column := c.column(columns[i], f.declared != nil)
		if !column.declared && !f.IsNull() {
			column.values.See(f.Node)
		}
	}
	return nil
}

// column returns the new column with the name of f, and adds it if necessary.
func (c *newColumns) column(f schema.Field, declared bool) *newColumn {
	name := ident.Fold(f.Name)
	if c.byName == nil {
		c.byName = map[string]*newColumn{}
	}
	if c.byName[name] == nil {
		c.byName[name] = &newColumn{first: f, declared: declared}
		c.columns = append(c.columns, c.byName[name])
	}
	return c.byName[name]
}

// check returns a column for each field, or an error if the table cannot have these columns.
func (c *newColumns) check(table *schema.Schema, fields []field) ([]schema.Field, error) {
	if len(fields) == 0 {
		return nil, nil
	}
	if len(fields) > MaxNewColumns {
		return nil, fmt.Errorf("field %.60q and %d others are not columns; a record may add %d",
			fields[0].name, len(fields)-1, MaxNewColumns)
	}

	added := &schema.Schema{}
	total := len(table.Fields) + len(c.columns)
	leaves := 0
	for i, f := range fields {
		t, err := columnType(f.datum)
		if err != nil {
			return nil, inField(string(f.name), err)
		}
		name := ident.Fold(string(f.name))
		if c.byName[name] == nil {
			total++
		}
		leaves += schema.CountLeaves(t)
		switch {
		case strings.HasPrefix(name, "tarn.") || slices.Contains(c.reserved, name):
			return nil, fmt.Errorf("field %.60q cannot become a column, because its name is reserved", f.name)
		case total > MaxColumns:
			return nil, fmt.Errorf("field %.60q is not a column, and records extend a table to at most %d columns",
				f.name, MaxColumns)
		case leaves > maxLeaves:
			return nil, fmt.Errorf("field %.60q is not a column, and a record may add at most %d nested fields",
				f.name, maxLeaves)
		case slices.ContainsFunc(table.Fields, func(other schema.Field) bool {
			return ident.Fold(other.Name) == name
		}):
			return nil, fmt.Errorf("field %.60q differs from a column only in case", f.name)
		}
		added.Fields = append(added.Fields, schema.Field{
			ID:       int32(i + 1),
			Name:     string(f.name),
			Type:     t,
			Nullable: true,
		})
	}
	return added.Fields, added.Validate()
}

// maxNullBytes limits the size of a new column's null value, which every later row pays for.
const maxNullBytes = 32 << 10

func columnType(v datum) (arrow.DataType, error) {
	if v.declared == nil {
		var one source.Inference
		one.See(v.Node)
		return one.Type()
	}
	t, err := schema.Canonical(v.declared)
	if err == nil && schema.NullBytes(t, 1) > maxNullBytes {
		err = fmt.Errorf("a new column may have a fixed size of at most %d bytes", maxNullBytes)
	}
	return t, err
}

// fields returns the new columns. A column has the first declared type, or else the type that holds all values of the
// batch.
func (c *newColumns) fields() []schema.Field {
	fields := make([]schema.Field, len(c.columns))
	for i, column := range c.columns {
		fields[i] = column.first
		fields[i].ID = 0
		if t, err := column.values.Type(); !column.declared && err == nil && schema.CountLeaves(t) <= maxLeaves {
			fields[i].Type = t
		}
	}
	return fields
}
