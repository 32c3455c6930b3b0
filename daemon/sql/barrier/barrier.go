// Package barrier builds the query that the owner of a view runs on behalf of a reader:
//
//	SELECT name FROM v WHERE id = 7 AND CAST(code AS INT) > 1                  -- the reader
//	SELECT c1, c3, c2 FROM (the view's query) AS v(c1, c2, c3) WHERE c1 = $1   -- the owner
//
// No text or expression of the reader is part of it. See docs/internals/security.md#security-barriers.
package barrier

import (
	"fmt"
	"slices"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// View describes a view that runs as its owner.
type View struct {
	Query  string
	Fields []schema.Field // their ids are their positions, from 1
	Plain  []int          // the indexes of the fields that may be compared; see pushdown.Text.PlainColumns
}

// Select returns a query for some fields of the view, or for a constant if there is none. It returns at least the rows
// that pass filter, which may be nil.
func (v View) Select(fields []schema.Field, filter *index.Pred) (string, wire.Parameters, error) {
	query, ok := syntax.First(v.Query).Tree().(*syntax.Query)
	if !ok {
		return "", nil, fault.Errorf(fault.Internal, "the definition of the view is not a query")
	}

	var aliases []string
	for _, f := range v.Fields {
		aliases = append(aliases, columnName(f.ID))
	}
	conditions := conditionBuilder{types: map[int32]arrow.DataType{}}
	for _, i := range v.Plain {
		conditions.types[v.Fields[i].ID] = v.Fields[i].Type
	}

	from := &syntax.DerivedTable{Query: query, Alias: syntax.NewAlias("v", aliases...)}
	body := &syntax.Select{From: []syntax.FromItem{from}}
	for _, f := range fields {
		body.Items = append(body.Items, &syntax.SelectItem{X: syntax.NewColumn(columnName(f.ID))})
	}
	if len(fields) == 0 {
		body.Items = append(body.Items, syntax.NewItem(syntax.NewBool(true), columnName(0)))
	}
	if filter != nil {
		body.Where = conditions.build(filter, false)
	}
	return syntax.Format(body), conditions.parameters, nil
}

func columnName(field int32) string { return fmt.Sprint("c", field) }

// maxParameters limits the constants that cross the barrier.
const maxParameters = 2000

// conditionBuilder translates the predicate with which a scan would prune. That has only comparisons of unmasked
// columns with constants of their own type, which cannot fail.
type conditionBuilder struct {
	types      map[int32]arrow.DataType // of the fields that may be compared
	parameters wire.Parameters
}

var operators = map[index.PredOp]string{
	index.Eq: "=", index.Ne: "<>", index.Lt: "<", index.Le: "<=", index.Gt: ">", index.Ge: ">=",
}

// build returns a condition that follows from a predicate or from its negation, or nil.
func (b *conditionBuilder) build(p *index.Pred, isNegated bool) (condition syntax.Expr) {
	before := len(b.parameters)
	switch p.Op {
	case index.Not:
		condition = b.build(p.Args[0], !isNegated)
	case index.And, index.Or:
		condition = b.logical(p, isNegated)
	case index.Within:
		from := &index.Pred{Op: index.Ge, Field: p.Field, Keys: p.Keys[:1]}
		to := &index.Pred{Op: index.Lt, Field: p.Field, Keys: p.Keys[1:]}
		condition = b.logical(&index.Pred{Op: index.And, Args: []*index.Pred{from, to}}, isNegated)
	default:
		condition = b.comparison(p)
		if condition != nil && isNegated {
			condition = &syntax.Unary{Op: "NOT", X: condition}
		}
	}
	if condition == nil {
		b.parameters = b.parameters[:before]
	}
	return condition
}

func (b *conditionBuilder) logical(p *index.Pred, isNegated bool) syntax.Expr {
	var operands []syntax.Expr
	for _, arg := range p.Args {
		operands = append(operands, b.build(arg, isNegated))
	}
	if isConjunction := (p.Op == index.And) != isNegated; isConjunction {
		return syntax.And(operands...)
	}
	if slices.Contains(operands, nil) {
		return nil
	}
	return syntax.Or(operands...)
}

func (b *conditionBuilder) comparison(p *index.Pred) syntax.Expr {
	t := b.types[p.Field]
	if t == nil || len(b.parameters)+len(p.Keys) > maxParameters {
		return nil
	}
	var constants []syntax.Expr
	for _, key := range p.Keys {
		value, ok := eval.VecOfKeys(t, [][]byte{key})
		if !ok || !isPortable(value) {
			return nil
		}
		b.parameters = append(b.parameters, value.Array())
		constants = append(constants, &syntax.Param{Index: len(b.parameters)})
	}

	column := syntax.NewColumn(columnName(p.Field))
	switch {
	case p.Op == index.IsNull:
		return &syntax.Is{X: column, Value: "NULL"}
	case p.Op == index.In && len(constants) > 0:
		return &syntax.In{X: column, List: constants}
	case operators[p.Op] != "":
		return syntax.NewBinary(column, operators[p.Op], constants[0])
	}
	return nil
}

// isPortable reports whether a decoded key is a value of its type in both engines. A bound may lie outside the type.
func isPortable(v *eval.Vec) bool {
	const years = 250 // around 1970; even nanoseconds have that range
	isWithin := func(limit int64) bool { return -limit <= v.Ints[0] && v.Ints[0] <= limit }
	switch t := v.Typ.(type) {
	case *arrow.Int8Type, *arrow.Int16Type, *arrow.Int32Type:
		return isWithin(1<<(t.(arrow.FixedWidthDataType).BitWidth()-1) - 1)
	case *arrow.Date32Type:
		return isWithin(years * 365)
	case *arrow.TimestampType:
		return isWithin(int64(years * 365 * 24 * time.Hour / t.Unit.Multiplier()))
	case *arrow.Decimal128Type:
		return v.Decs[0].FitsInPrecision(t.Precision)
	case *arrow.StringType:
		return utf8.ValidString(v.Strs[0])
	case *arrow.Int64Type, *arrow.BooleanType, *schema.UUIDType:
		return true
	}
	return false
}
