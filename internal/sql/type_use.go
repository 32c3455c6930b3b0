package sql

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// A few operations depend on the type of a value, and not only on the value:
//
//	                 BIGINT   DECIMAL(22,3)
//	51234 // 10000   5        5.1234
//	51234 || ''      51234    51234.000
//
// A view may use them to hide a part of each value, so a type that data has chosen must not reach them.
//
// A new field or a wider type also changes the text, the hash and the comparisons of each value around it: the struct,
// the list, the map and the row. Too many functions depend on that to list them, so only a few uses count as safe.

// TypeUse is a way in which a view notices a new type. It completes the sentence "A view …".
type TypeUse string

// The uses of a type.
const (
	UsesValues    TypeUse = "divides or prints its values"
	UsesEnclosing TypeUse = "uses whole structs, lists or rows"
)

// FindTypeUse returns how one of some views may get other results if a table's column changes its type, or "". The
// views must include all that depend on the column.
func FindTypeUse(views []wire.View, table string, column schema.Field, to arrow.DataType) TypeUse {
	t := &typeTracer{
		table:   table,
		column:  column.Name,
		views:   map[string]wire.View{},
		results: map[string]exposedColumns{},
		fields:  map[string]exposure{},
	}
	t.binder = bind.New(t, maxTypeTraceSteps)
	t.ofColumn = t.exposureOf(column.Type, to)
	if t.ofColumn&enclosing != 0 {
		t.ofUnknown |= enclosing | anyField
	}
	for _, v := range views {
		t.views[v.Name] = v
	}

	for _, v := range views {
		t.result(v)
	}
	t.note(UsesEnclosing, !t.binder.Spend(0))
	return t.found
}

// exposure is the set of the ways in which a value may show the new type.
type exposure uint8

const (
	byPrinting exposure = 1 << iota
	byDividing
	enclosing // the value is a struct, list, map or row around a change
	anyField  // it is or has a map or row, so that any name may select a changed part

	scalarExposure = byPrinting | byDividing
)

// A column has the value nil if it is unknown; see orUnknown.
type (
	exposedColumns = bind.Relation[*exposure]
	exposedScope   = bind.Scope[*exposure]
)

const maxTypeTraceSteps = 20_000_000

// typeTracer follows the values of a column through views. In case of doubt it reports a use.
type typeTracer struct {
	binder        *bind.Binder[*exposure]
	table, column string
	views         map[string]wire.View
	results       map[string]exposedColumns // of the views

	ofColumn  exposure
	fields    map[string]exposure // of the column's fields at any depth, by folded name
	ofUnknown exposure

	sources   wire.ViewSources // of the current view
	hasLocals bool             // a name in the current expression may be a lambda's parameter
	found     TypeUse
}

// exposureOf returns the exposure of a value whose type changes, and records those of its fields.
func (t *typeTracer) exposureOf(from, to arrow.DataType) (e exposure) {
	switch {
	case to == nil || arrow.TypeEqual(from, to):
		return 0
	case from.ID() != to.ID():
	case from.ID() == arrow.STRUCT:
		for _, f := range from.(*arrow.StructType).Fields() {
			after, _ := to.(*arrow.StructType).FieldByName(f.Name)
			t.fields[ident.Fold(f.Name)] |= t.exposureOf(f.Type, after.Type)
		}
		return enclosing
	case from.ID() == arrow.LIST:
		return enclosing | t.exposureOf(from.(*arrow.ListType).Elem(), to.(*arrow.ListType).Elem())
	case from.ID() == arrow.MAP:
		return enclosing | anyField | t.exposureOf(from.(*arrow.MapType).Elem(), to.(*arrow.MapType).Elem())
	}

	switch {
	case schema.Widens(from, to):
	case schema.IsJSON(to) || to.ID() == arrow.STRING: // the catalog decides, or the planning of the view
	case arrow.IsInteger(from.ID()):
		e = byPrinting | byDividing
	default:
		e = byPrinting
	}
	t.ofUnknown |= e
	return e
}

