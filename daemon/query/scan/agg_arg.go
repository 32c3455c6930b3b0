package scan

import (
	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
)

// argExtreme is arg_min(value, key) or arg_max(value, key). It ignores rows with a null in either argument. Of equal
// keys, the first one that is added or merged wins.
type argExtreme struct{ values, keys extremeState }

// extremeState is an extreme of any type.
type extremeState interface {
	columnState
	// returns the row of v with each group's new extreme, or -1
	improvements(groups []int32, n int, v *eval.Vec) []int32
	replace(rows []int32, v *eval.Vec) // sets each group to a copy of its row of v, unless that is -1
}

func newArgExtreme(s *aggSpec) *argExtreme {
	values := newExtreme(s.out, false)
	if floats, ok := values.(*extreme[int64]); ok && eval.PhysicalOf(s.out) == eval.PhysicalFloat {
		// ranks would lose the sign of -0
		floats.values = orderedInts
		floats.store = storeOrderedInts
	}
	return &argExtreme{values, newExtreme(eval.Operands(s.arg)[1].Typ(), s.op == expr.ArgMax)}
}

func (a *argExtreme) grow(n int) {
	a.values.grow(n)
	a.keys.grow(n)
}

func (a *argExtreme) Bytes() int64               { return a.values.Bytes() + a.keys.Bytes() }
func (a *argExtreme) result() (*eval.Vec, error) { return a.values.result() }

func (a *argExtreme) add(groups []int32, n int, v *eval.Vec) {
	keys := *v.Second.Expand()
	keys.Valid = eval.Intersect(keys.Valid, v.Validity())
	rows := a.keys.improvements(groups, n, &keys)
	a.keys.replace(rows, &keys)
	a.values.replace(rows, v)
}

func (a *argExtreme) merge(into []int32, from aggregate) {
	v, _ := from.result() // the result of an extreme cannot fail
	v.Second, _ = from.(*argExtreme).keys.result()
	a.add(into, v.N, v)
}

func (a *argExtreme) columns() []arrow.DataType {
	return append(a.values.columns(), a.keys.columns()...)
}

func (a *argExtreme) save(from, to int) ([]arrow.Array, error) {
	values, err := a.values.save(from, to)
	if err != nil {
		return nil, err
	}
	keys, err := a.keys.save(from, to)
	return append(values, keys...), err
}

func (a *argExtreme) load(columns []arrow.Array) {
	a.values.load(columns[:1])
	a.keys.load(columns[1:])
}

func (e *extreme[T]) improvements(groups []int32, n int, v *eval.Vec) []int32 {
	rows := make([]int32, len(e.best))
	for g := range rows {
		rows[g] = -1
	}

	values := e.values(v)
	each(groups, n, v, func(g int32, i int) {
		best := rows[g]
		if (best < 0 && e.improves(g, values[i])) || (best >= 0 && e.order(values[i], values[best])*e.sign > 0) {
			rows[g] = int32(i)
		}
	})
	return rows
}

func (e *extreme[T]) replace(rows []int32, v *eval.Vec) {
	values := e.values(v)
	for g, row := range rows {
		if row >= 0 {
			e.keep(int32(g), values[int(row)&v.Step()])
		}
	}
}
