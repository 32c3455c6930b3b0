package pgmath

import (
	"math"
	"math/big"
	"math/bits"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/decimal128"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
)

// degreesOfFreedom returns the divisor of a variance. The result is null unless it is positive.
func degreesOfFreedom(op expr.Op, count int64) int64 {
	if op == expr.VarSamp || op == expr.StddevSamp {
		return count - 1
	}
	return count
}

func isDeviation(op expr.Op) bool { return op == expr.StddevPop || op == expr.StddevSamp }

// Moments is the state of a variance of floats. Rows are added by Welford's method, and states are merged by the
// parallel algorithm of Chan, Golub and LeVeque. Unlike sums of squares, both are accurate for large means. The zero
// value has no rows.
type Moments struct {
	Count, Mean float64
	Squares     float64 // the sum of the squared distances from the mean
}

// Add adds a row.
func (m *Moments) Add(x float64) {
	m.Count++
	distance := x - m.Mean
	m.Mean += distance / m.Count
	m.Squares += distance * (x - m.Mean)
}

// Merge adds the rows of another state.
func (m *Moments) Merge(other *Moments) {
	switch {
	case m.Count == 0:
		*m = *other
	case other.Count > 0:
		share := other.Count / (m.Count + other.Count)
		distance := other.Mean - m.Mean
		m.Squares += other.Squares + distance*distance*m.Count*share
		m.Mean += distance * share
		m.Count += other.Count
	}
}

// Result returns expr.VarPop, VarSamp, StddevPop or StddevSamp. ok is false if it is null.
func (m *Moments) Result(op expr.Op) (result float64, ok bool) {
	degrees := degreesOfFreedom(op, int64(m.Count))
	result = m.Squares / float64(degrees)
	if isDeviation(op) {
		result = math.Sqrt(result)
	}
	return result, degrees > 0
}

// ExactMoments is the state of a variance of integers or unscaled decimals. It cannot overflow. The zero value has no
// rows.
type ExactMoments struct {
	Count   int64
	Sum     [3]uint64
	Squares [5]uint64
}

// Add adds a row.
func (m *ExactMoments) Add(x decimal128.Num) {
	m.Count++
	var carry uint64
	m.Sum[0], carry = bits.Add64(m.Sum[0], x.LowBits(), 0)
	m.Sum[1], carry = bits.Add64(m.Sum[1], uint64(x.HighBits()), carry)
	m.Sum[2] += uint64(x.HighBits()>>63) + carry

	if small := int64(int32(x.LowBits())); x == decimal128.FromI64(small) && m.Squares[0] < 3<<62 { // it cannot carry
		m.Squares[0] += uint64(small * small)
		return
	}
	square := absoluteProduct(x, x)
	m.Squares[len(square)] += addWords(m.Squares[:], square[:])
}

// Merge adds the rows of another state.
func (m *ExactMoments) Merge(other *ExactMoments) {
	m.Count += other.Count
	addWords(m.Sum[:], other.Sum[:])
	addWords(m.Squares[:], other.Squares[:])
}

// Result is like Moments.Result, with the type that AggregateType returns. It fails with ErrOverflow.
func (m *ExactMoments) Result(op expr.Op, argument arrow.DataType) (result convert.Value, ok bool, err error) {
	degrees := degreesOfFreedom(op, m.Count)
	if degrees <= 0 {
		return result, false, nil
	}

	// The variance is (count × squares − sum²) / (count × degrees).
	count := big.NewInt(m.Count)
	sum := fromWords(m.Sum[:])
	dividend := new(big.Int).Mul(count, fromWords(m.Squares[:]))
	dividend.Sub(dividend, sum.Mul(sum, sum))
	divisor := shifted(new(big.Int).Mul(count, big.NewInt(degrees)), 2*asDecimal(argument).Scale)

	scale := asDecimal(AggregateType(op, argument)).Scale
	if isDeviation(op) { // one more digit of the truncated root decides how it is rounded
		dividend.Quo(shifted(dividend, 2*(scale+1)), divisor)
		result, err = roundedQuotient(dividend.Sqrt(dividend), big.NewInt(10))
	} else {
		result, err = roundedQuotient(shifted(dividend, scale), divisor)
	}
	return result, true, err
}
