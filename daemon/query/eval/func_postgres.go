package eval

import (
	"errors"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// postgresFunction binds one of pgmath.Functions. It uses a cast or an operator where that has the same results,
// because those work on encoded columns and in vectorized aggregates.
func (b *Binder) postgresFunction(e *expr.Expr) (Node, error) {
	args, err := b.operands(e.Args)
	if err != nil {
		return nil, err
	}

	f, err := pgmath.Bind(e.Name, Convert(args, postgresArgumentType)...)
	switch {
	case err == nil && f.Apply == nil:
		return args[0], nil
	case err != nil || FamilyOf(f.Type) != Numbers:
		return nil, unsupported(e, "does not support these types")
	case slices.ContainsFunc(args, IsNull):
		return nullOf(f.Type), nil
	case f.IsCast:
		return b.Cast(args[0], f.Type)
	}

	op := equivalentOperator(e.Name, f.Type)
	if op == "" {
		return b.fold(&postgresNode{f, args, e})
	}
	if !isDecimal(f.Type) {
		args, err = b.castAll(args, f.Type)
		if err != nil {
			return nil, err
		}
	}
	return b.fold(&ArithNode{op, args[0], args[1], f.Type, e})
}

func postgresArgumentType(n Node) arrow.DataType {
	if isUntypedNull(n) {
		return arrow.Null
	}
	return n.Typ()
}

// equivalentOperator returns the operator of an ArithNode that computes a function with the result type t, or "". A
// product with a long fraction may be rounded, and rarely fits the 64 bits for which ArithNode is fast.
func equivalentOperator(name string, t arrow.DataType) expr.Op {
	switch {
	case name == pgmath.Multiply && ScaleOf(t) < pgmath.QuotientScale:
		return expr.Mul
	case name == pgmath.Divide && IsInteger(t):
		return expr.IntDiv
	case name == pgmath.Divide && !isDecimal(t):
		return expr.Div
	}
	return ""
}

// checkFloats returns the error that PostgreSQL raises instead of an infinite or undefined result.
func (a *ArithNode) checkFloats(x, y, out *Vec, live Bits) error {
	for i, result := range out.Floats {
		if result*0 == 0 { // it is finite
			continue
		}
		err := pgmath.CheckFloat(x.Floats[i&x.Step()], y.Floats[i&y.Step()], result, a.Op == expr.Div)
		if err != nil && isLive(out, i, live) {
			return postgresError(err, a.e, a.T)
		}
	}
	return nil
}

// postgresError adds the expression to an error of package pgmath.
func postgresError(err error, e *expr.Expr, t arrow.DataType) error {
	switch {
	case errors.Is(err, pgmath.ErrOverflow):
		return Overflow(e.String(), t)
	case errors.Is(err, pgmath.ErrDivisionByZero):
		return divisionByZero(e)
	}
	return err
}

// postgresNode computes a function of one or two arguments row by row.
type postgresNode struct {
	f    pgmath.Function
	args []Node
	e    *expr.Expr // for errors
}

func (p *postgresNode) Typ() arrow.DataType { return p.f.Type }

func (p *postgresNode) Eval(b *Batch, live Bits) (*Vec, error) {
	if v := lookUp(p, b); v != nil {
		return v, nil
	}
	x, y, err := p.evalArguments(b, live)
	if err != nil {
		return nil, err
	}

	out, n := result(p.f.Type, x, y)
	out.Alloc(n)
	readX := x.Reader()
	readY := y.Reader()
	write := out.Writer()
	for i := range n {
		if out.Null(i) {
			continue
		}
		v, err := p.f.Apply(readX(i&x.Step()), readY(i&y.Step()))
		if err == nil {
			write(i, v)
		} else if isLive(out, i, live) {
			return nil, postgresError(err, p.e, p.f.Type)
		}
	}
	out.addNarrow()
	return out, nil
}

// evalArguments returns a single argument twice.
func (p *postgresNode) evalArguments(b *Batch, live Bits) (x, y *Vec, err error) {
	if len(p.args) == 2 {
		return evalPair(p.args[0], p.args[1], b, live)
	}
	x, err = p.args[0].Eval(b, live)
	return x, x, err
}
