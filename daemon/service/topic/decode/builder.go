package decode

import (
	"cmp"
	"fmt"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// builder matches the fields of a datum to columns, and collects the rows.
type builder struct {
	*source.RowBuilder
	fields       []schema.Field
	cells        []cell // the current row
	hasUnchanged bool
	unknown      []field
	formerNames  map[string]string
	isExported   bool        // the current event is from a change feed of Tarn, so its values need no conversion
	schemaless   *schemaless // nil unless the format is debezium
}

type cell struct {
	datum
	unchanged bool
	isFromKey bool
	err       error // from appendCells
}

// field is a member of a record that has no column.
type field struct {
	datum
	name []byte
}

func newBuilder(table *schema.Schema, c Config) *builder {
	opts := source.RowOptions{
		EpochUnit:  c.EpochUnit,
		IgnoreKeys: c.IgnoreFields,
		Evolves:    c.Evolves && c.Format != Debezium, // which changes a column only by a declared type
	}
	b := &builder{
		RowBuilder:  source.NewRowBuilder(table, opts),
		fields:      table.Fields,
		formerNames: c.FormerNames,
		cells:       make([]cell, len(table.Fields)),
	}
	if c.Format == Debezium {
		b.schemaless = newSchemaless(table)
	}
	return b
}

// match begins a row with the members of an object. It returns the members without a column, which are valid until the
// next call.
func (b *builder) match(object datum) ([]field, error) {
	clear(b.cells)
	b.hasUnchanged = false
	b.unknown = b.unknown[:0]
	next := 0 // fields usually have the order of the columns
	for name, member := range object.Members {
		i := next
		if i >= len(b.fields) || b.fields[i].Name != string(name) {
			i = b.Column(name)
		}
		if i < 0 && len(b.formerNames) > 0 {
			current, isFormer := b.formerNames[ident.Fold(string(name))]
			if isFormer && current == "" {
				continue
			}
			if isFormer {
				i = b.Column([]byte(current))
			}
		}
		value := datum{Node: member}
		if object.declared != nil {
			value = object.child(string(name), member)
		}

		switch {
		case i < 0:
			b.unknown = append(b.unknown, field{value, name})
		case b.cells[i].Exists():
			return nil, fmt.Errorf("field %q appears twice", b.fields[i].Name)
		default:
			b.cells[i] = cell{datum: value, unchanged: b.schemaless != nil && isPlaceholder(member)}
			b.hasUnchanged = b.hasUnchanged || b.cells[i].unchanged
			next = i + 1
		}
	}
	return b.unknown, nil
}

// checkNulls returns an error if the current row violates NOT NULL.
func (b *builder) checkNulls() error {
	for i := range b.fields {
		f := &b.fields[i]
		switch c := &b.cells[i]; {
		case f.Nullable || !c.IsNull():
		case c.Exists():
			return fmt.Errorf("field %q is null, but the column is NOT NULL", f.Name)
		case !f.HasDefault():
			return fmt.Errorf("field %q is missing, but the column is NOT NULL", f.Name)
		}
	}
	return nil
}

// appendCells converts the current row. The caller must then call EndRow, even after an error.
func (b *builder) appendCells() (first error) {
	for i := range b.cells {
		value := b.cells[i].datum
		var err error
		switch {
		case b.cells[i].unchanged:
			value = datum{}
		case b.schemaless != nil && value.declared == nil && !b.isExported:
			value, err = b.schemaless.convert(i, value.Node)
		}
		add := b.Append
		if b.cells[i].isFromKey {
			add = b.AppendKey
		}
		if appendErr := add(i, value.Node, value.declared); err == nil {
			err = appendErr
		}
		if err != nil {
			err = inField(b.fields[i].Name, err)
			first = cmp.Or(first, err)
		}
		b.cells[i].err = err
	}
	return first
}

// appendKey adds the current row, whose columns are a primary key.
func (b *builder) appendKey() error {
	for i, c := range b.cells {
		if err := checkKeyCell(b.fields[i].Name, c); err != nil {
			return err
		}
	}
	err := b.appendCells()
	b.EndRow(err == nil)
	return err
}

func inField(name string, err error) error { return fmt.Errorf("field %.60q: %w", name, err) }
