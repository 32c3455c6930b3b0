package decode

import (
	"cmp"
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/format/files/source"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits of Config.Evolves. A record that exceeds them is rejected.
const (
	MaxNewColumns = 300 // that one record adds
	MaxColumns    = 500 // to which records extend a table, because the catalog keeps every earlier schema
)

// evolve plans the changes that the current row needs for its failed cells and its unknown fields: all of them, or
// none. misfit is the error of the first failed cell, or nil. The result is the error for the row in today's schema.
func (d *Decoder) evolve(unknown []field, misfit error) error {
	added := slices.DeleteFunc(unknown, func(f field) bool {
		return f.IsNull() && (f.declared == nil || f.declared.ID() == arrow.NULL)
	})
	if misfit == nil && len(added) == 0 {
		return nil
	}
	if d.evolution == nil {
		d.evolution = source.NewEvolution(d.config.Table, d.config.Refusals)
	}

	if d.checkNewColumns(added) != nil { // a null never rejects its record
		added = slices.DeleteFunc(added, field.IsNull)
		if err := d.checkNewColumns(added); err != nil {
			return cmp.Or(misfit, err)
		}
	}
	if err := d.checkWidens(); err != nil {
		return err
	}

	for i, c := range d.rows.cells {
		if c.err != nil {
			d.evolution.SeeField(d.rows.fields[i].Name, c.Node, c.declared)
		}
	}
	for _, f := range added {
		d.evolution.SeeField(string(f.name), f.Node, f.declared)
	}
	return misfit
}

// checkWidens returns the error of the first failed cell whose column cannot change for it.
func (d *Decoder) checkWidens() error {
	for i, c := range d.rows.cells {
		hasMeaning := c.declared != nil || d.config.Format != Debezium
		if c.err == nil || (hasMeaning && d.evolution.CanWiden(i, c.Node, c.declared)) {
			continue
		}
		if refusal := d.config.Refusals.Final(d.rows.fields[i]); refusal != nil {
			return fmt.Errorf("%w; %s", c.err, fault.FromError(refusal).Message)
		}
		return c.err
	}
	return nil
}

// checkNewColumns returns an error if the table cannot have a column for each field.
func (d *Decoder) checkNewColumns(fields []field) error {
	if len(fields) == 0 {
		return nil
	}
	if len(fields) > MaxNewColumns {
		return fmt.Errorf("field %.60q and %d others are not columns; a record may add %d",
			fields[0].name, len(fields)-1, MaxNewColumns)
	}

	added := &schema.Schema{}
	total := d.evolution.Columns()
	for i, f := range fields {
		name := string(f.name)
		planned := d.evolution.Index(name)
		if planned < 0 {
			total++
		}
		switch folded := ident.Fold(name); {
		case strings.HasPrefix(folded, "tarn.") || slices.Contains(d.config.ReservedNames, folded):
			return fmt.Errorf("field %.60q cannot become a column, because its name is reserved", name)
		case total > MaxColumns:
			return fmt.Errorf("field %.60q is not a column, and records extend a table to at most %d columns",
				name, MaxColumns)
		case 0 <= planned && planned < len(d.config.Table.Fields):
			return fmt.Errorf("field %.60q differs from a column only in case", name)
		case len(d.config.Refusals.OfTypes(name)) > 0:
			refusal := fault.FromError(d.config.Refusals.OfTypes(name)[0])
			return fmt.Errorf("field %.60q cannot become a column: %s", name, refusal.Message)
		}
		added.Fields = append(added.Fields, schema.Field{ID: int32(i + 1), Name: name, Type: arrow.BinaryTypes.String})
	}
	return added.Validate()
}
