package aggregate

import (
	"cmp"
	"math/big"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// aggregate is the state of one aggregate function, such as sum(qty), for all groups. Each row has a group number; a
// nil groups slice puts all rows in group 0. Rows are added, and states merged, in any order. A state copies what it
// keeps of a block. The cost of add and merge must follow the rows, not the groups.
//
// To add an aggregate function, implement this interface, return it from Spec.new, and give its type in resultType.
// To run on several nodes, the state must also be a columnState or a setState.
type aggregate interface {
	grow(groups int)                        // ensures at least this many groups
	add(groups []int32, n int, v *eval.Vec) // adds n rows; v is nil for count(*)
	result() (*eval.Vec, error)             // one value for each group
	Bytes() int64                           // approximate memory use

	// merge adds group rows[i] of from to group into[i]. It may take over that group's memory.
	merge(into []int32, from aggregate, rows []int32)
}

// Nodes exchange aggregate states in one of two forms: as columns with one row per group, or as a set with one row per
// value.
type (
	columnState interface {
		aggregate
		columns() []arrow.DataType
		save(from, to int) ([]arrow.Array, error) // exports the groups [from, to)
		load(columns []arrow.Array)               // into an empty state, which may share their memory
	}
	setState interface {
		aggregate
		// members yields the values of the groups [from, to) with their group numbers, in batches of limited size. It
		// returns false if yield does.
		members(from, to, most int, yield func(groups []int32, v *eval.Vec) bool) bool
	}
)

// reusable is an aggregate state that shares no memory with the scanned block, so it can be reset for the next block.
// Vectorized aggregation uses only such states.
type reusable interface {
	aggregate
	empty() // removes all groups, but keeps the memory
}

// intArray returns integers as an array.
func intArray(values []int64) arrow.Array {
	return (&eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(values), Ints: values}).Array()
}

// floatArray returns floats as an array.
func floatArray(values []float64) arrow.Array {
	return (&eval.Vec{Typ: arrow.PrimitiveTypes.Float64, N: len(values), Floats: values}).Array()
}

// Spec describes one aggregate call in a query, such as sum(qty).
type Spec struct {
	op       expr.Op
	postgres expr.Op   // the one of expr.PostgresAggregates that op stands for, or ""
	distinct bool      // duplicates do not change the result
	Arg      eval.Node // nil for count(*)
	Type     arrow.DataType
	Text     string

	fraction *big.Rat // of a quantile
	values   string   // the text of a quantile's argument
}

// sameAggregate maps aggregates to those that compute them from the argument that eval.Binder.Aggregated returns.
var sameAggregate = map[expr.Op]expr.Op{
	expr.CountIf: expr.Sum,
	expr.BoolAnd: expr.Min,
	expr.BoolOr:  expr.Max,
	expr.Median:  expr.QuantileCont,
}

// Bind binds the argument of an aggregate and sets its type. grouped means that the query has GROUP BY keys.
func Bind(e *expr.Expr, b *eval.Binder, grouped bool) (s *Spec, err error) {
	s = &Spec{
		op:       cmp.Or(sameAggregate[e.Op], e.Op.Native()),
		distinct: e.Distinct || e.Op == expr.ApproxCountDistinct,
		Text:     e.String(),
	}
	switch {
	case e.Args[0].Op == expr.Star && (e.Op != expr.Count || e.Distinct):
		return nil, fault.Errorf(fault.InvalidArgument, "%s: * is only allowed in count(*), without DISTINCT", e)
	case e.Args[0].Op == expr.Star:
		s.Type = arrow.PrimitiveTypes.Int64
		return s, nil
	case e.Distinct && s.op != expr.Count && s.op != expr.Min && s.op != expr.Max:
		return nil, fault.Errorf(fault.Unsupported, "%s: DISTINCT is only supported in count", e)
	}

	s.Arg, err = b.Aggregated(e, grouped)
	if err == nil && (s.op == expr.QuantileCont || s.op == expr.QuantileDisc) {
		s.values = e.Args[0].String()
		s.fraction, err = b.Fraction(e)
	}
	if err != nil {
		return nil, err
	}

	s.Type = s.resultType(s.Arg.Typ())
	if s.Type != nil && expr.PostgresAggregates[e.Op] != "" {
		s.postgres = e.Op
		s.Type = pgmath.AggregateType(e.Op, s.Arg.Typ())
	}
	if s.Type == nil {
		return nil, fault.Errorf(fault.InvalidArgument, "%s: %s does not accept arguments of type %s",
			e, e.Op, eval.TypeText(s.Arg.Typ())).
			WithHint("cast the argument, as in %s(CAST(x AS BIGINT))", e.Op)
	}
	return s, nil
}

