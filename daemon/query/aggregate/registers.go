package aggregate

import (
	mathbits "math/bits"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/filter"
	"github.com/tarnlake/tarn/format/kern"
)

// Arithmetic for vectorized aggregation, 1,024 rows at a time. For
//
//	sum(price * (1 - discount))    price decimal(9,2), discount decimal(3,2)
//
// the registers are
//
//	register 0    column price
//	register 1    column discount
//	register 2    affine: register 1 * -1 + 100         1 - discount, scale 2
//	register 3    product: register 0 * register 2      scale 4
//
// Registers are vectors of 64-bit integers that stay in the processor's cache. The range of each column in the block
// shows that no result can overflow. Rows therefore need no overflow checks, and only the values that later steps need
// are decoded.

// registers is a small program that computes aggregate arguments, 1,024 rows at a time. Each register is an integer
// vector that holds an input column or an operation's result. Equal expressions share a register.
type registers struct {
	slots  []int   // batch slots of the input columns
	ops    []intOp // ops[i] computes register len(slots)+i
	used   []bool  // by operation: its values are needed, not only their range
	limits []limit

	conditions []*filter.Filter // of CASE and FILTER
	notNull    []int            // slots in the branches of a CASE; a null there would not make each row null
}

// limit is the range of the type of a register's expression. Beyond it, the expression is an error.
type limit struct {
	reg int // a reference as in intOp
	valueSpan
}

// intOp is one instruction for computing aggregate arguments: an addition or multiplication of integer vectors
// (registers).
type intOp struct {
	kind      intOpKind
	x, y      int   // references to operands: i for ops[i], ^i for slots[i]; see index
	by, plus  int64 // for affine: x*by + plus
	condition int   // for choice: x if this element of conditions is true, else y
}

type intOpKind uint8

const (
	affine intOpKind = iota
	sum
	product
	choice
	constant // plus
)

// operand is a compiled subexpression of an aggregate argument: a constant, or the vector register with its unscaled
// values.
type operand struct {
	reg      int // a reference as in intOp
	constant bool
	literal  int64
	scale    int32
}

// add compiles an aggregate argument into vector instructions. It returns false unless the expression has only
// integers, decimals, casts, +, -, * and CASE.
func (r *registers) add(n eval.Node) (v operand, ok bool) {
	switch n := n.(type) {
	case *eval.ColNode:
		return r.column(n)
	case *eval.ConstNode:
		return constantOf(n)
	case *eval.ArithNode:
		v, ok = r.arith(n)
	case *eval.CastNode:
		v, ok = r.cast(n)
	default:
		v, ok = r.choice(n)
	}

	if ok {
		lo, hi := eval.Limits(n.Typ())
		r.limits = append(r.limits, limit{v.reg, valueSpan{lo, hi}})
	}
	return v, ok
}

// choice compiles a CASE.
func (r *registers) choice(n eval.Node) (operand, bool) {
	condition, then, otherwise := eval.Choice(n)
	if condition == nil || !fitsRegister(n.Typ()) {
		return operand{}, false
	}

	x, okX := r.add(then)
	y, okY := r.add(otherwise)
	if !okX || !okY {
		return operand{}, false
	}
	r.notNull = append(r.notNull, valueSlots(n)...)
	return operand{
		reg: r.opRegister(intOp{
			kind:      choice,
			x:         r.register(x),
			y:         r.register(y),
			condition: r.addCondition(condition),
		}),
		scale: x.scale,
	}, true
}

// addCondition returns the index of a new condition.
func (r *registers) addCondition(n eval.Node) int {
	r.conditions = append(r.conditions, filter.New(n))
	return len(r.conditions) - 1
}

// valueSlots returns the columns that n reads outside the conditions of a CASE.
func valueSlots(n eval.Node) (slots []int) {
	if col, ok := n.(*eval.ColNode); ok {
		return []int{col.Slot}
	}
	operands := eval.Operands(n)
	if condition, x, y := eval.Choice(n); condition != nil {
		operands = []eval.Node{x, y}
	}
	for _, o := range operands {
		slots = append(slots, valueSlots(o)...)
	}
	slices.Sort(slots)
	return slices.Compact(slots)
}

// register returns the register of an operand, which may be a constant.
func (r *registers) register(v operand) int {
	if v.constant {
		return r.opRegister(intOp{kind: constant, plus: v.literal})
	}
	return v.reg
}

