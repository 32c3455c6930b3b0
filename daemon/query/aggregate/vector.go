package aggregate

import (
	"math"
	mathbits "math/bits"
	"slices"
	"sync"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/kern"
)

// Vectorized aggregation: groups a block by codes, 1,024 rows at a time, without a list of rows or values. For
//
//	SELECT country, count(*), sum(qty) FROM t WHERE qty > 2 GROUP BY country
//
// and a block in which country is stored with the dictionary DE, FR, IT:
//
//	row            0   1   2   3   4
//	country        FR  DE  FR  IT  DE
//	rowCodes       1   0   1   2   0     the group of each row
//	qty            5   1   3   2   7     a register, see registers.go
//	mask           x       x       x     rows that passed WHERE
//
//	code           0   1   2
//	rowCounts      1   2   0
//	sums of qty    7   8   0
//
// Codes 0 and 1 have rows, so these are presentCodes. The result is (DE, 1, 7), (FR, 2, 8).
//
// With several keys, a code combines those of all keys: code1 * size2 + code2. Up to maxPasses codes, each code gets a
// mask of its rows, and the kernels run once for each mask. With more codes, the kernels add row by row, by code,
// unless each vector has only a few of them, like the days of a time series.
//
// This works if keys are dictionaries or integers in a narrow range, and if the aggregates are counts, or sums, minima
// and maxima of integers and decimals. vector_computed.go extends it to computed keys and to conditions.

// vectorAggPlan is the per-query plan of vectorized aggregation.
type vectorAggPlan struct {
	registers
	inputs  []vectorAggInput
	outputs []vectorAggOutput // by aggregate

	onlySums bool // the query is ungrouped and only sums plain columns

	freePartials sync.Pool // merged partials, for reuse
}

// vectorAggInput is an aggregate argument in vectorized aggregation. Aggregates with the same argument, as in min(x),
// sum(x), share it.
type vectorAggInput struct {
	reg                       int   // as in intOp
	countOnly                 bool  // count(x): only nulls matter, so there is no register
	slots                     []int // input columns; if one is null, the expression is null
	filter                    int   // index of its FILTER in conditions; -1: none
	wantSum, wantMin, wantMax bool  // the results that the aggregates need
}

// vectorAggOutput is the source of an aggregate. sum(x*by + plus) is computed as sum(x)*by + count(x)*plus, so that
// such sums share an input.
type vectorAggOutput struct {
	input    int // index in inputs; -1: count(*)
	reg      int // the whole argument, as in intOp
	by, plus int64
}

// newVectorAggPlan plans vectorized aggregation. It returns nil unless all aggregates are counts or operate on integers
// and decimals.
func newVectorAggPlan(p *Plan) *vectorAggPlan {

	t := &vectorAggPlan{}
	for _, a := range p.Aggs {
		if !t.add(a) || t.len()+len(t.conditions) > maxRegisters {
			return nil
		}
	}

	t.onlySums = len(p.Keys) == 0 && !slices.Contains(t.used, true) && len(t.conditions) == 0 &&
		!slices.ContainsFunc(t.inputs, func(i vectorAggInput) bool {
			return i.countOnly || i.wantMin || i.wantMax
		})
	return t
}

// add adds an aggregate to the vectorized aggregation plan. It returns false if the aggregate cannot be vectorized.
func (t *vectorAggPlan) add(a *Spec) bool {
	if a.Arg == nil {
		t.outputs = append(t.outputs, vectorAggOutput{input: -1})
		return true
	}

	input, ok := t.inputFor(a)
	if !ok {
		return false
	}

	out := vectorAggOutput{reg: input.reg, by: 1}
	if (a.op == expr.Sum || a.op == expr.Avg) && input.reg >= 0 && t.ops[input.reg].kind == affine {
		op := t.ops[input.reg]
		input.reg = op.x
		out.by = op.by
		out.plus = op.plus
	}
	if !input.countOnly {
		t.use(input.reg)
	}

	at := slices.IndexFunc(t.inputs, func(o vectorAggInput) bool {
		return o.countOnly == input.countOnly && o.reg == input.reg && o.filter == input.filter &&
			slices.Equal(o.slots, input.slots)
	})

	if at < 0 {
		at = len(t.inputs)
		t.inputs = append(t.inputs, input)
	}

	have := &t.inputs[at]
	switch a.op {
	case expr.Sum, expr.Avg:
		have.wantSum = true
	case expr.Min:
		have.wantMin = true
	case expr.Max:
		have.wantMax = true
	}

	out.input = at
	t.outputs = append(t.outputs, out)
	return true
}

