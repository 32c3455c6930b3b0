package source

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/schema"
)

// Limits of the structs that JSON values extend. A column that would exceed them becomes JSON. The catalog keeps every
// earlier schema of a table, and each row pays for all fields.
const (
	maxColumnLeaves = 1000
	maxTableLeaves  = 10_000
	maxSchemas      = 1000

	// MaxNullBytes limits the size of the null value of a column that records add or extend.
	MaxNullBytes = 32 << 10
)

// Evolution plans the changes after which a table holds the values that it was shown. It is the schema evolution of
// files and topics; docs/reference/file-formats.md has the rules.
//
// The caller applies the Changes, records those that the catalog refuses, and starts again with a new Evolution until
// there are none. That loop ends, because stored types only grow, and each refusal rules out a kind of change. Values
// that still do not fit are rejected as usual. An Evolution is not safe for concurrent use.
type Evolution struct {
	stored   *schema.Schema
	refusals Refusals

	planned  schema.Schema  // the stored columns, and then the new ones; see Storable for their types
	byName   map[string]int // positions in planned, by name and by folded name
	leaves   int            // of planned
	revision int            // counts the changes of planned

	isFromCSV map[int]bool // the new columns with values from CSV, whose conflicts become text in all files
	hasSchema map[int]bool // the columns for which only records with a schema were seen

	avoidsDouble map[int]bool // the columns in which a decimal has replaced a planned DOUBLE
}

// Refusals has the catalog's errors for earlier changes, by column name.
type Refusals map[string][]error

// With each refusal, a column tries less.
const (
	refusalsOfRanges    = 1 // then only types that hold all values of the old type
	refusalsOfConflicts = 2 // then neither JSON nor text
	refusalsOfAll       = 3
)

// HidesKeys reports whether an error refuses only field names, because they would reveal data; see
// wire.AlterTable.NamesAreData. The column then keeps its objects as JSON, if it may.
func HidesKeys(refusal error) bool {
	return fault.FromError(refusal).State == fault.NotInPrerequisiteState
}

// OfTypes returns the refusals of a column, except the first one for which HidesKeys holds.
func (r Refusals) OfTypes(column string) []error {
	all := r[column]
	if i := slices.IndexFunc(all, HidesKeys); i >= 0 {
		return slices.Concat(all[:i], all[i+1:])
	}
	return all
}

// ofKeys returns the refusal of a column's field names, or nil.
func (r Refusals) ofKeys(column string) error {
	if i := slices.IndexFunc(r[column], HidesKeys); i >= 0 {
		return r[column][i]
	}
	return nil
}

// Final returns the refusal because of which some values of a stored column do not fit, or nil.
func (r Refusals) Final(column schema.Field) error {
	if ofTypes := r.OfTypes(column.Name); len(ofTypes) >= refusalsOfConflicts {
		return ofTypes[len(ofTypes)-1]
	}
	if column.IsInferred {
		return nil
	}
	return r.ofKeys(column.Name)
}

// NewEvolution returns an evolution of a table, which may have no columns. refusals may be nil.
func NewEvolution(table *schema.Schema, refusals Refusals) *Evolution {
	e := &Evolution{
		stored:    table,
		refusals:  refusals,
		byName:    map[string]int{},
		isFromCSV: map[int]bool{},
		hasSchema: map[int]bool{},

		avoidsDouble: map[int]bool{},
	}
	for _, f := range table.Fields {
		e.Add(f)
	}
	return e
}

// Add plans a new column, whose name must be valid and unused. Its type may be that of a SampledColumn.
func (e *Evolution) Add(f schema.Field) {
	if e.Index(f.Name) < 0 {
		e.byName[ident.Fold(f.Name)] = len(e.planned.Fields)
	}
	e.byName[f.Name] = len(e.planned.Fields)
	e.planned.Fields = append(e.planned.Fields, f)
	e.leaves += schema.CountLeaves(StoredType(f.Type))
	e.revision++
}

// StoredType is Storable for a type that the catalog will check. It returns t if no table can store it.
func StoredType(t arrow.DataType) arrow.DataType {
	if stored, err := Storable(t); err == nil {
		return stored
	}
	return t
}

// Columns returns the number of planned columns.
func (e *Evolution) Columns() int { return len(e.planned.Fields) }

// Index returns the position of a planned column, or -1. Case matters only if several names match.
func (e *Evolution) Index(name string) int {
	if i, ok := e.byName[name]; ok {
		return i
	}
	if i, ok := e.byName[ident.Fold(name)]; ok {
		return i
	}
	return -1
}

// Schema returns the planned schema. New columns have no ids.
func (e *Evolution) Schema() *schema.Schema {
	fields := slices.Clone(e.planned.Fields)
	for i := range fields {
		fields[i].Type = StoredType(fields[i].Type)
		isNew := i >= len(e.stored.Fields)
		if isNew && schema.HasFieldNames(fields[i].Type) && e.refusals.ofKeys(fields[i].Name) != nil {
			fields[i].Type = schema.JSON
		}
	}
	return &schema.Schema{ID: e.stored.ID, Fields: fields}
}

// ColumnChange adds a column, or widens its type.
type ColumnChange struct {
	schema.Field                // after the change
	From         arrow.DataType // nil: the column is new
	NamesAreData bool           // the new names are not from the schema of a record
}

// Changes returns the planned changes, in the order of the columns.
func (e *Evolution) Changes() (changes []ColumnChange) {
	for i, f := range e.Schema().Fields {
		switch {
		case i >= len(e.stored.Fields):
			changes = append(changes, ColumnChange{f, nil, !e.hasSchema[i]})
		case !arrow.TypeEqual(f.Type, e.stored.Fields[i].Type):
			changes = append(changes, ColumnChange{f, e.stored.Fields[i].Type, !e.hasSchema[i]})
		}
	}
	return changes
}

