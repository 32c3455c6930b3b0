package eval

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/index"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// function binds a call of a scalar function. The number of arguments agrees with expr.Functions.
type function func(b *Binder, e *expr.Expr) (Node, error)

// functionOf returns the implementation of a function in expr.Functions.
func functionOf(name string) function {
	switch name {
	case "coalesce":
		return (*Binder).bindCoalesce
	case "if":
		return (*Binder).bindCase
	case "nullif":
		return (*Binder).bindNullIf
	case "has_token":
		return (*Binder).bindHasToken
	case "abs":
		return (*Binder).sign
	case "round", "pg_round":
		return (*Binder).round
	case "floor", "ceil":
		return (*Binder).floorOrCeil
	case "now":
		return (*Binder).now
	case "date":
		return (*Binder).date
	case "date_trunc", "pg_date_trunc":
		return (*Binder).dateTrunc
	case "date_diff":
		return (*Binder).dateDiff
	case "time_bucket":
		return (*Binder).timeBucket
	case "contains", "starts_with", "ends_with":
		return (*Binder).search
	case "pg_year_part":
		return (*Binder).postgresYear
	case "pg_time_text":
		return (*Binder).postgresTimeText
	case "epoch", "pg_epoch_part":
		return (*Binder).epoch
	case "to_timestamp":
		return (*Binder).toTimestamp
	case "strftime", "pg_strftime":
		return (*Binder).strftime
	case "decode":
		return (*Binder).decode
	case "pg_convert_from":
		return (*Binder).postgresConvertFrom
	case "concat":
		return (*Binder).concat
	case "greatest", "least":
		return (*Binder).greatestOrLeast
	case "h3_cell_to_parent", "h3_get_resolution", "h3_h3_to_string":
		return (*Binder).h3Function
	case "h3_string_to_h3":
		return (*Binder).h3StringToH3
	case "length", "cardinality":
		return (*Binder).elementCount
	case "struct_extract":
		return (*Binder).nestedPath
	case "json_extract_string":
		return (*Binder).jsonField
	case "json_valid":
		return (*Binder).jsonValid
	case "pg_json_get", "pg_json_get_text", "pg_jsonb":
		return (*Binder).postgresJSONField
	}

	if slices.Contains(pgmath.Functions, name) {
		return (*Binder).postgresFunction
	}
	if expr.IsDistance(name) {
		return (*Binder).distance
	}
	if _, ok := dateParts[name]; ok {
		return (*Binder).datePart
	}
	return (*Binder).textFunction
}

// call binds a scalar function call.
func (b *Binder) call(e *expr.Expr) (Node, error) {
	arity, ok := expr.Functions[e.Name]
	switch {
	case e.Name == wire.KeyedHash && len(e.Args) == 2:
		return b.keyedHash(e)
	case !ok:
		return nil, fault.Errorf(fault.Unsupported, "unknown function %s", e.Name).
			WithHint("one of %s", strings.Join(expr.FunctionNames(), ", "))
	case !arity.Allows(len(e.Args)):
		return nil, fault.Errorf(
			fault.InvalidArgument, "%s cannot take %s", e.Name, fault.Count(len(e.Args), "argument"),
		)
	case e.Name == expr.BM25 && b.Rank == nil:
		return nil, wire.RefuseRanking()
	case expr.IsRanking(e) && b.Rank != nil:
		return b.Rank(e)
	}
	return functionOf(e.Name)(b, e)
}

// funcNode is a call of a function whose other arguments are constants.
type funcNode struct {
	x Node
	t arrow.DataType

	// apply sets the values of out, which already has the length and the nulls of x. Errors count only for live rows.
	apply func(x, out *Vec, live Bits) error
	// applyIn replaces apply in a function that must check the memory or the context of the batch.
	applyIn func(b *Batch, x, out *Vec, live Bits) error
	mayFail bool
	drift   *drift                            // nil: the function cannot prune by distance
	inPred  func(results []int64) *index.Pred // returns the index predicate of f(x) IN (results); may be nil
	grain   grain
	bytes   int64 // see textBytes; 0: a result is no longer than x

	isLower           bool       // the function is lower
	isNanosecondCount bool       // see nanosecondCount
	prefilter         *prefilter // the result is true only if x passes; may be nil
}