// inputFor compiles the argument of an aggregate.
func (t *vectorAggPlan) inputFor(a *Spec) (input vectorAggInput, ok bool) {
	if !a.isSimple() || a.distinct {
		return input, false
	}

	arg := a.Arg
	input.filter = -1
	if condition, x, y := eval.Choice(arg); condition != nil && eval.IsNull(y) {
		input.filter = t.addCondition(condition)
		arg = x
	}
	input.slots = valueSlots(arg)

	switch arg.(type) {
	case *eval.ColNode, *eval.ConstNode:
		if a.op == expr.Count {
			input.countOnly = true
			return input, !eval.IsNull(arg)
		}
	}

	v, ok := t.registers.add(arg)
	if ok {
		input.reg = t.register(v)
	}
	return input, ok
}

// vectorAgg is the vectorized aggregation state for one block. It is reused across blocks.
type vectorAgg struct {
	keys       []vectorAggKey
	codeCount  int         // number of possible codes; 1 without keys
	spans      []valueSpan // value range of each register
	registers  [][kern.Vector]int64
	conditions [][]kern.Mask    // the rows of each condition in registers
	states     []vectorAggState // by input
	rowCounts  []int64          // by code: rows that passed

	// State of the current vector.
	rowCodes  [kern.Vector]uint16  // by row: its code
	keyCodes  [kern.Vector]uint16  // by row: its code in a single key
	splitMask *kern.Mask           // the rows that passed
	passCodes []int32              // the codes in splitMask
	codeMasks [maxPasses]kern.Mask // the rows of each code in passCodes
	byRow     bool                 // the rest of the block is aggregated without codeMasks

	vectorSums []int64 // by input, see addSums

	jointInput     int     // the input whose sum is computed together with rowCounts; -1: none
	jointCountSums []int64 // by code: count and sum in one number, see kern.GroupCountSum

	presentCodes []int32   // codes that have rows, in ascending order
	codesByKey   [][]int32 // see splitCodes
	rowKeys      []rowKey  // see setGroups
	keyValues    []eval.Vec
	scratchMask  kern.Mask // see eachCode
}

// vectorAggState holds one aggregate argument's counts, sums, minima and maxima in a block, indexed by the GROUP BY
// keys' combined code.
type vectorAggState struct {
	hasNulls   bool    // in this block, or the input has a filter
	counts     []int64 // rows that are not null; only if hasNulls
	sums       []int64
	mins, maxs []int64
}

// maxCodes limits the GROUP BY key combinations in vectorized aggregation.
const maxCodes = 1 << 16

// Limits on the memory that a worker retains between blocks.
const (
	maxRegisters = 1024    // 8 KiB each
	maxStates    = 1 << 20 // codes times aggregates; up to 32 bytes each
)

// maxPasses is the largest number of groups for which one masked SIMD pass per group is faster than aggregating row by
// row.
const maxPasses = 8

// maxClusteredPasses is maxPasses for the groups of one vector, if the block has more groups.
const maxClusteredPasses = 3

var freeVectorAggs = sync.Pool{New: func() any { return new(vectorAgg) }}

// aggregateVectors runs vectorized aggregation over the block's selected rows. It returns nil if the columns'
// encodings do not allow it.
func aggregateVectors(p *Plan, b filter.Masked) *Partial {
	plan := p.vectorAgg
	if plan == nil {
		return nil
	}

	t := freeVectorAggs.Get().(*vectorAgg)
	defer freeVectorAggs.Put(t)
	defer t.reset()
	if !t.begin(p, b) {
		return nil
	}

	for k := range b.Masks {
		if b.Masks[k].Any() {
			t.addVector(plan, b.Batch, &b.Masks[k], k)
		}
	}

	t.splitJoint()
	return t.finish(p)
}

// begin prepares vectorized aggregation for a block. It returns false if the columns' encodings or value ranges do not
// allow it.
func (t *vectorAgg) begin(p *Plan, b filter.Masked) (ok bool) {
	plan := p.vectorAgg
	t.spans, ok = plan.bounds(t.spans[:0], b.Batch)
	if !ok || !t.beginKeys(p.keyPlans, b) || t.codeCount*len(plan.outputs) > maxStates {
		return false
	}

	for _, c := range plan.conditions {
		masks := b.Where(c)
		if masks == nil {
			return false
		}
		t.conditions = append(t.conditions, masks)
	}

	t.byRow = false
	t.registers = extend(t.registers, plan.len())
	t.rowCounts = eval.Cleared(t.rowCounts, t.codeCount)
	t.states = extend(t.states, len(plan.inputs))
	for i := range plan.inputs {
		if !t.states[i].begin(&plan.inputs[i], b.Batch, t.codeCount) ||
			(plan.inputs[i].wantSum && !t.span(plan, i).sumsFit(b.N)) {
			return false
		}
	}

	for _, out := range plan.outputs {
		if (out.by != 1 || out.plus != 0) && out.input >= 0 && !t.spans[plan.index(out.reg)].sumsFit(b.N) {
			return false
		}
	}

	t.pickJointInput(plan)
	return true
}

