package replica

import (
	"bytes"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sync/cdc"
	"github.com/tarnlake/tarn/internal/schema"
)

// A column with cdc.Column.HasFreeScale is a DECIMAL(38,s). Its scale grows before the first value that needs more
// digits after the point, so no value is rounded. The catalog proves that the stored values still fit.

const maxDigits = 38

func decimalType(scale int) string { return fmt.Sprintf("DECIMAL(%d,%d)", maxDigits, scale) }

// scaleOf returns 0 unless a column is a decimal with digits after the point.
func scaleOf(c cdc.Column) int {
	typ, _ := schema.ParseType(c.Type) // choose has checked it
	if decimal, is := typ.(*arrow.Decimal128Type); is {
		return max(0, int(decimal.Scale))
	}
	return 0
}

// withScalesOf returns a definition from the source's catalog with the scales that an earlier definition has reached.
func withScalesOf(earlier, t cdc.Table) cdc.Table {
	switch {
	case hasSameIDs(earlier, t):
		return withMatchingScales(earlier, t, hasSameID)
	case t.ID == "":
		return withMatchingScales(earlier, t, func(a, b cdc.Column) bool { return a.Name == b.Name })
	}
	return t
}

func hasSameID(a, b cdc.Column) bool { return a.ID == b.ID }

// withMatchingScales is withScalesOf for a way to match columns. A decimal that the lake already has as text stays
// text, because its values may not fit.
func withMatchingScales(earlier, t cdc.Table, matches func(a, b cdc.Column) bool) cdc.Table {
	t.Columns = slices.Clone(t.Columns)
	for i := range t.Columns {
		c := &t.Columns[i]
		at := slices.IndexFunc(earlier.Columns, func(old cdc.Column) bool { return matches(old, *c) })
		if !c.HasFreeScale || at < 0 {
			continue
		}
		old := earlier.Columns[at]
		if old.Type == "VARCHAR" && old.SourceType == c.SourceType {
			c.Type = old.Type
			c.HasFreeScale = false
			c.Difference = cdc.DiffersByType(c.SourceType)
		} else {
			c.Type = decimalType(scaleOf(old))
		}
	}
	return t
}

// scaleMeter finds the scales that rows need.
type scaleMeter struct {
	columns    []meteredColumn
	isExceeded bool // a column needs a larger scale than it has
}

type meteredColumn struct {
	id, cell, scale int
}

func newScaleMeter(l layout) *scaleMeter {
	m := &scaleMeter{}
	for i, c := range l.columns {
		if c.HasFreeScale && !c.IsText {
			m.columns = append(m.columns, meteredColumn{c.ID, l.cells[i], scaleOf(c)})
		}
	}
	return m
}

// observe ignores a value for which no scale is enough, because its conversion fails.
func (m *scaleMeter) observe(rows ...cdc.Row) {
	for i := range m.columns {
		c := &m.columns[i]
		for _, row := range rows {
			_, fraction, _ := bytes.Cut(row[c.cell], []byte("."))
			if needed := len(bytes.TrimRight(fraction, "0")); needed > c.scale && needed <= maxDigits {
				c.scale = needed
				m.isExceeded = true
			}
		}
	}
}

// raiseScales gives the columns of a table at least the scales that a meter has found.
func (c *commit) raiseScales(t *table, m *scaleMeter) error {
	t.Definition.Columns = slices.Clone(t.Definition.Columns)
	for _, needed := range m.columns {
		i := slices.IndexFunc(t.Definition.Columns, func(column cdc.Column) bool { return column.ID == needed.id })
		column := &t.Definition.Columns[i]
		if needed.scale <= scaleOf(*column) {
			continue
		}
		column.Type = decimalType(needed.scale)
		c.save(t)
		err := c.alterAll(t.target(), []wire.AlterTable{{Widen: &wire.Widen{Column: column.Name, Type: column.Type}}})
		if fault.IsCode(err, fault.InvalidArgument) {
			return scaleError(t, *column, err)
		}
		if err != nil {
			return err
		}
	}
	return nil
}

// scaleError explains a column that the lake has refused to widen. The refusal may quote a value.
func scaleError(t *table, c cdc.Column, refusal error) error {
	reason := fmt.Sprintf("column %q: a value needs the type %s, which the column cannot get", c.Name, c.Type)
	hint := fmt.Sprintf("--text-columns %s.%s; or round the values in the source, and --recopy %[1]s", t.Source, c.Name)
	return fault.Errorf(fault.BadInput, "%s: %s", reason, fault.FromError(refusal).Message).
		WithHint("%s", hint).
		WithRedacted(reason + "; try: " + hint)
}

// scaleExceeded ends the read of a chunk whose values need larger scales. The reader remains usable.
type scaleExceeded struct{ *scaleMeter }

func (scaleExceeded) Error() string { return "a value has more digits after the point than its column" }