func (f *funcNode) Typ() arrow.DataType { return f.t }

func (f *funcNode) Eval(b *Batch, live Bits) (*Vec, error) {
	if v := lookUp(f, b); v != nil {
		return v, nil
	}

	x, err := f.x.Eval(b, live)
	if err != nil {
		return nil, err
	}
	if err := interrupted(b.Ctx); err != nil {
		return nil, err
	}

	out := &Vec{Typ: f.t, N: x.N, One: x.One, Valid: x.Valid}
	if f.applyIn != nil {
		return out, f.applyIn(b, x, out, live)
	}
	return out, f.apply(x, out, live)
}

// callNode is a call of a function with several varying arguments. It cannot fail.
type callNode struct {
	args  []Node
	t     arrow.DataType
	apply func(args []*Vec) *Vec
	bytes int64 // see textBytes; 0: a result is no longer than the longest argument
}

func (c *callNode) Typ() arrow.DataType { return c.t }

func (c *callNode) Eval(b *Batch, live Bits) (_ *Vec, err error) {
	if c.bytes > 0 { // other calls are no slower than a lookup
		if v := lookUp(c, b); v != nil {
			return v, nil
		}
	}

	defer b.releaseTo(b.heldBytes)
	args := make([]*Vec, len(c.args))
	for i, n := range c.args {
		args[i], err = b.evalHeld(n, live)
		if err != nil {
			return nil, err
		}
	}
	if c.bytes > 0 { // the result has all arguments
		total := int64(0)
		for _, v := range args {
			total += v.expandedBytes()
		}
		if err := b.checkRoom(total); err != nil {
			return nil, err
		}
	}
	return c.apply(args), nil
}

// infallible returns the node of a function that cannot fail.
func (b *Binder) infallible(x Node, t arrow.DataType, apply func(x, out *Vec)) (Node, error) {
	return b.fold(&funcNode{x: x, t: t, apply: neverFailing(apply)})
}

func neverFailing(apply func(x, out *Vec)) func(x, out *Vec, live Bits) error {
	return func(x, out *Vec, _ Bits) error {
		apply(x, out)
		return nil
	}
}

// textArgument binds argument i of a call, which must be a string constant.
func (b *Binder) textArgument(e *expr.Expr, i int) (string, error) {
	n, err := b.operand(e.Args[i])
	switch {
	case err != nil:
		return "", err
	case !isConst(n) || IsNull(n) || n.Typ().ID() != arrow.STRING:
		return "", unsupported(e, "needs a string constant as argument %d", i+1)
	}
	return n.(*ConstNode).V.Strs[0], nil
}

// intArgument binds argument i of a call, which must be a constant from lo to hi whose type converts implicitly to t.
func (b *Binder) intArgument(e *expr.Expr, i int, t arrow.DataType, lo, hi int64) (int, error) {
	n, err := b.operand(e.Args[i])
	if err != nil {
		return 0, err
	}
	return intConstant(n, e, i, t, lo, hi)
}

// intConstant is like intArgument, for an argument that is already bound to n.
func intConstant(n Node, e *expr.Expr, i int, t arrow.DataType, lo, hi int64) (int, error) {
	c, ok := n.(*ConstNode)
	if ok && !IsNull(n) && arrow.IsSignedInteger(n.Typ().ID()) && holds(t, n.Typ()) && within(c.V.Ints, lo, hi) {
		return int(c.V.Ints[0]), nil
	}
	return 0, unsupported(e, "needs a constant of type %s from %d to %d as argument %d", TypeText(t), lo, hi, i+1)
}

// wrongArgument returns the error for a function argument that has the wrong type t. The hint suggests a cast to the
// type named as.
func wrongArgument(e *expr.Expr, t arrow.DataType, want, as string) error {
	return fault.Errorf(fault.InvalidArgument, "%s: the argument is of type %s, not %s", e, TypeText(t), want).
		WithHint("cast the argument, as in CAST(%s AS %s)", e.Args[0], as)
}
