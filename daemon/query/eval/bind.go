package eval

import (
	"errors"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Binder compiles expressions into typed nodes that refer to the columns of a batch.
type Binder struct {
	// Column looks up a column by its exact name, as returned by Resolver.
	Column func(name string) (*ColNode, error)
	// Known maps the text of already computed expressions, namely GROUP BY keys and aggregates, to their batch columns.
	Known map[string]*ColNode
}

// Bind compiles e, folding constant expressions. A literal that is not combined with a column gets its default type, such as
// int64.
func (b *Binder) Bind(e *expr.Expr) (Node, error) {
	if len(b.Known) > 0 {
		if col, ok := b.Known[e.String()]; ok {
			return col, nil
		}
	}

	switch e.Op {
	case expr.Column:
		return b.Column(e.Name)
	case expr.Literal:
		return literalNode(e)
	case expr.Add, expr.Sub, expr.Mul, expr.Div, expr.Mod:
		return b.arithmetic(e)
	case expr.Neg:
		return b.negative(e)
	case expr.Cast:
		return b.cast(e)
	case expr.Call:
		return b.call(e)
	case expr.Star:
		return nil, fault.Errorf(fault.InvalidArgument, "* is only allowed in count(*), or alone as the select list")
	}

	if e.Op.IsAggregate() {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: an aggregate is not allowed inside another aggregate, in WHERE or in GROUP BY", e).
			WithHint("filter aggregates with HAVING")
	}

	return b.predicate(e)
}

// bindAs compiles an expression like Bind, but gives a literal the type t.
func (b *Binder) bindAs(e *expr.Expr, t arrow.DataType) (Node, error) {
	lit := literalOf(e)
	if lit == nil {
		return b.Bind(e)
	}
	v, err := exactValue(lit, t)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	return &ConstNode{v}, nil
}

// literalOf returns the value of e if it is a literal, possibly negated, or nil.
func literalOf(e *expr.Expr) *expr.Value {
	switch {
	case e.Op == expr.Literal:
		return e.Lit
	case e.Op != expr.Neg:
		return nil
	}
	inner := literalOf(e.Args[0])
	if inner == nil || inner.Kind != expr.Number {
		return nil
	}
	if text, ok := strings.CutPrefix(inner.Text, "-"); ok {
		return &expr.Value{Kind: expr.Number, Text: text}
	}
	return &expr.Value{Kind: expr.Number, Text: "-" + strings.TrimPrefix(inner.Text, "+")}
}

func literalNode(e *expr.Expr) (Node, error) {
	lit := literalOf(e)
	t, err := naturalType(lit)
	if err != nil {
		return nil, badLiteral(err)
	}
	v, err := exactValue(lit, t)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%w", err)
	}
	return &ConstNode{v}, nil
}

// badLiteral marks err as an invalid argument, unless it has a code already.
func badLiteral(err error) error {
	var e *fault.Error
	if errors.As(err, &e) {
		return e
	}
	return fault.Errorf(fault.InvalidArgument, "%w", err)
}

// fold evaluates n at bind time if all operands are constants (constant folding).
func fold(n Node, operands ...Node) (Node, error) {
	for _, o := range operands {
		if _, ok := o.(*ConstNode); !ok {
			return n, nil
		}
	}
	v, err := n.Eval(&Batch{N: 1}, nil)
	if err != nil {
		return nil, err
	}
	c := *v
	c.One = true
	return &ConstNode{&c}, nil
}

func (b *Binder) arithmetic(e *expr.Expr) (Node, error) {
	x, y, err := b.operands(e.Op, e.Args[0], e.Args[1])
	if err != nil {
		return nil, err
	}
	t := arithType(e.Op, x.Typ(), y.Typ())
	if t == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %s is not defined for %s and %s", e, e.Op, schema.TypeText(x.Typ()), schema.TypeText(y.Typ())).
			WithHint("cast the operands, as in CAST(x AS BIGINT)")
	}
	return fold(&ArithNode{e.Op, x, y, t, e}, x, y)
}

// operands binds the two sides of an arithmetic operation. A literal gets a type that suits
// the other side.
func (b *Binder) operands(op expr.Op, xe, ye *expr.Expr) (x, y Node, err error) {
	xl := literalOf(xe)
	yl := literalOf(ye)
	if xl != nil && (yl == nil || isNull(xl) && !isNull(yl)) {
		y, x, err = b.operands(op, ye, xe)
		return x, y, err
	}

	if isNull(xl) {
		null := &ConstNode{Nulls(arrow.PrimitiveTypes.Int64, 1)}
		return null, null, nil
	}

	x, err = b.Bind(xe)
	if err != nil {
		return nil, nil, err
	}

	if yl == nil {
		y, err = b.Bind(ye)
		return x, y, err
	}

	t, err := literalTypeBeside(op, yl, x.Typ())
	if err != nil {
		return nil, nil, badLiteral(err)
	}

	y, err = b.bindAs(ye, t)
	return x, y, err
}

// literalTypeBeside returns a literal's type in arithmetic with an operand of type t: t if the literal fits, otherwise the
// literal's default type.
func literalTypeBeside(op expr.Op, lit *expr.Value, t arrow.DataType) (arrow.DataType, error) {
	switch {
	case isNull(lit) && (Family(t) == "number" || t.ID() == arrow.DATE32 && op == expr.Sub):
		return t, nil
	case isNull(lit) && t.ID() == arrow.DATE32:
		return arrow.PrimitiveTypes.Int64, nil
	}

	if lit.Kind != expr.Number {
		return naturalType(lit)
	}

	switch PhysicalOf(t) {
	case PhysicalFloat, PhysicalUint:
		if _, err := exactValue(lit, t); err == nil {
			return t, nil
		}
	case PhysicalDec:
		if n, ok := ParseNumber(lit.Text); ok && n.plain {
			if precision, scale := n.shape(); precision <= MaxDigits {
				return DecimalType(precision, scale), nil
			}
		}
	}

	return naturalType(lit)
}