// cast compiles a cast between integers and decimals that does not round.
func (r *registers) cast(n *eval.CastNode) (operand, bool) {
	x, ok := r.add(n.X)
	by, exact := eval.TenTo(eval.ScaleOf(n.T) - x.scale)
	if !ok || !exact || x.constant || !fitsRegister(n.T) || !fitsRegister(n.X.Typ()) {
		return operand{}, false
	}
	return operand{reg: r.scaled(x.reg, by), scale: eval.ScaleOf(n.T)}, true
}

// fitsRegister reports whether t is a numeric type that can be computed in signed integers.
func fitsRegister(t arrow.DataType) bool {
	physical := eval.PhysicalOf(t)
	return eval.FamilyOf(t) == eval.Numbers && (physical == eval.PhysicalInt || physical == eval.PhysicalDec)
}

func (r *registers) column(n *eval.ColNode) (operand, bool) {
	if physical := eval.PhysicalOf(n.T); physical != eval.PhysicalInt && physical != eval.PhysicalDec {
		return operand{}, false
	}
	i := slices.Index(r.slots, n.Slot)
	if i < 0 {
		i = len(r.slots)
		r.slots = append(r.slots, n.Slot)
	}
	return operand{reg: ^i, scale: eval.ScaleOf(n.T)}, true
}

func constantOf(n *eval.ConstNode) (operand, bool) {
	v := operand{constant: true, scale: eval.ScaleOf(n.V.Typ)}
	if n.V.Null(0) {
		return v, false
	}

	switch eval.PhysicalOf(n.V.Typ) {
	case eval.PhysicalInt:
		v.literal = n.V.Ints[0]
	case eval.PhysicalDec:
		narrow := n.V.Narrow()
		if narrow == nil {
			return v, false
		}
		v.literal = narrow[0]
	default:
		return v, false
	}

	return v, true
}

func (r *registers) arith(n *eval.ArithNode) (operand, bool) {
	if !fitsRegister(n.T) || !fitsRegister(n.X.Typ()) || !fitsRegister(n.Y.Typ()) {
		return operand{}, false
	}

	x, okX := r.add(n.X)
	y, okY := r.add(n.Y)
	if !okX || !okY || (x.constant && y.constant) {
		return operand{}, false
	}

	switch n.Op {
	case expr.Mul:
		return r.times(x, y), true
	case expr.Add:
		return r.plus(x, y, 1, eval.ScaleOf(n.T))
	case expr.Sub:
		return r.plus(x, y, -1, eval.ScaleOf(n.T))
	}

	return operand{}, false
}

func (r *registers) times(x, y operand) operand {
	if x.constant {
		x, y = y, x
	}
	op := intOp{kind: product, x: x.reg, y: y.reg}
	if y.constant {
		op = intOp{kind: affine, x: x.reg, by: y.literal}
	}
	return operand{reg: r.opRegister(op), scale: x.scale + y.scale}
}

// plus emits the vector instructions for x + sign*y, with both operands converted to the given decimal scale.
func (r *registers) plus(x, y operand, sign int64, scale int32) (operand, bool) {
	fx, okX := eval.TenTo(scale - x.scale)
	fy, okY := eval.TenTo(scale - y.scale)
	fy *= sign
	if !okX || !okY {
		return operand{}, false
	}
	if x.constant {
		x, y, fx, fy = y, x, fy, fx
	}
	if !y.constant {
		return operand{
			reg:   r.opRegister(intOp{kind: sum, x: r.scaled(x.reg, fx), y: r.scaled(y.reg, fy)}),
			scale: scale,
		}, true
	}
	c, ok := eval.MulInt(y.literal, fy)
	return operand{reg: r.opRegister(intOp{kind: affine, x: x.reg, by: fx, plus: c}), scale: scale}, ok
}

func (r *registers) scaled(reg int, by int64) int {
	if by == 1 {
		return reg
	}
	return r.opRegister(intOp{kind: affine, x: reg, by: by})
}

// opRegister returns the vector register that holds an operation's result, and adds the operation if it is new.
func (r *registers) opRegister(op intOp) int {
	i := slices.Index(r.ops, op)
	if i < 0 {
		i = len(r.ops)
		r.ops = append(r.ops, op)
		r.used = append(r.used, false)
	}
	return i
}

// use marks a register and its operands as needed.
func (r *registers) use(reg int) {
	if reg < 0 || r.used[reg] {
		return
	}
	r.used[reg] = true
	switch op := r.ops[reg]; op.kind {
	case affine:
		r.use(op.x)
	case sum, product, choice:
		r.use(op.x)
		r.use(op.y)
	}
}

