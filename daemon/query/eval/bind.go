package eval

import (
	"cmp"
	"context"
	"fmt"
	"time"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
)

// Binder compiles expressions into typed nodes that refer to the columns of a batch. The nodes compute DuckDB's values,
// types and errors. An expression for which they would not is rejected here, before any row is read.
type Binder struct {
	// Ctx interrupts binding and constant folding. It may be nil.
	Ctx context.Context

	// Column looks up a column by its exact name, as returned by Resolver.
	Column func(name string) (*ColNode, error)

	// Mask returns the node that replaces a column, or nil if the column has no mask. It may be nil.
	Mask func(name string) (Node, error)

	// Stored binds the paths into columns without a mask; nil: a path is computed from its column.
	Stored StoredColumns

	// Rank binds a call of a ranking function; nil: such calls are refused.
	Rank func(call *expr.Expr) (Node, error)

	// Known maps the text of already computed expressions, namely GROUP BY keys and aggregates, to their batch columns.
	Known map[string]*ColNode

	// Joins are the small sides of the query's joins, by name.
	Joins map[string]*Join

	// Zone is the session's time zone; nil: UTC.
	Zone *time.Location

	// ExactDecimals refuses implicit casts to a decimal that may round.
	ExactDecimals bool

	// Now is the value of now(); zero: the function is refused.
	Now time.Time

	// Lazy defers the error of a constant expression, such as CAST('x' AS INTEGER), until a row needs its value.
	Lazy bool
}

func (b *Binder) zone() *time.Location { return cmp.Or(b.Zone, time.UTC) }

// Bind compiles e, folding constant expressions. A plain column keeps its stored type.
func (b *Binder) Bind(e *expr.Expr) (Node, error) {
	if err := interrupted(b.Ctx); err != nil {
		return nil, err
	}
	if len(b.Known) > 0 {
		if col, ok := b.Known[e.String()]; ok {
			return col, nil
		}
	}

	switch e.Op {
	case expr.Column:
		return b.column(e.Name)
	case expr.Literal:
		return b.literal(e)
	case expr.Add, expr.Sub, expr.Mul, expr.Div, expr.IntDiv, expr.Mod:
		return b.arithmetic(e)
	case expr.Concat:
		return b.concat(e)
	case expr.Subscript:
		return b.nestedPath(e)
	case expr.Neg, expr.Pos:
		return b.sign(e)
	case expr.Cast:
		return b.explicitCast(e)
	case expr.Case:
		return b.bindCase(e)
	case expr.Call:
		return b.call(e)
	case expr.Lookup:
		return b.lookup(e)
	case expr.Match:
		return b.match(e)
	case expr.Star:
		return nil, fault.Errorf(fault.InvalidArgument, "* is only allowed in count(*), or alone as the select list")
	}

	if e.Op.IsAggregate() {
		return nil, fault.Errorf(fault.InvalidArgument,
			"%s: an aggregate is not allowed inside another aggregate, in WHERE or in GROUP BY", e).
			WithHint("filter aggregates with HAVING")
	}
	return b.predicate(e)
}

func (b *Binder) column(name string) (Node, error) {
	if masked, err := b.mask(name); masked != nil || err != nil {
		return masked, err
	}
	return b.Column(name)
}

func (b *Binder) mask(name string) (Node, error) {
	if b.Mask == nil {
		return nil, nil
	}
	return b.Mask(name)
}

// Result is like Bind for a value that is returned or grouped. As in tarn-sqld, a NULL without a type is a VARCHAR
// then.
func (b *Binder) Result(e *expr.Expr) (Node, error) {
	n, err := b.Bind(e)
	if isUntypedNull(n) {
		return nullOf(varchar), err
	}
	return n, err
}

// operand is like Bind, but converts a stored type that DuckDB lacks, such as FLOAT16.
func (b *Binder) operand(e *expr.Expr) (Node, error) {
	n, err := b.Bind(e)
	if err != nil {
		return nil, err
	}
	if t := operandType(n.Typ()); t != n.Typ() {
		return b.Cast(n, t)
	}
	return n, nil
}

