package catalog

import (
	"cmp"
	"fmt"
	"maps"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/catalog/base"
	"github.com/tarnlake/tarn/daemon/catalog/mvcc"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
)

// A column can get any type that holds all its values exactly. Some types hold only a range, as
// float64 holds the integers up to 2^53. Then the zone maps of the live segments must prove that
// all values are in the range; they are also checked when a segment with the older type is
// committed later. widen_double.go has the exception.

// widenColumn widens a column's type in the schema next.
func (t *tableState) widenColumn(next *schema.Schema, w wire.Widen) (string, error) {
	i, err := t.columnIndex(next, w.Column)
	if err != nil {
		return "", err
	}
	to, err := schema.ParseType(w.Type)
	if err != nil {
		return "", base.Invalid(err)
	}
	f := &next.Fields[i]
	becomesDeclared := f.IsInferred && !w.IsAutomatic
	changesOnlyDeclared := (f.Declared != w.Declared || becomesDeclared) && arrow.TypeEqual(f.Type, to)
	f.Declared = w.Declared
	f.IsInferred = f.IsInferred && w.IsAutomatic
	if w.Rewrites {
		return t.rewriteColumn(next, f, to)
	}
	if changesOnlyDeclared {
		return fmt.Sprintf("declare %s as %s", f.Name, cmp.Or(f.Declared.String(), w.Type)), nil
	}

	anyType := func(arrow.DataType) bool { return true }
	isNoncanonical := slices.Contains(t.options.Noncanonical, f.Name)
	if w.IsAutomatic && isNoncanonical && schema.BecomesText(f.Type, to, anyType) {
		return "", fault.Errorf(fault.SchemaMismatch, "table %q: column %q is not converted to text automatically, "+
			"because a loaded file had spellings such as 17850.0 or 31.12.2024, which would be lost", t.name, f.Name).
			WithHint("to convert it anyway: tarn table alter %s widen %s %q",
				fault.ShellWord(t.name), f.Name, schema.TypeText(to))
	}
	if w.Refill && schema.Converts(f.Type, to) != schema.AllValues {
		return t.retypeColumn(f, to)
	}
	if !w.IsAutomatic || !isFirstType(f.Type, to) { // see checkAutomatic
		if err := t.checkWiden(next, *f, to); err != nil {
			return "", err
		}
	}
	parsesText := slices.ContainsFunc(schema.TypeChanges("", f.Type, to), schema.TypeChange.IsTextToJSON)
	if !w.IsAutomatic && parsesText && t.proveFit(t.Live(), *f, to) != nil {
		return "", t.errUncheckedValues(*f, to)
	}
	if !schema.Widens(f.Type, to) || arrow.IsFloating(to.ID()) {
		t.revalidateChecks(f.Name, next.ID)
	}

	detail := fmt.Sprintf("widen %s to %s", f.Name, schema.TypeText(to))
	if w.IsAutomatic {
		detail = evolutionText(*f, to)
	}
	f.Type = to
	return detail, nil
}

func (t *tableState) errConversion(f schema.Field, to arrow.DataType, reason string) *fault.Error {
	return fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be converted from %s to %s: %s",
		t.name, f.Name, schema.TypeText(f.Type), schema.TypeText(to), reason)
}

func (t *tableState) errUncheckedValues(f schema.Field, to arrow.DataType) error {
	return t.errConversion(f, to, "the stored values would have to be checked").
		WithHint("%s", ConversionHint(t.name, f.Name, to))
}

// retypeColumn gives a derived column a type to which its stored values do not convert. The column keeps its identity
// but gets a new field id, so that no reader takes the old values for values of the new type.
func (t *tableState) retypeColumn(f *schema.Field, to arrow.DataType) (string, error) {
	reason := t.useOf(t.newest.Schema, f.ID)
	switch {
	case !t.positions.Contains(naming.SyncLock) && !t.traits().IsRefreshed:
		reason = "the table is not a replica"
	case !f.Nullable:
		reason = "it is NOT NULL"
	case IsHiddenField(t.lastField + 1):
		reason = "no field ids are left"
	}
	if reason != "" {
		return "", fault.Errorf(fault.InvalidArgument, "table %q: column %q cannot be refilled as %s: %s",
			t.name, f.Name, schema.TypeText(to), reason)
	}

	return t.renumberColumn(f, to), nil
}

// renumberColumn gives a column a new type and a new field id, and returns a description for the table's history.
func (t *tableState) renumberColumn(f *schema.Field, to arrow.DataType) string {
	t.lastField++
	f.Origin = f.Identity()
	f.ID = t.lastField
	f.Type = to
	return fmt.Sprintf("change %s to %s", f.Name, schema.TypeText(to))
}