// index converts an instruction's operand reference (^i for input column i, i for operation i) to a vector register
// number.
func (r *registers) index(reg int) int {
	if reg < 0 {
		return ^reg
	}
	return len(r.slots) + reg
}

func (r *registers) len() int { return len(r.slots) + len(r.ops) }

// bounds appends each vector register's value range in a block to dst, by interval arithmetic. It returns false if a
// column is not stored as integers, or if a result may overflow.
func (r *registers) bounds(dst []valueSpan, b *eval.Batch) (_ []valueSpan, ok bool) {
	for _, slot := range r.slots {
		enc := b.Cols[slot].Enc
		if enc == nil || enc.Ints() == nil {
			return nil, false
		}
		if _, nulls := enc.Validity(); nulls > 0 && slices.Contains(r.notNull, slot) {
			return nil, false
		}
		lo, hi := enc.Ints().Bounds()
		dst = append(dst, valueSpan{lo, hi})
	}

	for _, op := range r.ops {
		if op.kind == constant {
			dst = append(dst, valueSpan{op.plus, op.plus})
			continue
		}

		x := dst[r.index(op.x)]
		var out valueSpan
		switch op.kind {
		case choice:
			y := dst[r.index(op.y)]
			out = valueSpan{min(x.lo, y.lo), max(x.hi, y.hi)}
			ok = true
		case affine:
			out, ok = spanProduct(x, valueSpan{op.by, op.by})
			if ok {
				out, ok = spanSum(out, valueSpan{op.plus, op.plus})
			}
		case sum:
			out, ok = spanSum(x, dst[r.index(op.y)])
		case product:
			out, ok = spanProduct(x, dst[r.index(op.y)])
		}
		if !ok {
			return nil, false
		}
		dst = append(dst, out)
	}

	for _, l := range r.limits {
		if span := dst[r.index(l.reg)]; span.lo < l.lo || span.hi > l.hi {
			return nil, false
		}
	}
	return dst, true
}

// valueSpan is an inclusive integer range.
type valueSpan struct{ lo, hi int64 }

func spanSum(a, b valueSpan) (valueSpan, bool) {
	lo, okLo := eval.AddInt(a.lo, b.lo)
	hi, okHi := eval.AddInt(a.hi, b.hi)
	return valueSpan{lo, hi}, okLo && okHi
}

func spanProduct(a, b valueSpan) (out valueSpan, ok bool) {
	for i, pair := range [4][2]int64{{a.lo, b.lo}, {a.lo, b.hi}, {a.hi, b.lo}, {a.hi, b.hi}} {
		p, fits := eval.MulInt(pair[0], pair[1])
		if !fits {
			return out, false
		}
		if i == 0 {
			out = valueSpan{p, p}
		}
		out = valueSpan{min(out.lo, p), max(out.hi, p)}
	}
	return out, true
}

// magnitude returns the largest absolute value in the range.
func (s valueSpan) magnitude() uint64 { return max(absolute(s.lo), absolute(s.hi)) }

func absolute(v int64) uint64 {
	if v < 0 {
		return -uint64(v)
	}
	return uint64(v)
}

// sumsFit reports whether summing this many values from the range always fits 64 bits.
func (s valueSpan) sumsFit(rows int) bool {
	hi, lo := mathbits.Mul64(s.magnitude(), uint64(rows))
	return hi == 0 && lo < 1<<63
}

// compute evaluates the aggregate arguments for a block's vector k: it decodes the input columns into regs and runs the
// needed operations.
func (r *registers) compute(regs [][kern.Vector]int64, conditions [][]kern.Mask, b *eval.Batch, k int) {
	for i, slot := range r.slots {
		b.Cols[slot].Enc.Ints().ReadVector(&regs[i], k)
	}
	for i, op := range r.ops {
		if !r.used[i] {
			continue
		}
		dst := &regs[len(r.slots)+i]
		x := &regs[r.index(op.x)]
		switch op.kind {
		case affine:
			kern.Affine(dst, x, op.by, op.plus)
		case sum:
			kern.Add(dst, x, &regs[r.index(op.y)])
		case product:
			kern.Mul(dst, x, &regs[r.index(op.y)])
		case constant:
			kern.Affine(dst, dst, 0, op.plus)
		case choice:
			*dst = regs[r.index(op.y)]
			for row := range eval.Bits(conditions[op.condition][k][:]).All {
				dst[row] = x[row]
			}
		}
	}
}