// pickJointInput selects an aggregate argument whose sum can share one integer, and thus one pass, with the group's row
// count. This helps if there are too many groups for one masked pass each.
func (t *vectorAgg) pickJointInput(plan *vectorAggPlan) {
	t.jointInput = -1
	for i := range plan.inputs {
		if t.codeCount > maxPasses && plan.inputs[i].wantSum && !t.states[i].hasNulls &&
			t.span(plan, i).magnitude() < 1<<(63-kern.CountBits-16) {
			t.jointInput = i
			t.jointCountSums = eval.Cleared(t.jointCountSums, t.codeCount)
			return
		}
	}
}

// splitJoint unpacks the integers that hold both a group's row count and its sum into rowCounts and sums.
func (t *vectorAgg) splitJoint() {
	if t.jointInput < 0 {
		return
	}
	sums := t.states[t.jointInput].sums
	for c, both := range t.jointCountSums {
		t.rowCounts[c] += kern.CountOf(both)
		sums[c] += kern.SumOf(both)
	}
}

// span returns an aggregate argument's value range in the current block.
func (t *vectorAgg) span(plan *vectorAggPlan, input int) valueSpan {
	return t.spans[plan.index(plan.inputs[input].reg)]
}

func (l *vectorAggState) begin(input *vectorAggInput, b *eval.Batch, codes int) bool {
	l.hasNulls = input.filter >= 0
	for _, slot := range input.slots {
		if b.Cols[slot].Enc == nil {
			return false
		}
		_, nulls := b.Cols[slot].Enc.Validity()
		l.hasNulls = l.hasNulls || nulls > 0
	}

	if l.hasNulls {
		l.counts = eval.Cleared(l.counts, codes)
	}

	if input.wantSum {
		l.sums = eval.Cleared(l.sums, codes)
	}

	if input.wantMin || input.wantMax {
		l.mins = eval.Cleared(l.mins, codes)
		l.maxs = eval.Cleared(l.maxs, codes)
		for i := range codes {
			l.mins[i] = math.MaxInt64
			l.maxs[i] = math.MinInt64
		}
	}

	return true
}

// reset drops the aggregation state's references to the scanned block, so that the state can be pooled.
func (t *vectorAgg) reset() {
	clear(t.keys)
	clear(t.rowKeys)
	t.keys = t.keys[:0]
	t.conditions = nil
	t.splitMask = nil
}

// addVector aggregates the rows that mask m selects in vector k.
func (t *vectorAgg) addVector(plan *vectorAggPlan, b *eval.Batch, m *kern.Mask, k int) {
	if plan.onlySums && *m == eval.FullMask && t.addSums(plan, b, k) {
		return
	}

	plan.compute(t.registers, t.conditions, b, k)
	if len(t.keys) > 0 {
		t.readCodes(k)
	}

	t.byRow = t.byRow || !t.makeCodeMasks(m)
	if t.jointInput < 0 || !t.byRow {
		t.count(t.rowCounts, m)
	}

	for i := range plan.inputs {
		input := &plan.inputs[i]
		state := &t.states[i]
		rows := m
		if state.hasNulls {
			own := *m
			if input.filter >= 0 {
				own = t.conditions[input.filter][k]
			}
			for _, slot := range input.slots {
				filter.DropNulls(b.Cols[slot].Enc, &own, k)
			}
			rows = &own
			t.count(state.counts, rows)
		}
		if input.countOnly {
			continue
		}
		values := &t.registers[plan.index(input.reg)]
		switch {
		case i == t.jointInput && t.byRow:
			kern.GroupCountSum(t.jointCountSums, &t.rowCodes, values, rows)
		case input.wantSum:
			t.sum(state.sums, values, rows)
		}
		if input.wantMin || input.wantMax {
			t.bound(state, values, rows)
		}
	}
}

// addSums is the fast path for ungrouped sums: it adds up vector k of each column without decoding it. It returns
// false, and adds nothing, if a column has nulls or an unsuitable encoding.
func (t *vectorAgg) addSums(plan *vectorAggPlan, b *eval.Batch, k int) bool {
	t.vectorSums = eval.Resized(t.vectorSums, len(plan.inputs))
	for i := range plan.inputs {
		sum, ok := b.Cols[plan.inputs[i].slots[0]].Enc.Ints().SumVector(k)
		if !ok || t.states[i].hasNulls {
			return false
		}
		t.vectorSums[i] = sum
	}
	for i, sum := range t.vectorSums {
		t.states[i].sums[0] += sum
	}
	t.rowCounts[0] += kern.Vector
	return true
}

