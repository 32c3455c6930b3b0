package eval

import (
	"slices"
	"strings"
	"time"
	"unicode/utf8"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
	"github.com/tarnlake/tarn/schema"
)

// Scalar SQL functions: expr.Functions has their names and numbers of arguments. Binder.call
// binds a call. bindFunction checks the type of the argument and returns the node that
// computes the function; most of these nodes follow below. abs is a negNode, has_token is
// in token.go.

// call binds a scalar function call.
func (b *Binder) call(e *expr.Expr) (Node, error) {
	want, ok := expr.Functions[e.Name]
	if !ok {
		return nil, fault.Errorf(fault.Unsupported, "unknown function %s", e.Name).WithHint("%s", functionNames())
	}

	if len(e.Args) != want {
		return nil, fault.Errorf(fault.InvalidArgument, "%s takes %d arguments, not %d", e.Name, want, len(e.Args))
	}

	switch e.Name {
	case "coalesce":
		return b.bindCoalesce(e)
	case "if":
		return b.bindIf(e)
	case "has_token":
		return b.bindHasToken(e)
	}

	if isNull(literalOf(e.Args[0])) {
		return &ConstNode{Nulls(functionType(e.Name), 1)}, nil
	}

	x, err := b.Bind(e.Args[0])
	if err != nil {
		return nil, err
	}

	n, err := bindFunction(e, x)
	if err != nil {
		return nil, err
	}

	return fold(n, x)
}

// functionType returns a function's result type for a NULL argument.
func functionType(name string) arrow.DataType {
	switch name {
	case "date":
		return arrow.FixedWidthTypes.Date32
	case "lower", "upper":
		return arrow.BinaryTypes.String
	}
	return arrow.PrimitiveTypes.Int64
}

// bindFunction returns the node that applies a function with one argument to x.
func bindFunction(e *expr.Expr, x Node) (Node, error) {
	t := x.Typ()
	switch e.Name {
	case "year", "month", "day", "hour", "date":
		if t.ID() != arrow.DATE32 && t.ID() != arrow.TIMESTAMP {
			return nil, wrongArgument(e, t, "a date or timestamp", "DATE")
		}
		if err := checkZone(t); err != nil {
			return nil, err
		}
		zone, _ := zoneOf(t)
		if e.Name == "date" {
			return &dateNode{x, zone}, nil
		}
		return &datePartNode{x, e.Name, zone}, nil
	case "lower", "upper", "length":
		if t.ID() != arrow.STRING {
			return nil, wrongArgument(e, t, "a string", "VARCHAR")
		}
		return &textNode{x, e.Name}, nil
	}

	if Family(t) != "number" {
		return nil, wrongArgument(e, t, "a number", "DOUBLE")
	}

	if PhysicalOf(t) == PhysicalInt {
		x = &castNode{x, arrow.PrimitiveTypes.Int64}
	}

	return &negNode{x: x, onlyNegative: true, e: e}, nil
}

// wrongArgument returns the error for a function argument that has the wrong type t. The hint suggests a cast to the type named
// as.
func wrongArgument(e *expr.Expr, t arrow.DataType, want, as string) error {
	return fault.Errorf(fault.InvalidArgument, "%s: the argument is of type %s, not %s", e, schema.TypeText(t), want).
		WithHint("cast the argument, as in CAST(%s AS %s)", e.Args[0], as)
}

func (b *Binder) bindCoalesce(e *expr.Expr) (Node, error) {
	x, y, err := b.bindCommonType(e, e.Args[0], e.Args[1])
	if err != nil {
		return nil, err
	}
	return fold(&coalesceNode{x, y}, x, y)
}

func (b *Binder) bindIf(e *expr.Expr) (Node, error) {
	cond, err := b.Condition(e.Args[0])
	if err != nil {
		return nil, err
	}
	x, y, err := b.bindCommonType(e, e.Args[1], e.Args[2])
	if err != nil {
		return nil, err
	}
	return fold(&ifNode{cond, x, y}, cond, x, y)
}

// functionNames returns the hint for an unknown function.
func functionNames() string {
	names := make([]string, 0, len(expr.Functions))
	for name := range expr.Functions {
		names = append(names, name)
	}
	slices.Sort(names)
	return "one of " + strings.Join(names, ", ")
}

// datePartNode computes year, month, day or hour of a date or timestamp, in the time zone of
// the timestamp.
type datePartNode struct {
	x    Node
	name string
	zone *time.Location
}

func (p *datePartNode) Typ() arrow.DataType { return arrow.PrimitiveTypes.Int64 }

func (p *datePartNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := p.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	out := &Vec{Typ: p.Typ(), N: x.N, One: x.One, Valid: x.Valid}
	if days := p.daysOf(x); days != nil {
		out.Ints = p.ofDays(days)
		return out, nil
	}
	out.Ints = Convert(x.Ints, func(v int64) int64 { return p.of(time.Unix(instantIn(x.Typ, v).sec, 0).In(p.zone)) })
	return out, nil
}

func (p *datePartNode) of(t time.Time) int64 {
	switch p.name {
	case "year":
		return int64(t.Year())
	case "month":
		return int64(t.Month())
	case "day":
		return int64(t.Day())
	}
	return int64(t.Hour())
}

// daysOf returns dates or timestamps as days since 1970, or nil if the date part also depends on the time of day or the time
// zone.
func (p *datePartNode) daysOf(x *Vec) []int64 {
	switch {
	case p.name == "hour":
		return nil
	case x.Typ.ID() == arrow.DATE32:
		return x.Ints
	case p.zone != time.UTC:
		return nil
	}
	unit, _ := unitOf(x.Typ)
	day := secondsPerDay * perSecond(unit)
	return Convert(x.Ints, func(v int64) int64 { return floorDiv(v, day) })
}

