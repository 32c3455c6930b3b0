package duck

import (
	"unsafe"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/convert"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// accumulator computes one of expr.PostgresAggregates for one type, on states in DuckDB's memory. It is immutable.
type accumulator struct {
	argumentType, resultType arrow.DataType

	add    func(state unsafe.Pointer, x convert.Value) error
	merge  func(state, other unsafe.Pointer) error
	result func(state unsafe.Pointer) (_ convert.Value, isValid bool, _ error)
}

func isSum(op expr.Op) bool { return op == expr.PgSum || op == expr.PgAvg }

// stateBytes returns the size of the largest state that an aggregate has for any type.
func stateBytes(op expr.Op) uintptr {
	if isSum(op) {
		return unsafe.Sizeof(pgmath.Sum{})
	}
	return max(unsafe.Sizeof(pgmath.Moments{}), unsafe.Sizeof(pgmath.ExactMoments{}))
}

// newAccumulator returns nil if the aggregate does not accept the type.
func newAccumulator(op expr.Op, argument arrow.DataType) *accumulator {
	if argument.ID() == arrow.NULL {
		argument = arrow.PrimitiveTypes.Int32
	}
	a := &accumulator{argumentType: argument, resultType: pgmath.AggregateType(op, argument)}
	switch {
	case a.resultType == nil:
		return nil
	case isSum(op):
		a.useSums(op)
	case arrow.IsFloating(argument.ID()):
		a.useMoments(op.Native())
	default:
		a.useExactMoments(op.Native())
	}
	return a
}

func (a *accumulator) useSums(op expr.Op) {
	add := pgmath.Adder(a.argumentType)
	finish := pgmath.Finisher(op, a.argumentType)
	a.add = func(state unsafe.Pointer, x convert.Value) error {
		return add((*pgmath.Sum)(state), pgmath.Sum{Count: 1, Total: x.Decimal()})
	}
	a.merge = func(state, other unsafe.Pointer) error { return add((*pgmath.Sum)(state), *(*pgmath.Sum)(other)) }
	a.result = func(state unsafe.Pointer) (convert.Value, bool, error) {
		sum := *(*pgmath.Sum)(state)
		if sum.Count == 0 {
			return convert.Value{}, false, nil
		}
		result, err := finish(sum)
		return result, true, err
	}
}

func (a *accumulator) useMoments(op expr.Op) {
	a.add = func(state unsafe.Pointer, x convert.Value) error {
		(*pgmath.Moments)(state).Add(x.Float())
		return nil
	}
	a.merge = func(state, other unsafe.Pointer) error {
		(*pgmath.Moments)(state).Merge((*pgmath.Moments)(other))
		return nil
	}
	a.result = func(state unsafe.Pointer) (convert.Value, bool, error) {
		result, ok := (*pgmath.Moments)(state).Result(op)
		return convert.Float(result), ok, nil
	}
}

func (a *accumulator) useExactMoments(op expr.Op) {
	a.add = func(state unsafe.Pointer, x convert.Value) error {
		(*pgmath.ExactMoments)(state).Add(x.Decimal())
		return nil
	}
	a.merge = func(state, other unsafe.Pointer) error {
		(*pgmath.ExactMoments)(state).Merge((*pgmath.ExactMoments)(other))
		return nil
	}
	a.result = func(state unsafe.Pointer) (convert.Value, bool, error) {
		return (*pgmath.ExactMoments)(state).Result(op, a.argumentType)
	}
}