// makeCodeMasks splits the row mask m into one mask per GROUP BY group. It returns false if aggregating row by row is
// faster.
func (t *vectorAgg) makeCodeMasks(m *kern.Mask) bool {
	t.splitMask = m
	t.passCodes = t.passCodes[:0]
	if len(t.keys) == 0 {
		t.passCodes = append(t.passCodes, 0)
		t.codeMasks[0] = *m
		return true
	}

	limit := maxPasses
	if t.codeCount > maxPasses {
		limit = maxClusteredPasses * m.Count() / kern.Vector // a pass also scans the filtered rows
	}
	left := *m
	for w := range left {
		for left[w] != 0 {
			if len(t.passCodes) == limit {
				return false
			}
			left.AndNot(t.addPass(t.rowCodes[64*w+mathbits.TrailingZeros64(left[w])]))
		}
	}
	return true
}

// addPass adds a code to passCodes, and returns its rows.
func (t *vectorAgg) addPass(code uint16) *kern.Mask {
	rows := &t.codeMasks[len(t.passCodes)]
	kern.CompareTo(rows, kern.Eq, &t.rowCodes, code)
	rows.And(t.splitMask)
	t.passCodes = append(t.passCodes, int32(code))
	return rows
}

// eachCode calls f for each GROUP BY group with rows in the mask m, passing the group's code and rows. m must be a
// subset of splitMask.
func (t *vectorAgg) eachCode(m *kern.Mask, f func(code int, rows *kern.Mask)) {
	for i, code := range t.passCodes {
		rows := &t.codeMasks[i]
		if m != t.splitMask {
			t.scratchMask = *rows
			t.scratchMask.And(m)
			rows = &t.scratchMask
		}
		if rows.Any() {
			f(int(code), rows)
		}
	}
}

func (t *vectorAgg) count(into []int64, m *kern.Mask) {
	if t.byRow {
		kern.GroupCount(into, &t.rowCodes, m)
		return
	}
	t.eachCode(m, func(c int, rows *kern.Mask) { into[c] += int64(rows.Count()) })
}

func (t *vectorAgg) sum(into []int64, v *[kern.Vector]int64, m *kern.Mask) {
	if t.byRow {
		kern.GroupSumNarrow(into, &t.rowCodes, v, m)
		return
	}
	t.eachCode(m, func(c int, rows *kern.Mask) { into[c] += kern.SumNarrow(v, rows) })
}

func (t *vectorAgg) bound(into *vectorAggState, v *[kern.Vector]int64, m *kern.Mask) {
	if t.byRow {
		kern.GroupMinMax(into.mins, into.maxs, &t.rowCodes, v, m)
		return
	}
	t.eachCode(m, func(c int, rows *kern.Mask) {
		lo, hi, _ := kern.MinMaxOf(v, rows)
		into.mins[c] = min(into.mins[c], lo)
		into.maxs[c] = max(into.maxs[c], hi)
	})
}

// finish returns the block's partial aggregation, with one group for each GROUP BY key combination that has rows.
func (t *vectorAgg) finish(p *Plan) *Partial {
	part := p.blockPartial()
	codes := t.listPresentCodes()
	if len(t.keys) > 0 {
		t.setGroups(part.groups, codes)
	}

	for i, a := range part.aggs {
		a.grow(part.groups.n)
		rows := t.rowCounts
		state := &vectorAggState{}
		out := p.vectorAgg.outputs[i]
		if out.input >= 0 {
			state = &t.states[out.input]
			if state.hasNulls {
				rows = state.counts
			}
		}
		for g, c := range codes {
			if rows[c] > 0 {
				addVectorAgg(a, g, int(c), rows[c], state, out, p.Aggs[i].op == expr.Max)
			}
		}
	}

	return part
}

// addVectorAgg transfers a vectorized aggregation's result for key code c to group g of the general aggregate state a.
func addVectorAgg(a aggregate, g, c int, rows int64, state *vectorAggState, out vectorAggOutput, isMax bool) {
	bound := func() int64 {
		if isMax {
			return state.maxs[c]
		}
		return state.mins[c]
	}

	switch a := a.(type) {
	case *countAgg:
		a.counts[g] += rows
	case *exactSum:
		a.plus(int32(g), state.sums[c]*out.by+rows*out.plus) // the result fits, even if a term wraps around
		a.counts[g] += rows
	case *extreme[int64]:
		a.put(int32(g), bound())
	case *extreme[decimal128.Num]:
		a.put(int32(g), decimal128.FromI64(bound()))
	default:
		panic("BUG: an aggregate without a vectorized form")
	}
}