func isNull(lit *expr.Value) bool { return lit != nil && lit.Kind == expr.Null }

func (b *Binder) negative(e *expr.Expr) (Node, error) {
	if isNull(literalOf(e.Args[0])) {
		return &ConstNode{Nulls(arrow.PrimitiveTypes.Int64, 1)}, nil
	}

	if lit := literalOf(e); lit != nil {
		return literalNode(e)
	}

	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}

	if Family(x.Typ()) != "number" {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: a %s cannot be negated", e, schema.TypeText(x.Typ()))
	}

	switch PhysicalOf(x.Typ()) {
	case PhysicalInt: // -(-128) of an int8 is an int64
		x = &castNode{x, arrow.PrimitiveTypes.Int64}
	case PhysicalUint:
		x = &castNode{x, DecimalType(digitsOf(x.Typ()), 0)}
	}

	return fold(&negNode{x: x, e: e}, x)
}

func (b *Binder) cast(e *expr.Expr) (Node, error) {
	t, err := schema.ParseType(e.Name)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", e, err)
	}

	if err := checkZone(t); err != nil {
		return nil, err
	}

	if lit := literalOf(e.Args[0]); lit != nil && lit.Kind == expr.Null {
		return &ConstNode{Nulls(t, 1)}, nil
	}

	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}

	if err := checkZone(x.Typ()); err != nil {
		return nil, err
	}

	if !castable(x.Typ(), t) {
		return nil, fault.Errorf(fault.Unsupported, "%s: cannot cast %s to %s", e, schema.TypeText(x.Typ()), schema.TypeText(t))
	}

	if zone, _ := zoneOf(x.Typ()); t.ID() == arrow.DATE32 && x.Typ().ID() == arrow.TIMESTAMP {
		return fold(&dateNode{x, zone}, x) // the same day as in its text
	}

	return fold(&castNode{x, t}, x)
}

func checkZone(t arrow.DataType) error {
	if _, err := zoneOf(t); err != nil {
		return fault.Errorf(fault.InvalidArgument, "time zone of type %s: %w", schema.TypeText(t), err)
	}
	return nil
}

// bindCommonType binds two expressions and casts them to a common type. The expression e is
// only for errors.
func (b *Binder) bindCommonType(e, xe, ye *expr.Expr) (x, y Node, err error) {
	x, y, err = b.bindPair(xe, ye)
	if err != nil {
		return nil, nil, err
	}
	t := commonType(x.Typ(), y.Typ())
	if t == nil {
		return nil, nil, fault.Errorf(fault.InvalidArgument, "%s: %s and %s have no common type", e, schema.TypeText(x.Typ()), schema.TypeText(y.Typ())).
			WithHint("cast one of them")
	}
	x, err = fold(&castNode{x, t}, x)
	if err != nil {
		return nil, nil, err
	}
	y, err = fold(&castNode{y, t}, y)
	return x, y, err
}

// bindPair binds two expressions. A literal takes the type of the other expression if that type can represent it.
func (b *Binder) bindPair(xe, ye *expr.Expr) (x, y Node, err error) {
	xl := literalOf(xe)
	yl := literalOf(ye)
	if xl != nil && (yl == nil || isNull(xl) && !isNull(yl)) {
		y, x, err = b.bindPair(ye, xe)
		return x, y, err
	}

	x, err = b.Bind(xe)
	if err != nil {
		return nil, nil, err
	}

	if yl != nil {
		if v, err := exactValue(yl, x.Typ()); err == nil {
			return x, &ConstNode{v}, nil
		}
	}

	y, err = b.Bind(ye)
	return x, y, err
}

// commonType returns a type that holds the values of both types, or nil.
func commonType(x, y arrow.DataType) arrow.DataType {
	xl := PhysicalOf(x)
	switch {
	case arrow.TypeEqual(x, y) && xl != PhysicalNested:
		return x
	case !compares(x, y):
		return nil
	case Family(x) == "number":
		return commonNumber(x, y)
	case Family(x) == "date or timestamp":
		return commonTimestamp(x, y)
	}
	return nil
}

func commonNumber(x, y arrow.DataType) arrow.DataType {
	xl := PhysicalOf(x)
	yl := PhysicalOf(y)
	switch {
	case xl == PhysicalFloat || yl == PhysicalFloat:
		return widerFloat(x, y)
	case xl == PhysicalInt && yl == PhysicalInt:
		return arrow.PrimitiveTypes.Int64
	}
	xd := asDecimalType(x)
	yd := asDecimalType(y)
	scale := max(xd.Scale, yd.Scale)
	return DecimalType(max(xd.Precision-xd.Scale, yd.Precision-yd.Scale)+scale, scale)
}

func commonTimestamp(x, y arrow.DataType) arrow.DataType {
	xt, xOk := x.(*arrow.TimestampType)
	yt, yOk := y.(*arrow.TimestampType)
	switch {
	case !xOk:
		return y
	case !yOk:
		return x
	}
	t := &arrow.TimestampType{Unit: max(xt.Unit, yt.Unit), TimeZone: xt.TimeZone}
	if t.TimeZone == "" {
		t.TimeZone = yt.TimeZone
	}
	return t
}
