package eval

import (
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// predicate binds operations whose result is a boolean.
func (b *Binder) predicate(e *expr.Expr) (Node, error) {
	switch e.Op {
	case expr.And, expr.Or:
		args, err := b.conditions(e.Args)
		if err != nil {
			return nil, err
		}
		if e.Op == expr.And {
			return fold(&AllNode{args}, args...)
		}
		return fold(&anyNode{args}, args...)
	case expr.Not:
		x, err := b.Condition(e.Args[0])
		if err != nil {
			return nil, err
		}
		return fold(&notNode{x}, x)
	case expr.IsNull:
		x, err := b.Bind(e.Args[0])
		if err != nil {
			return nil, err
		}
		return fold(&nullNode{x}, x)
	case expr.Between:
		low, err := b.comparison(expr.Ge, e.Args[0], e.Args[1])
		if err != nil {
			return nil, err
		}
		high, err := b.comparison(expr.Le, e.Args[0], e.Args[2])
		if err != nil {
			return nil, err
		}
		return fold(&AllNode{[]Node{low, high}}, low, high)
	case expr.In:
		return b.in(e)
	case expr.Among:
		return b.among(e)
	case expr.Like, expr.ILike:
		return b.like(e)
	case expr.Eq, expr.Ne, expr.Lt, expr.Le, expr.Gt, expr.Ge:
		return b.comparison(e.Op, e.Args[0], e.Args[1])
	}

	return nil, fault.Errorf(fault.Unsupported, "unknown operation %q", e.Op)
}

// Condition binds e, and returns an error if it is not a boolean.
func (b *Binder) Condition(e *expr.Expr) (Node, error) {
	n, err := b.bindAs(e, arrow.FixedWidthTypes.Boolean)
	if err != nil {
		return nil, err
	}
	if n.Typ().ID() != arrow.BOOL {
		return nil, fault.Errorf(fault.InvalidArgument, "%s is a %s, not a condition", e, schema.TypeText(n.Typ())).
			WithHint("compare it with something, as in %s IS NOT NULL", e)
	}
	return n, nil
}

func (b *Binder) conditions(list []*expr.Expr) ([]Node, error) {
	out := make([]Node, len(list))
	for i, e := range list {
		var err error
		out[i], err = b.Condition(e)
		if err != nil {
			return nil, err
		}
	}
	return out, nil
}

var mirrored = map[expr.Op]expr.Op{
	expr.Eq: expr.Eq, expr.Ne: expr.Ne, expr.Lt: expr.Gt, expr.Le: expr.Ge, expr.Gt: expr.Lt, expr.Ge: expr.Le,
}

// comparison binds x op y. A literal is converted to the type of the other side without
// rounding: int_col < 2.5 becomes int_col <= 2.
func (b *Binder) comparison(op expr.Op, xe, ye *expr.Expr) (Node, error) {
	if literalOf(xe) != nil && literalOf(ye) == nil {
		return b.comparison(mirrored[op], ye, xe)
	}
	x, err := b.Bind(xe)
	if err != nil {
		return nil, err
	}
	lit := literalOf(ye)
	if lit == nil {
		return b.compareNodes(op, x, xe, ye)
	}
	return compareLiteral(op, x, xe, lit)
}

// compareNodes binds a comparison whose right side is not a literal. An operand that folds to a constant is treated like a
// literal.
func (b *Binder) compareNodes(op expr.Op, x Node, xe, ye *expr.Expr) (Node, error) {
	y, err := b.Bind(ye)
	if err != nil {
		return nil, err
	}
	if c, ok := x.(*ConstNode); ok && constantLiteral(c) != nil && !isConst(y) {
		return compareLiteral(mirrored[op], y, ye, constantLiteral(c))
	}
	if c, ok := y.(*ConstNode); ok && constantLiteral(c) != nil && compares(x.Typ(), y.Typ()) {
		return compareLiteral(op, x, xe, constantLiteral(c))
	}
	if !compares(x.Typ(), y.Typ()) {
		return nil, fault.Errorf(fault.InvalidArgument, "%s (%s) and %s (%s) cannot be compared", xe, schema.TypeText(x.Typ()), ye, schema.TypeText(y.Typ())).
			WithHint("cast one of them, as in CAST(%s AS %s)", ye, schema.TypeText(x.Typ()))
	}
	return fold(&CmpNode{op, x, y}, x, y)
}

func isConst(n Node) bool {
	_, ok := n.(*ConstNode)
	return ok
}

// constantLiteral returns a computed constant as a literal, or nil if a literal cannot hold
// its type exactly.
func constantLiteral(c *ConstNode) *expr.Value {
	if c.V.Null(0) {
		return &expr.Value{Kind: expr.Null}
	}
	kind := expr.Number
	switch t := c.V.Typ; {
	case t.ID() == arrow.DATE32:
		kind = expr.Date
	case t.ID() == arrow.TIMESTAMP:
		kind = expr.Timestamp
	case t.ID() == arrow.STRING:
		kind = expr.String
	case PhysicalOf(t) == PhysicalFloat || PhysicalOf(t) == PhysicalBool || PhysicalOf(t) == PhysicalStr || isTemporal(t):
		return nil
	}
	return &expr.Value{Kind: kind, Text: TextOf(c.V)(0)}
}

func compareLiteral(op expr.Op, x Node, xe *expr.Expr, lit *expr.Value) (Node, error) {
	if Family(x.Typ()) == "" {
		return nil, fault.Errorf(fault.Unsupported, "%s: values of type %s cannot be compared", xe, schema.TypeText(x.Typ()))
	}
	if lit.Kind == expr.Null {
		return &ConstNode{Nulls(arrow.FixedWidthTypes.Boolean, 1)}, nil
	}
	p, err := toDomain(lit, x.Typ())
	if err != nil {
		return nil, cannotCompare(x, xe, lit, err)
	}
	return compareDomainValue(op, x, p)
}

func cannotCompare(x Node, xe *expr.Expr, lit *expr.Value, err error) error {
	e := fault.Errorf(fault.InvalidArgument, "%s (%s) cannot be compared with %s: %w", xe, schema.TypeText(x.Typ()), lit, err)
	if PhysicalOf(x.Typ()) == PhysicalStr && lit.Kind == expr.Number {
		return e.WithHint("write '%s', or CAST(%s AS BIGINT)", lit.Text, xe)
	}
	return e
}

// compareDomainValue binds the comparison of x with a literal, which may lie between two values of x's type, or outside its
// range.
func compareDomainValue(op expr.Op, x Node, p domainValue) (Node, error) {
	less := op == expr.Lt || op == expr.Le
	switch p.rel {
	case belowAll:
		return fold(&outOfRangeNode{x, op == expr.Gt || op == expr.Ge || op == expr.Ne}, x)
	case aboveAll:
		return fold(&outOfRangeNode{x, less || op == expr.Ne}, x)
	case justAbove:
		switch {
		case op == expr.Eq || op == expr.Ne:
			return fold(&outOfRangeNode{x, op == expr.Ne}, x)
		case less:
			op = expr.Le
		default:
			op = expr.Gt
		}
	}

	return fold(&CmpNode{op, x, &ConstNode{p.value}}, x)
}

func (b *Binder) in(e *expr.Expr) (Node, error) {
	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}

	in := newInNode(x)
	beside := []Node{}
	for _, a := range e.Args[1:] {
		lit := literalOf(a)
		if lit == nil || lit.Kind == expr.Null || Family(x.Typ()) == "" {
			n, err := b.comparison(expr.Eq, e.Args[0], a)
			if err != nil {
				return nil, err
			}
			beside = append(beside, n)
			continue
		}
		p, err := toDomain(lit, x.Typ())
		if err != nil {
			return nil, cannotCompare(x, e.Args[0], lit, err)
		}
		if p.rel == exactly {
			in.add(p.value)
		}
	}

	if len(beside) == 0 {
		return fold(in, x)
	}

	all := append([]Node{in}, beside...)
	return fold(&anyNode{all}, append(slices.Clone(beside), x)...)
}

func (b *Binder) like(e *expr.Expr) (Node, error) {
	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}

	lit := literalOf(e.Args[1])
	switch {
	case x.Typ().ID() != arrow.STRING:
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %s is a %s, but LIKE needs a string", e, e.Args[0], schema.TypeText(x.Typ())).
			WithHint("CAST(%s AS VARCHAR) LIKE …", e.Args[0])
	case lit != nil && lit.Kind == expr.Null:
		return &ConstNode{Nulls(arrow.FixedWidthTypes.Boolean, 1)}, nil
	case lit == nil || lit.Kind != expr.String:
		return nil, fault.Errorf(fault.Unsupported, "%s: the pattern of LIKE must be a string literal", e)
	}

	n, err := newLikeNode(x, lit.Text, e.Op == expr.ILike)
	if err != nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %w", e, err)
	}

	return fold(n, x)
}