// note records a use if a condition holds.
func (t *typeTracer) note(use TypeUse, condition bool) {
	if condition && t.found != UsesValues {
		t.found = use
	}
}

func (t *typeTracer) orUnknown(e *exposure) exposure {
	if e == nil {
		return t.ofUnknown
	}
	return *e
}

// result traces a view once, and returns its columns.
func (t *typeTracer) result(v wire.View) exposedColumns {
	if result, isKnown := t.results[v.Name]; isKnown {
		return result
	}
	defer func(outer wire.ViewSources) { t.sources = outer }(t.sources)
	t.sources = v.Sources

	tree := syntax.First(v.Query).Tree()
	t.binder.Declare(tree)
	t.results[v.Name] = bind.Unknown[*exposure]()
	t.results[v.Name] = t.Visit(tree, nil).Rename(v.Columns...)
	return t.results[v.Name]
}

// Table implements bind.Visitor.
func (t *typeTracer) Table(ref *syntax.TableRef) (columns exposedColumns) {
	i := slices.IndexFunc(t.sources, func(s wire.ViewSource) bool { return s.Name == sourceName(ref) })
	if i < 0 { // a file or a system table
		return exposedColumns{{IsGap: true, Value: new(exposure)}}
	}
	if ref.AsOf != nil || len(t.sources[i].Columns) == 0 {
		return bind.Unknown[*exposure]()
	}
	relation := strings.TrimSuffix(t.sources[i].Current, naming.FeedSuffix)
	for _, c := range t.sources[i].Columns {
		columns = append(columns, bind.Column[*exposure]{Name: c.Name, Value: t.sourceColumn(relation, c)})
	}
	return columns
}

func (t *typeTracer) sourceColumn(relation string, c wire.ViewColumn) *exposure {
	if v, isView := t.views[relation]; isView {
		result := t.result(v)
		if i, _ := result.Find(c.Current); i >= 0 && t.binder.Spend(len(result)) {
			return result[i].Value
		}
		return nil
	}
	if relation == t.table && (c.Current == t.column || c.Name == t.column) {
		return &t.ofColumn
	}
	return new(exposure)
}

// Visit implements bind.Visitor.
func (t *typeTracer) Visit(n syntax.Node, s *exposedScope) exposedColumns {
	if function, isFunction := n.(*syntax.TableFunction); isFunction {
		e := t.trace(function.Call, s)
		columns := make(exposedColumns, len(function.Alias.Columns))
		columns = append(columns, bind.Unknown[*exposure]()...).Map(func(*exposure) *exposure { return &e })
		return t.binder.Alias(columns, function.Alias)
	}

	columns := t.binder.Bind(n, s)
	mayReadAll := false
	switch n := n.(type) {
	case *syntax.Pivot, *syntax.Opaque:
		mayReadAll = true
	case *syntax.SetOp:
		mayReadAll = n.ByName
	case *syntax.JoinedTable:
		mayReadAll = n.Natural
	}
	t.note(UsesEnclosing, mayReadAll && t.ofUnknown&enclosing != 0)
	return columns
}

// Value implements bind.Visitor.
func (t *typeTracer) Value(x syntax.Expr, s *exposedScope) *exposure {
	e := t.trace(x, s)
	return &e
}

// Combine implements bind.Visitor. A set operation casts the columns to a common type.
func (t *typeTracer) Combine(_ *syntax.SetOp, left *exposure, right bind.Column[*exposure]) *exposure {
	e := t.use(t.orUnknown(left) | t.orUnknown(right.Value))
	return &e
}

// Clause implements bind.ClauseVisitor.
func (t *typeTracer) Clause(part syntax.Node, s *exposedScope) { t.use(t.trace(part, s)) }

// use notes an operand that is not known to be safe for enclosing values. It returns the exposure of the result.
func (t *typeTracer) use(operand exposure) exposure {
	t.note(UsesEnclosing, operand&enclosing != 0)
	return operand & scalarExposure
}
