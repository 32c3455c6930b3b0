package eval

import (
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/index"
)

// drift bounds f(x) - x, in microseconds, for a function of timestamps. A comparison of f(x) with a constant then
// prunes by x:
//
//	date_trunc('hour', ts) = '10:00'    is false for ts < '10:00' and for ts > '11:00'
//
// Unlike an inverse function, this needs no monotonicity, which changes of a zone's offset break.
type drift struct{ least, most int64 }

const (
	maxDriftDays  = 1_000_000
	maxPrunedTime = 1 << 62 // no drift overflows from here; about 146,000 years from 1970
)

// comparePred returns the index predicate of f(x) op k. It is opaque for values of x near k, and for values for which f
// may fail.
func (f *funcNode) comparePred(op expr.Op, k *Vec) *index.Pred {
	if f.inPred != nil && op == expr.Eq && !k.Null(0) {
		return f.inPred(k.Ints)
	}
	if f.drift == nil || k.Null(0) || !within(k.Ints, -maxPrunedTime, maxPrunedTime) {
		return unknown
	}

	operand := func(op expr.Op, v int64) *index.Pred { return PredOf(compareConstant(op, f.x, intOf(v, f.t).V)) }
	below := andPred(operand(expr.Ge, -maxPrunedTime), operand(expr.Lt, k.Ints[0]-f.drift.most))
	above := andPred(operand(expr.Gt, k.Ints[0]-f.drift.least), operand(expr.Le, maxPrunedTime))
	result := func(holds bool) *index.Pred {
		if holds {
			return &index.Pred{Op: index.Always}
		}
		return &index.Pred{Op: index.Never}
	}
	ifBelow := result(op == expr.Lt || op == expr.Le || op == expr.Ne)
	ifAbove := result(op == expr.Gt || op == expr.Ge || op == expr.Ne)
	return choosePred(below, ifBelow, choosePred(above, ifAbove, unknown))
}

// choosePred returns the predicate that is then for the rows that satisfy condition, and otherwise for the rest.
func choosePred(condition, then, otherwise *index.Pred) *index.Pred {
	negated := &index.Pred{Op: index.Not, Args: []*index.Pred{condition}}
	return &index.Pred{Op: index.Or, Args: []*index.Pred{andPred(condition, then), andPred(negated, otherwise)}}
}

func andPred(x, y *index.Pred) *index.Pred {
	return &index.Pred{Op: index.And, Args: []*index.Pred{x, y}}
}
