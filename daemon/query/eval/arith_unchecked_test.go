package eval

import (
	"math"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
)

// TestUncheckedAgainstChecked uses operands near the powers of two, where the two paths would differ.
func TestUncheckedAgainstChecked(t *testing.T) {
	random := rand.New(rand.NewPCG(1, 120))
	types := []arrow.DataType{arrow.PrimitiveTypes.Int8, arrow.PrimitiveTypes.Uint32, arrow.PrimitiveTypes.Int64}
	ops := []expr.Op{expr.Add, expr.Sub, expr.Mul, expr.Mod, expr.IntDiv}
	operand := func(typ arrow.DataType) *Vec {
		lo, hi := Limits(typ)
		v := &Vec{Typ: typ, N: 2, Ints: make([]int64, 2)}
		for i := range v.Ints {
			near := int64(math.MaxInt64)>>random.IntN(64) + int64(random.IntN(5)) - 2
			v.Ints[i] = min(max(near*int64(1-2*(random.IntN(4)/3)), lo), hi)
		}
		if random.IntN(2) == 0 {
			v.One = true
			v.Ints = v.Ints[:1]
		}
		return v
	}

	taken := map[expr.Op]int{}
	for range 100_000 {
		a := &ArithNode{Op: ops[random.IntN(len(ops))], T: types[random.IntN(len(types))]}
		x := operand(a.T)
		y := operand(a.T)
		_, n := result(a.T, x, y)
		out := make([]int64, n)
		if !a.evalUnchecked(x, y, out) {
			continue
		}
		taken[a.Op]++
		for i, got := range out {
			if want, fits := a.intOp()(x.Ints[i&x.Step()], y.Ints[i&y.Step()]); got != want || !fits {
				t.Fatalf("%v %v %v as %s: got %d; want %d, which fits: %v", x.Ints, a.Op, y.Ints, a.T, got, want, fits)
			}
		}
	}
	if len(taken) != len(ops) {
		t.Errorf("only some operators took the fast path: %v", taken)
	}
}
