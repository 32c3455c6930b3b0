package aggregate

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
	// returns the groups that get a new extreme from v, and the row that has it
	improvements(groups []int32, n int, v *eval.Vec) (improved, rows []int32)
	replace(groups, rows []int32, v *eval.Vec) // sets each group to a copy of its row of v
	resultAt(groups []int32) *eval.Vec         // like result, for some groups
}

func newArgExtreme(s *Spec) *argExtreme {
	values := newExtreme(s.Type, false)
	if floats, ok := values.(*extreme[int64]); ok && eval.PhysicalOf(s.Type) == eval.PhysicalFloat {
		// ranks would lose the sign of -0
		floats.values = orderedInts
		floats.store = storeOrderedInts
	}
	return &argExtreme{values, newExtreme(eval.Operands(s.Arg)[1].Typ(), s.op == expr.ArgMax)}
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
	improved, rows := a.keys.improvements(groups, n, &keys)
	a.keys.replace(improved, rows, &keys)
	a.values.replace(improved, rows, v)
}

func (a *argExtreme) merge(into []int32, from aggregate, rows []int32) {
	o := from.(*argExtreme)
	v := o.values.resultAt(rows)
	v.Second = o.keys.resultAt(rows)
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

func (e *extreme[T]) improvements(groups []int32, n int, v *eval.Vec) (improved, rows []int32) {
	e.winners = extend(e.winners, len(e.best)) // by group: its position in the results, plus one
	values := e.values(v)
	hasValuePerRow := v.Valid == nil && !v.One
	if ints, ok := any(values).([]int64); ok && groups != nil && hasValuePerRow {
		return e.intImprovements(groups, ints)
	}
	each(groups, n, v, func(g int32, i int) {
		switch at := e.winners[g] - 1; {
		case at < 0 && e.improves(g, values[i]):
			improved = append(improved, g)
			rows = append(rows, int32(i))
			e.winners[g] = int32(len(rows))
		case at >= 0 && e.order(values[i], values[rows[at]])*e.sign > 0:
			rows[at] = int32(i)
		}
	})
	for _, g := range improved {
		e.winners[g] = 0
	}
	return improved, rows
}

// intImprovements is improvements for integers without nulls. Like addInts, it already sets the new extremes.
func (e *extreme[T]) intImprovements(groups []int32, values []int64) (improved, rows []int32) {
	best := any(e.best).([]int64)
	has := e.has[:len(best)]
	winners := e.winners[:len(best)] // by group: its row, plus one
	turn := int64(min(e.sign, 0))
	for i, g := range groups {
		if v := values[i]; !has[g] || v^turn > best[g]^turn {
			if winners[g] == 0 {
				improved = append(improved, g)
			}
			winners[g] = int32(i + 1)
			best[g] = v
			has[g] = true
		}
	}

	rows = make([]int32, len(improved))
	for i, g := range improved {
		rows[i] = winners[g] - 1
		winners[g] = 0
	}
	return improved, rows
}

func (e *extreme[T]) replace(groups, rows []int32, v *eval.Vec) {
	values := e.values(v.Take(rows))
	for i, g := range groups {
		e.keep(g, values[i&v.Step()])
	}
}

func (e *extreme[T]) resultAt(groups []int32) *eval.Vec {
	some := extreme[T]{typ: e.typ, store: e.store, best: eval.Gather(e.best, groups), has: eval.Gather(e.has, groups)}
	v, _ := some.result() // the result of an extreme cannot fail
	return v
}
