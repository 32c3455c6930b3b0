package lake

import (
	"strconv"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// The join keys of VALUES, of a SELECT without FROM, and of a list are constants in the statement:
//
//	MERGE INTO t USING (VALUES (7, 'a'), (9, 'b')) s(id, name) ON t.id = s.id …    scans t with id IN (7, 9)

// maxConstants leaves room for the rest of a scan's query.
const maxConstants = expr.MaxNodes - 4096

var (
	uuidDomain      = domainOf(schema.UUID)
	dateDomain      = domainOf(arrow.FixedWidthTypes.Date32)
	timestampDomain = domainOf(&arrow.TimestampType{Unit: arrow.Microsecond})
)

// convertsTo reports whether the nodes compare a constant of d with a column of target as DuckDB does.
func (d domain) convertsTo(target domain) bool {
	return d == target ||
		(d == stringDomain && (target == uuidDomain || target == dateDomain || target == timestampDomain))
}

// castDomain returns the domain of a cast's type, or of its elements if that is a list with the given dimensions. It is
// "" for a cast that may round, or return null.
func castDomain(cast *syntax.Cast, dimensions int) domain {
	t := cast.Type
	if cast.Style == syntax.CastTry || len(t.Bounds) != dimensions || t.Args != nil || t.Suffix != "" {
		return ""
	}
	switch strings.ToLower(t.Name) {
	case "tinyint", "smallint", "int", "integer", "bigint", "int2", "int4", "int8":
		return integerDomain
	case "varchar", "text":
		return stringDomain
	case "uuid":
		return uuidDomain
	case "date":
		return dateDomain
	case "timestamp":
		return timestampDomain
	}
	return ""
}

// castTo returns constants after a cast, or nil if it may change them.
func (l *lineage) castTo(target domain) *lineage {
	if l == nil || !l.domain.convertsTo(target) {
		return nil
	}
	return &lineage{domain: target, constants: l.constants, addsNulls: l.addsNulls}
}

// constant returns the lineage of a literal or parameter, or nil.
func (a *analysis) constant(x syntax.Expr) *lineage {
	if n, isInteger := integerLiteral(x); isInteger {
		return &lineage{domain: integerDomain, constants: []*expr.Expr{integer(n)}}
	}
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Literal:
		if x.Kind == syntax.StringLiteral {
			return &lineage{domain: stringDomain, constants: []*expr.Expr{expr.Str(x.Value)}}
		}
	case *syntax.Param:
		if value := at(a.relations.parameters, x.Index-1); value != nil {
			return constantsOf(value, 0, 1)
		}
	case *syntax.Cast:
		return a.constant(x.X).castTo(castDomain(x, 0))
	}
	return nil
}

func integerLiteral(x syntax.Expr) (n int64, ok bool) {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Unary:
		n, ok = integerLiteral(x.X)
		return -n, ok && x.Op == "-"
	case *syntax.Literal:
		n, err := strconv.ParseInt(x.Value, 10, 64)
		return n, err == nil && x.Kind == syntax.NumberLiteral
	}
	return 0, false
}

// constantsOf returns the lineage of the elements [from, to) of a parameter, or nil.
func constantsOf(values arrow.Array, from, to int64) *lineage {
	if !isListable(values.DataType()) || to-from > maxConstants {
		return nil
	}
	l := &lineage{domain: domainOf(values.DataType()), constants: []*expr.Expr{}}
	for i := int(from); i < int(to); i++ {
		if values.IsNull(i) {
			l.addsNulls = true
		} else {
			l.constants = append(l.constants, literalAt(values, i))
		}
	}
	return l
}

// literalAt returns an element of an array as a literal.
func literalAt(values arrow.Array, i int) *expr.Expr {
	value := array.NewSlice(values, int64(i), int64(i+1))
	defer value.Release()
	return sql.Literal(value)
}

// constantList returns the lineage of a column with the given values, or nil unless they are constants of one domain.
func (a *analysis) constantList(values []syntax.Expr) *lineage {
	all := &lineage{}
	for _, x := range values {
		if literal, ok := x.(*syntax.Literal); ok && literal.Kind == syntax.NullLiteral {
			all.addsNulls = true
			continue
		}
		c := a.constant(x)
		if c == nil || (all.domain != "" && c.domain != all.domain) || len(values) > maxConstants {
			return nil
		}
		all.domain = c.domain
		all.constants = append(all.constants, c.constants...)
		all.addsNulls = all.addsNulls || c.addsNulls
	}
	if all.domain == "" {
		return nil
	}
	return all
}

// listElements returns the lineage of the elements of a constant list, or nil. x may be nil.
func (a *analysis) listElements(x syntax.Expr) *lineage {
	switch x := syntax.Unparen(x).(type) {
	case *syntax.Array:
		return a.constantList(x.Elements)
	case *syntax.Cast:
		return a.listElements(x.X).castTo(castDomain(x, 1))
	case *syntax.Param:
		if list, isList := at(a.relations.parameters, x.Index-1).(*array.List); isList && list.IsValid(0) {
			from, to := list.ValueOffsets(0)
			return constantsOf(list.ListValues(), from, to)
		}
	}
	return nil
}

// constantColumn returns the lineage of a constant or of an unnested constant list, or nil.
func (a *analysis) constantColumn(x syntax.Expr) *lineage {
	if call, isCall := x.(*syntax.Call); isCall && call.Name.Is("unnest") && call.Receiver == nil &&
		len(call.Args) == 1 {
		return a.listElements(call.Args[0]).unprunable(true) // it is padded to the length of another list
	}
	return a.constant(x)
}

func (a *analysis) valuesColumns(values *syntax.Values) (result columnList) {
	column := make([]syntax.Expr, len(values.Rows))
	for i := range values.Rows[0].Values {
		for n, row := range values.Rows {
			column[n] = at(row.Values, i)
		}
		result = append(result, bind.Column[tracedColumn]{
			Name:  "col" + strconv.Itoa(i),
			Value: tracedColumn{lineage: a.constantList(column)},
		})
	}
	return result
}

// functionColumns returns the columns of a table function, before its alias names them.
func (a *analysis) functionColumns(f *syntax.TableFunction) columnList {
	elements := a.constantColumn(f.Call)
	if elements == nil || len(f.Alias.Columns) == 0 {
		return unknownColumns
	}
	columns := columnList{{Value: tracedColumn{lineage: elements}}}
	if f.Ordinality {
		return append(columns, unknownColumns...)
	}
	return columns
}