// ofDays extracts the year, month or day of the month from days since 1970. If their range is narrow, each distinct day is
// computed once.
func (p *datePartNode) ofDays(days []int64) []int64 {
	ofDay := func(day int64) int64 { return p.of(time.Unix(day*secondsPerDay, 0).UTC()) }
	lo, hi := RangeOfInts(days)
	if len(days) == 0 || uint64(hi)-uint64(lo) >= uint64(len(days)) {
		return Convert(days, ofDay)
	}
	parts := make([]int64, hi-lo+1)
	for i := range parts {
		parts[i] = ofDay(lo + int64(i))
	}
	return Convert(days, func(day int64) int64 { return parts[day-lo] })
}

// dateNode computes the day of a timestamp in its time zone.
type dateNode struct {
	x    Node
	zone *time.Location
}

func (d *dateNode) Typ() arrow.DataType { return arrow.FixedWidthTypes.Date32 }

func (d *dateNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := d.x.Eval(b, live)
	if err != nil {
		return nil, err
	}

	out := &Vec{Typ: d.Typ(), N: x.N, One: x.One, Valid: x.Valid}
	out.Ints = Convert(x.Ints, func(v int64) int64 {
		sec := instantIn(x.Typ, v).sec
		_, offset := time.Unix(sec, 0).In(d.zone).Zone()
		return floorDiv(sec+int64(offset), secondsPerDay)
	})

	for i, day := range out.Ints {
		if day != int64(int32(day)) && isLive(x, i, live) {
			return nil, castError(x, i, d.Typ())
		}
	}

	return out, nil
}

// textNode computes lower, upper or length of a string.
type textNode struct {
	x    Node
	name string
}

func (t *textNode) Typ() arrow.DataType {
	if t.name == "length" {
		return arrow.PrimitiveTypes.Int64
	}
	return arrow.BinaryTypes.String
}

func (t *textNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := t.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	out := &Vec{Typ: t.Typ(), N: x.N, One: x.One, Valid: x.Valid}
	switch t.name {
	case "lower":
		out.Strs = Convert(x.Strs, strings.ToLower)
	case "upper":
		out.Strs = Convert(x.Strs, strings.ToUpper)
	case "length":
		out.Ints = Convert(x.Strs, func(s string) int64 { return int64(utf8.RuneCountInString(s)) })
	default:
		panic("BUG: no code for function " + t.name)
	}
	return out, nil
}

// coalesceNode returns x if it is not null, else y. Both have the same type.
type coalesceNode struct{ x, y Node }

func (c *coalesceNode) Typ() arrow.DataType { return c.x.Typ() }

func (c *coalesceNode) Eval(b *Batch, live Bits) (*Vec, error) {
	x, err := c.x.Eval(b, live)
	if err != nil || x.Valid == nil {
		return x, err
	}
	missing := minus(nil, x.Validity(), x.N)
	y, err := c.y.Eval(b, Intersect(live, missing))
	if err != nil {
		return nil, err
	}
	return choose(x.Validity(), x, y), nil
}

// ifNode returns x if the condition is true, and y if it is false or null.
type ifNode struct{ cond, x, y Node }

func (n *ifNode) Typ() arrow.DataType { return n.x.Typ() }

func (n *ifNode) Eval(b *Batch, live Bits) (*Vec, error) {
	cond, err := n.cond.Eval(b, live)
	if err != nil {
		return nil, err
	}
	truth := cond.Truth()
	x, err := n.x.Eval(b, Intersect(live, truth))
	if err != nil {
		return nil, err
	}
	y, err := n.y.Eval(b, minus(live, truth, cond.N))
	if err != nil {
		return nil, err
	}
	return choose(truth, x, y), nil
}

// choose returns the values of x for the rows in first, and the values of y for all other rows. Both have the same type.
func choose(first Bits, x, y *Vec) *Vec {
	out := &Vec{Typ: x.Typ, N: x.N}
	if x.Valid != nil || y.Valid != nil {
		out.Valid = Fill(x.N, func(i int) bool { return first.Has(i) && !x.Null(i) || !first.Has(i) && !y.Null(i) })
	}

	xs := x.Step()
	ys := y.Step()
	switch PhysicalOf(x.Typ) {
	case PhysicalInt:
		out.Ints = chooseOf(first, x.Ints, y.Ints, xs, ys, x.N)
	case PhysicalUint:
		out.Uints = chooseOf(first, x.Uints, y.Uints, xs, ys, x.N)
	case PhysicalFloat:
		out.Floats = chooseOf(first, x.Floats, y.Floats, xs, ys, x.N)
	case PhysicalDec:
		a := x.Narrow()
		b := y.Narrow()
		if a != nil && b != nil {
			out.Small = chooseOf(first, a, b, xs, ys, x.N)
		} else {
			out.Decs = chooseOf(first, x.Decimals(), y.Decimals(), xs, ys, x.N)
		}
	case PhysicalStr:
		out.Strs = chooseOf(first, x.Strs, y.Strs, xs, ys, x.N)
	case PhysicalBool:
		a := x.Truth()
		b := y.Truth()
		out.Bools = Fill(x.N, func(i int) bool { return first.Has(i) && a.Has(i) || !first.Has(i) && b.Has(i) })
	default:
		panic("BUG: no choice between values of type " + x.Typ.String())
	}

	return out
}

func chooseOf[T any](first Bits, x, y []T, xs, ys, n int) []T {
	out := make([]T, n)
	for i := range out {
		if first.Has(i) {
			out[i] = x[i&xs]
		} else {
			out[i] = y[i&ys]
		}
	}
	return out
}