func (b *Binder) operands(list []*expr.Expr) ([]Node, error) { return mapAll(list, b.operand) }

// mapAll applies f to each element, up to the first error.
func mapAll[T any](list []T, f func(T) (Node, error)) ([]Node, error) {
	out := make([]Node, len(list))
	for i, v := range list {
		var err error
		out[i], err = f(v)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

// fold evaluates n at bind time if all its operands are constants (constant folding).
func (b *Binder) fold(n Node) (Node, error) {
	for _, o := range Operands(n) {
		if !isConst(o) {
			return n, nil
		}
	}

	v, err := n.Eval(&Batch{Ctx: b.Ctx, N: 1}, nil)
	switch {
	case err != nil && b.Lazy:
		return n, nil
	case err != nil:
		return nil, err
	}

	c := *v
	c.Typ = n.Typ()
	c.One = true
	c.Decimals()
	return &ConstNode{V: &c}, nil
}

// foldInfallible is like fold for a comparison or a choice. It leaves n unfolded if the statement is canceled.
func (b *Binder) foldInfallible(n Node) Node {
	if folded, err := b.fold(n); err == nil {
		return folded
	}
	return n
}

func isConst(n Node) bool {
	_, ok := n.(*ConstNode)
	return ok
}

// IsNull reports whether n is a null constant of any type.
func IsNull(n Node) bool {
	c, ok := n.(*ConstNode)
	return ok && c.V.Null(0)
}

func nullOf(t arrow.DataType) *ConstNode { return &ConstNode{V: Nulls(t, 1)} }

// null is the literal NULL.
var null = &ConstNode{V: Nulls(integer, 1), literal: untypedNull}

// unsupported returns the error for an expression that only DuckDB can compute, or reject.
func unsupported(e *expr.Expr, format string, args ...any) error {
	return fault.Errorf(fault.Unsupported, "%s: the node's engine %s", e, fmt.Sprintf(format, args...))
}

// explicitCast binds CAST(x AS type).
func (b *Binder) explicitCast(e *expr.Expr) (Node, error) {
	t, err := parseType(e.Name)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", e, err)
	}
	if of := e.Args[0]; of.Op == expr.Call && of.Name == "json_extract" && len(of.Args) == 2 {
		return b.jsonNumber(of, t)
	}

	x, err := b.operand(e.Args[0])
	if err != nil {
		return nil, err
	}
	return b.Cast(x, preciseType(x, t))
}

// Cast returns a node that converts x to type t.
func (b *Binder) Cast(x Node, t arrow.DataType) (Node, error) {
	c, constant := x.(*ConstNode)
	switch {
	case IsNull(x) && (FamilyOf(t) != Opaque || t.ID() == x.Typ().ID()):
		return nullOf(t), nil
	case sameType(x.Typ(), t) && constant:
		return &ConstNode{V: c.V}, nil
	case sameType(x.Typ(), t):
		return x, nil
	case literalKindOf(x) == stringLiteral && convert.DropsOffset(c.V.Strs[0], t):
		return b.applyOffset(c.V.Strs[0], t)
	case !castable(x, t):
		return nil, fault.Errorf(fault.Unsupported, "the node's engine cannot cast %s to %s", describe(x), TypeText(t))
	}
	return b.fold(&CastNode{X: x, T: t, zone: b.zone()})
}

func (b *Binder) castAll(nodes []Node, t arrow.DataType) ([]Node, error) {
	return mapAll(nodes, func(n Node) (Node, error) { return b.Cast(n, t) })
}

// describe returns the text of a string constant, or else the type of n.
func describe(n Node) string {
	if c, ok := n.(*ConstNode); ok && c.V.Typ.ID() == arrow.STRING {
		return fmt.Sprintf("%.80q", c.V.Strs[0])
	}
	return TypeText(n.Typ())
}