// checkWiden rejects a type that does not hold all values of a column, or that would change the
// partitions or the order of its rows.
func (t *tableState) checkWiden(s *schema.Schema, f schema.Field, to arrow.DataType) error {
	reject := func(reason string) *fault.Error { return t.errConversion(f, to, reason) }
	if schema.Widens(f.Type, to) {
		return nil
	}
	if schema.Dimensions(f.Type) != schema.Dimensions(to) {
		return reject("converting to or from FLOAT[n] is not supported").
			WithHint("%s", ConversionHint(t.name, f.Name, to))
	}

	sorted := slices.ContainsFunc(t.sort, func(k schema.SortKey) bool { return k.FieldID == f.ID })
	switch {
	case arrow.TypeEqual(f.Type, to):
		return reject("it already has this type")
	case schema.Evolves(f.Type, to) == schema.NoValues:
		return reject("some values would change").
			WithHint("%s", ConversionHint(t.name, f.Name, to))
	case t.changesPartitions(f, to):
		return reject(t.useOf(s, f.ID)).
			WithHint("%s", ConversionHint(t.name, f.Name, to))
	case sorted && !schema.KeepsOrder(f.Type, to):
		return reject(t.useOf(s, f.ID)+", and the order would change").
			WithHint("%s", ConversionHint(t.name, f.Name, to))
	case schema.Evolves(f.Type, to) == schema.AllValues:
		return nil
	case schema.RoundsToDouble(f.Type, to): // see checkValuesValidated
		return nil
	}

	err := t.proveFit(t.Live(), f, to)
	if err != nil && !schema.HasOrder(to) {
		return t.errUncheckedValues(f, to)
	}
	if err != nil {
		return reject(err.Error()).
			WithHint("tarn table alter %s widen %s %q",
				fault.ShellWord(t.name), f.Name, schema.TypeText(suggestedType(f.Type, to)))
	}
	return nil
}

// changesPartitions reports whether a column's new type lacks the source of a partition expression, or would give it
// other values.
func (t *tableState) changesPartitions(f schema.Field, to arrow.DataType) bool {
	return slices.ContainsFunc(t.partition, func(p schema.Transform) bool {
		if p.FieldID != f.ID {
			return false
		}
		from := p.Path.TypeIn(f.Type)
		next := p.Path.TypeIn(to)
		if from == nil || next == nil {
			return true
		}
		return !arrow.TypeEqual(from, next) && !schema.Widens(from, next)
	})
}

// proveFit uses zone maps to check that all values of a column in some of the table's segments fit into a new type.
func (t *tableState) proveFit(segments *mvcc.Tree, f schema.Field, to arrow.DataType) error {
	zones := map[int]index.Zone{} // maps schema ids to zones
	for _, bounds := range segments.Bounds() {
		zones[bounds.SchemaID] = mvcc.ZoneOf(bounds, f.ID)
	}

	for _, id := range slices.Sorted(maps.Keys(zones)) {
		types := t.typesSince(id, t.newest.Schema.ID, f.ID)
		if t.schemas[id].ByID(f.ID) < 0 { // the column was added later
			continue
		}
		if _, err := index.ConvertZone(zones[id], append(types, to)...); err != nil {
			return err
		}
	}
	return nil
}

// suggestedType returns a type to suggest after a rejected conversion: a decimal with to's scale that holds all values
// of from, or string.
func suggestedType(from, to arrow.DataType) arrow.DataType {
	scale := int32(0)
	if d, ok := to.(*arrow.Decimal128Type); ok {
		scale = d.Scale
	}
	for precision := scale + 1; precision <= 38; precision++ {
		t := &arrow.Decimal128Type{Precision: precision, Scale: scale}
		if schema.Converts(from, t) == schema.AllValues {
			return t
		}
	}
	return arrow.BinaryTypes.String
}

func (t *tableState) typesSince(schemaID, upTo int, field int32) []arrow.DataType {
	return mvcc.TypesBetween(t.schemas, schemaID, upTo, field)
}

// checkOlderSegment rejects a segment with an older schema if its values do not fit a column's current type. newest is
// the current schema id.
func (t *tableState) checkOlderSegment(seg *Segment, newest int) error {
	return t.checkOlderValues(seg, newest, mayLoseValues)
}

// checkOlderReadable is checkOlderSegment for rows that are live already, as in a merge or a restore. A node has
// checked them for the changes that round.
func (t *tableState) checkOlderReadable(seg *Segment, newest int) error {
	return t.checkOlderValues(seg, newest, func(from, to arrow.DataType) bool {
		return mayLoseValues(from, to) && !schema.RoundsToDouble(from, to)
	})
}

func mayLoseValues(from, to arrow.DataType) bool {
	return schema.Evolves(from, to) == schema.SomeValues || isFirstType(from, to)
}

func (t *tableState) checkOlderValues(seg *Segment, newest int, isLossy func(from, to arrow.DataType) bool) error {
	written := t.schemas[seg.SchemaID]
	if seg.SchemaID == newest || written == nil || t.newest.Traits().KeepsSchemas {
		return nil
	}
	for _, f := range written.Fields {
		types := upToLastLossy(t.typesSince(seg.SchemaID, newest, f.ID), isLossy)
		if len(types) == 0 {
			continue
		}
		if _, err := index.ConvertZone(mvcc.ZoneOf(seg, f.ID), types...); err != nil {
			return fmt.Errorf("values of column %q may not fit its new type %s: %w",
				f.Name, schema.TypeText(types[len(types)-1]), err)
		}
	}
	return nil
}

// upToLastLossy cuts a column's type history after the last conversion that may lose values. It returns nil if all
// conversions are safe.
func upToLastLossy(types []arrow.DataType, isLossy func(from, to arrow.DataType) bool) []arrow.DataType {
	for i := len(types) - 1; i > 0; i-- {
		if isLossy(types[i-1], types[i]) {
			return types[:i+1]
		}
	}
	return nil
}