// resultType returns the type of the aggregate over type t, or nil if the aggregate does not accept t.
func (s *Spec) resultType(t arrow.DataType) arrow.DataType {
	adds := s.op == expr.Sum || s.op == expr.Avg
	switch family := eval.FamilyOf(t); {
	case s.op == expr.ApproxCountDistinct, s.op == expr.Count && (!s.distinct || family != eval.Opaque):
		return arrow.PrimitiveTypes.Int64
	case family == eval.Opaque, adds && family != eval.Numbers:
		return nil
	case s.op == expr.Avg, adds && eval.PhysicalOf(t) == eval.PhysicalFloat,
		s.op == expr.QuantileCont && eval.IsInteger(t):
		return arrow.PrimitiveTypes.Float64
	case adds:
		return sumType(t)
	}
	return t
}

// isSimple reports whether the aggregate is count, sum, avg, min or max.
func (s *Spec) isSimple() bool {
	return s.op == expr.Count || s.op == expr.Sum || s.op == expr.Avg || s.op == expr.Min || s.op == expr.Max
}

// StateBytes estimates the size of an aggregate's state for one group.
func (s *Spec) StateBytes() int64 {
	if s.distinct {
		return 2*setBytes + eval.ResultTextBytes(s.Arg)
	}
	if s.Arg == nil {
		return 8 + 2*eval.ValueBytes(s.Type)
	}
	return 8 + 2*eval.ValueBytes(s.Type) + eval.ResultTextBytes(s.Arg)
}

// sumType returns the type of a sum of integers or decimals.
func sumType(t arrow.DataType) arrow.DataType {
	if eval.IsInteger(t) {
		return eval.Hugeint
	}
	return eval.DecimalType(eval.MaxDigits, eval.ScaleOf(t))
}

// new returns an empty aggregate state.
func (s *Spec) new() aggregate {
	switch s.op {
	case expr.Count:
		if s.distinct {
			return newDistinct(s.Arg.Typ())
		}
		return &countAgg{}
	case expr.Min, expr.Max:
		return newExtreme(s.Type, s.op == expr.Max)
	case expr.ArgMin, expr.ArgMax:
		return newArgExtreme(s)
	case expr.VarPop, expr.VarSamp, expr.StddevPop, expr.StddevSamp:
		if s.Type.ID() == arrow.DECIMAL128 {
			return &exactVariance{spec: s}
		}
		return &variance{spec: s}
	case expr.QuantileCont, expr.QuantileDisc:
		return &quantile{spec: s}
	case expr.ApproxCountDistinct:
		return &sketches{}
	}
	if eval.PhysicalOf(s.Arg.Typ()) == eval.PhysicalFloat {
		return &floatSum{mean: s.op == expr.Avg}
	}
	return &exactSum{typ: sumType(s.Arg.Typ()), spec: s}
}

// extend pads s with zeros to a length of at least n.
func extend[T any](s []T, n int) []T {
	if n > len(s) {
		s = append(eval.Grow(s, n-len(s)), make([]T, n-len(s))...)
	}
	return s
}

// groupAt returns row i's GROUP BY group number. A nil groups slice puts all rows in group 0.
func groupAt(groups []int32, i int) int32 {
	if groups == nil {
		return 0
	}
	return groups[i]
}

// each calls f for each non-null row of an aggregate's argument v, with the row's group number and its index into v's
// values.
func each(groups []int32, n int, v *eval.Vec, f func(group int32, i int)) {
	step := v.Step()
	for i := range n {
		if !v.Null(i) {
			f(groupAt(groups, i), i&step)
		}
	}
}

// countAgg is count(*) and count(x).
type countAgg struct{ counts []int64 }

func (c *countAgg) grow(n int)   { c.counts = extend(c.counts, n) }
func (c *countAgg) Bytes() int64 { return int64(len(c.counts)) * 8 }
func (c *countAgg) empty()       { c.counts = c.counts[:0] }

func (c *countAgg) add(groups []int32, n int, v *eval.Vec) {
	switch {
	case groups == nil && (v == nil || v.Valid == nil):
		c.counts[0] += int64(n)
	case groups == nil:
		c.counts[0] += int64(v.Validity().Count())
	case v == nil || v.Valid == nil:
		for _, g := range groups {
			c.counts[g]++
		}
	default:
		for row := range v.Validity().All {
			c.counts[groups[row]]++
		}
	}
}

func (c *countAgg) merge(into []int32, from aggregate, rows []int32) {
	counts := from.(*countAgg).counts
	for i, row := range rows {
		c.counts[into[i]] += counts[row]
	}
}

func (c *countAgg) columns() []arrow.DataType {
	return []arrow.DataType{arrow.PrimitiveTypes.Int64}
}

func (c *countAgg) save(from, to int) ([]arrow.Array, error) {
	return []arrow.Array{intArray(c.counts[from:to])}, nil
}

func (c *countAgg) load(columns []arrow.Array) { c.counts = eval.VecOf(columns[0]).Ints }

func (c *countAgg) result() (*eval.Vec, error) {
	return &eval.Vec{Typ: arrow.PrimitiveTypes.Int64, N: len(c.counts), Ints: c.counts}, nil
}
