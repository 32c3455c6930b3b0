package scan

import (
	"math"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// variance is the variance or standard deviation of a sample or population. Rows are added by Welford's method, and
// states are merged by the parallel algorithm of Chan, Golub and LeVeque. Unlike sums of squares, both are accurate for
// large means.
type variance struct {
	op      expr.Op
	moments []moments // by group
}

type moments struct {
	count, mean float64
	squares     float64 // the sum of the squared distances from the mean
}

func (m *moments) add(x float64) {
	m.count++
	distance := x - m.mean
	m.mean += distance / m.count
	m.squares += distance * (x - m.mean)
}

func (m *moments) merge(o moments) {
	switch {
	case m.count == 0:
		*m = o
	case o.count > 0:
		share := o.count / (m.count + o.count)
		distance := o.mean - m.mean
		m.squares += o.squares + distance*distance*m.count*share
		m.mean += distance * share
		m.count += o.count
	}
}

func (s *variance) grow(n int)   { s.moments = extend(s.moments, n) }
func (s *variance) Bytes() int64 { return 24 * int64(len(s.moments)) }

func (s *variance) add(groups []int32, n int, v *eval.Vec) {
	each(groups, n, v, func(g int32, i int) { s.moments[g].add(v.Floats[i]) })
}

func (s *variance) merge(into []int32, from aggregate) {
	for i, m := range from.(*variance).moments {
		s.moments[groupAt(into, i)].merge(m)
	}
}

func (s *variance) columns() []arrow.DataType {
	return []arrow.DataType{arrow.PrimitiveTypes.Float64, arrow.PrimitiveTypes.Float64, arrow.PrimitiveTypes.Float64}
}

func (s *variance) save(from, to int) ([]arrow.Array, error) {
	column := func(field func(moments) float64) arrow.Array {
		return floatArray(eval.Convert(s.moments[from:to], field))
	}
	return []arrow.Array{
		column(func(m moments) float64 { return m.count }),
		column(func(m moments) float64 { return m.mean }),
		column(func(m moments) float64 { return m.squares }),
	}, nil
}

func (s *variance) load(columns []arrow.Array) {
	v := eval.Convert(columns, eval.VecOf)
	s.grow(v[0].N)
	for g := range s.moments {
		s.moments[g] = moments{v[0].Floats[g], v[1].Floats[g], v[2].Floats[g]}
	}
}

func (s *variance) result() (*eval.Vec, error) {
	correction := 0.0
	if s.op == expr.VarSamp || s.op == expr.StddevSamp {
		correction = 1
	}

	n := len(s.moments)
	out := &eval.Vec{Typ: arrow.PrimitiveTypes.Float64, N: n, Floats: make([]float64, n)}
	out.Valid = eval.Fill(n, func(g int) bool { return s.moments[g].count > correction })
	for g, m := range s.moments {
		if m.count > 1 { // a single value has no variance, even if it is infinite
			out.Floats[g] = m.squares / (m.count - correction)
		}
		if s.op == expr.StddevPop || s.op == expr.StddevSamp {
			out.Floats[g] = math.Sqrt(out.Floats[g])
		}
	}
	return out, nil
}
