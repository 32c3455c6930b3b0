package pgmath

import (
	"errors"
	"math/big"
	"math/rand/v2"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

// randomDecimal prefers the digits that cause ties and carries.
func randomDecimal(r *rand.Rand, t *arrow.Decimal128Type) convert.Value {
	var n decimal128.Num
	for range 1 + r.Int32N(t.Precision) {
		digit := []uint64{0, 0, 2, 5, 9, r.Uint64N(10)}[r.IntN(6)]
		n = n.Mul(tenTo(1)).Add(decimal128.FromU64(digit))
	}
	if r.IntN(2) == 0 {
		n = n.Negate()
	}
	return convert.Decimal(n)
}

func randomType(r *rand.Rand) *arrow.Decimal128Type {
	precision := 1 + r.Int32N(maxDigits)
	return decimalType(precision, r.Int32N(precision+1))
}

func rational(v convert.Value, t arrow.DataType) *big.Rat {
	return new(big.Rat).SetFrac(v.Decimal().BigInt(), tenTo(asDecimal(t).Scale).BigInt())
}

// isRounded reports whether a result is the nearest value of its type, or an overflow if there is none.
func isRounded(got convert.Value, err error, t arrow.DataType, exact *big.Rat) bool {
	d := asDecimal(t)
	want, _ := new(big.Rat).SetString(exact.FloatString(int(d.Scale)))
	if limit := rational(convert.Decimal(tenTo(d.Precision)), t); new(big.Rat).Abs(want).Cmp(limit) >= 0 {
		return errors.Is(err, ErrOverflow)
	}
	return err == nil && rational(got, t).Cmp(want) == 0
}

func TestOperatorsAgreeWithRationals(t *testing.T) {
	r := rand.New(rand.NewPCG(1, 2))
	for range 10_000 {
		xType := randomType(r)
		yType := randomType(r)
		xValue := randomDecimal(r, xType)
		yValue := randomDecimal(r, yType)
		x := rational(xValue, xType)
		y := rational(yValue, yType)
		if y.Sign() == 0 {
			continue
		}

		quotient := new(big.Rat).Quo(x, y)
		whole := new(big.Rat).SetInt(new(big.Int).Quo(quotient.Num(), quotient.Denom()))
		for name, want := range map[string]*big.Rat{
			Multiply: new(big.Rat).Mul(x, y),
			Divide:   quotient,
			Div:      whole,
			Modulo:   new(big.Rat).Sub(x, new(big.Rat).Mul(whole, y)),
		} {
			f, err := Bind(name, xType, yType)
			if err != nil {
				t.Fatal(err)
			}
			if got, err := f.Apply(xValue, yValue); !isRounded(got, err, f.Type, want) {
				t.Fatalf("%s(%s, %s) = %s of type %s, %v; want %s",
					name, x, y, rational(got, f.Type), f.Type, err, want)
			}
		}
	}
}

// TestExactVariance uses that the sample variance of two values is half of their squared distance.
func TestExactVariance(t *testing.T) {
	r := rand.New(rand.NewPCG(3, 4))
	for range 2_000 {
		argument := randomType(r)
		x := randomDecimal(r, argument)
		y := randomDecimal(r, argument)
		var m, other ExactMoments
		m.Add(x.Decimal())
		other.Add(y.Decimal())
		m.Merge(&other)

		distance := new(big.Rat).Sub(rational(x, argument), rational(y, argument))
		half := new(big.Rat).Mul(distance.Abs(distance), big.NewRat(1, 2))
		for op, want := range map[expr.Op]*big.Rat{expr.StddevPop: half, expr.VarSamp: distance.Mul(distance, half)} {
			if got, _, err := m.Result(op, argument); !isRounded(got, err, AggregateType(op, argument), want) {
				t.Fatalf("%s of %v and %v of type %s = %v, %v; want %s", op, x, y, argument, got, err, want)
			}
		}
	}
}