// Request returns the change as a request for a table.
func (c ColumnChange) Request(table string) wire.AlterTable {
	if c.From == nil {
		return wire.AlterTable{Name: table, Add: &c.Field, NamesAreData: c.NamesAreData}
	}
	widen := &wire.Widen{Column: c.Name, Type: schema.TypeText(c.Type), IsAutomatic: true}
	return wire.AlterTable{Name: table, Widen: widen, NamesAreData: c.NamesAreData}
}

// IsStale reports whether another writer has changed the column, so that the failure of the change is no refusal.
func (c ColumnChange) IsStale(now *schema.Schema) bool {
	i := now.Index(c.Name)
	if i < 0 {
		return c.From != nil
	}
	return c.From == nil || !arrow.TypeEqual(c.From, now.Fields[i].Type)
}

// Apply makes the change in the columns of a table that does not exist yet, and returns them.
func (c ColumnChange) Apply(columns []schema.Field) []schema.Field {
	if c.From == nil {
		return append(columns, c.Field)
	}
	columns[(&schema.Schema{Fields: columns}).Index(c.Name)].Type = c.Type
	return columns
}

// CanWiden reports whether a stored column would change for a value of a record. declared is as in RowBuilder.Append.
func (e *Evolution) CanWiden(column int, n Node, declared arrow.DataType) bool {
	return !arrow.TypeEqual(StoredType(e.typeForRecord(column, n, declared)), e.stored.Fields[column].Type)
}

// SeeField plans the column for a field of a record. It adds a missing column, whose name must be valid. For a stored
// column, a value with a declared type must not fit, because the column then takes in the whole type.
func (e *Evolution) SeeField(name string, n Node, declared arrow.DataType) {
	i := e.Index(name)
	if i < 0 {
		i = e.addUntyped(name)
	}
	hadSchema, wasSeen := e.hasSchema[i]
	e.hasSchema[i] = declared != nil && (hadSchema || !wasSeen)
	e.plan(i, e.typeForRecord(i, n, declared))
}

func (e *Evolution) addUntyped(name string) (column int) {
	e.Add(schema.Field{Name: name, Type: arrow.Null, Nullable: true, IsInferred: true})
	return e.Columns() - 1
}

func (e *Evolution) typeForRecord(column int, n Node, declared arrow.DataType) arrow.DataType {
	w := e.widenerOf(column)
	w.hasKinds = true
	w.isRecord = true
	t := e.planned.Fields[column].Type
	if declared != nil {
		w.hasEpochUnit = n.Exists() && n.v.rules.epochUnit != ""
		return e.allowed(column, w, w.forMisfit(w.forType(t, declared, 1), declared, n))
	}
	return e.allowed(column, w, w.forValue(t, n, 1))
}

func (e *Evolution) widenerOf(column int) widener {
	f := &e.planned.Fields[column]
	refusals := len(e.refusals.OfTypes(f.Name))
	isNew := column >= len(e.stored.Fields)
	return widener{
		isNew:             isNew,
		isFull:            e.stored.ID >= maxSchemas || e.refusals.ofKeys(f.Name) != nil,
		changesScalars:    f.IsInferred,
		resolvesConflicts: f.IsInferred && refusals < refusalsOfConflicts,
		narrowsRange:      refusals < refusalsOfRanges,
		mayUndoDouble:     isNew || (f.Type != e.stored.Fields[column].Type && !e.avoidsDouble[column]),
		avoidsDouble:      e.avoidsDouble[column],
	}
}

// allowed applies the rules for whole columns to a result of w.
func (e *Evolution) allowed(column int, w widener, wider arrow.DataType) arrow.DataType {
	f := &e.planned.Fields[column]
	switch {
	case wider == f.Type, len(e.refusals.OfTypes(f.Name)) >= refusalsOfAll:
		return f.Type
	case !w.hasKinds && !w.isNew && schema.BecomesText(e.stored.Fields[column].Type, wider, losesSpelling):
		return f.Type
	case w.hasKinds && isNestedType(wider) && e.isTooWide(f.Type, wider):
		return w.conflict(f.Type)
	}
	return wider
}

func (e *Evolution) isTooWide(planned, wider arrow.DataType) bool {
	t, err := Storable(wider)
	if err != nil {
		return true
	}
	leaves := schema.CountLeaves(t)
	added := leaves - schema.CountLeaves(StoredType(planned))
	hasTooManyLeaves := added > 0 && (leaves > maxColumnLeaves || e.leaves+added > maxTableLeaves)
	return hasTooManyLeaves || schema.NullBytes(t, 1) > MaxNullBytes
}

// plan sets the planned type of a column. A type shrinks only where a decimal replaces a DOUBLE, and never goes back.
func (e *Evolution) plan(column int, t arrow.DataType) {
	f := &e.planned.Fields[column]
	if t == f.Type {
		return
	}
	if slices.ContainsFunc(schema.TypeChanges("", f.Type, t), isDoubleToDecimal) {
		e.avoidsDouble[column] = true
		if column < len(e.stored.Fields) && schema.Evolves(e.stored.Fields[column].Type, t) != schema.AllValues {
			t = e.stored.Fields[column].Type // the next pass starts over
		}
	}
	e.leaves += schema.CountLeaves(StoredType(t)) - schema.CountLeaves(StoredType(f.Type))
	e.revision++
	f.Type = t
}

func isDoubleToDecimal(c schema.TypeChange) bool {
	return c.From != nil && c.To != nil && c.From.ID() == arrow.FLOAT64 && c.To.ID() == arrow.DECIMAL128
}
