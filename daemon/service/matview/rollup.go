package matview

import (
	"cmp"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/internal/pgmath"
)

// rollup translates a resolved, grouped query on a source into a query on state rows.
type rollup struct {
	*state
	plan    *scan.Plan // of the query on the source
	buckets []*bucket  // by key; nil: the key is no time bucket
	failed  bool       // the state lacks a key or an aggregate
}

func newRollup(d *definition, plan *scan.Plan) *rollup {
	r := &rollup{state: d.state, plan: plan}
	for _, key := range r.keys {
		r.buckets = append(r.buckets, bucketOf(key, d.source.Schema, d.query.TimeZone))
	}
	return r
}

// query returns q without its WHERE.
func (r *rollup) query(q expr.Query) expr.Query {
	out := sessionOf(&q)
	out.SQL = q.SQL
	out.Subquery = q.Subquery
	out.Limit = q.Limit
	out.Offset = q.Offset
	for _, item := range q.Select {
		out.Select = append(out.Select, expr.Item{Expr: r.translate(item.Expr), Name: item.Name})
	}
	for _, key := range q.GroupBy {
		out.GroupBy = append(out.GroupBy, r.translate(key))
	}
	for _, key := range q.OrderBy {
		key.Expr = r.translate(key.Expr)
		out.OrderBy = append(out.OrderBy, key)
	}

	out.Having = r.translate(q.Having)
	if len(q.GroupBy) > 0 {
		out.Having = allOf(r.exists(), out.Having)
	}
	return out
}

// translate returns an expression over the source, which may be nil, as an expression over state rows.
func (r *rollup) translate(e *expr.Expr) *expr.Expr {
	if e == nil {
		return nil
	}
	if i := indexOf(r.keys, e); i >= 0 {
		return r.key(i)
	}
	for i, b := range r.buckets {
		if coarser := b.coarsened(e, r.column(i)); coarser != nil {
			return coarser
		}
	}
	if e.Op.IsAggregate() {
		if out := cmp.Or(r.aggregate(e), r.aggregateOfKeys(e)); out != nil {
			return out
		}
	}
	r.failed = r.failed || e.Op == expr.Column || e.Op.IsAggregate()

	out := *e
	out.Args = nil
	for _, arg := range e.Args {
		out.Args = append(out.Args, r.translate(arg))
	}
	return &out
}

// tryTranslate is like translate, but returns nil instead of failing.
func (r rollup) tryTranslate(e *expr.Expr) *expr.Expr {
	r.failed = false
	if out := r.translate(e); !r.failed {
		return out
	}
	return nil
}

// aggregate returns an aggregate over the source as an expression over state rows, or nil.
func (r *rollup) aggregate(e *expr.Expr) *expr.Expr {
	var parts []*expr.Expr
	for _, partial := range partialsOf(e) {
		i := r.findPartial(partial)
		if i < 0 {
			return nil
		}
		parts = append(parts, r.combined(i))
	}

	switch {
	case parts == nil:
		return nil
	case e.Op == expr.Count:
		return call("coalesce", parts[0], expr.Num("0"))
	case len(parts) == 1:
		return parts[0]
	case e.Op == expr.PgSum:
		parts[1] = cast(parts[1], r.plan.TypeOf(e))
	case e.Op == expr.PgAvg:
		parts[1] = call(pgmath.Divide, parts[1], parts[0])
	case e.Op == expr.Avg:
		parts[1] = expr.New(expr.Div, cast(parts[1], arrow.PrimitiveTypes.Float64), parts[0])
	}
	return expr.New(expr.Case, expr.New(expr.Gt, parts[0], expr.Num("0")), parts[1], expr.Lit(expr.Null, ""))
}

// findPartial returns the index of a partial aggregate, or -1. The view and the query may come from different ports.
func (r *rollup) findPartial(partial *expr.Expr) int {
	if i := indexOf(r.partials, partial); i >= 0 {
		return i
	}
	native := func(e *expr.Expr) *expr.Expr { return expr.Rewrite(e, r.nativeProduct) }
	return indexOf(eval.Convert(r.partials, native), native(partial))
}

// nativeProduct returns a product of the PostgreSQL port as x * y if that has the same values, and otherwise e.
func (r *rollup) nativeProduct(e *expr.Expr) *expr.Expr {
	if e.Op != expr.Call || e.Name != pgmath.Multiply {
		return e
	}
	product := expr.New(expr.Mul, e.Args...)
	own := r.typeInSource(e)
	native := r.typeInSource(product)
	if own == nil || native == nil || own.ID() != native.ID() || eval.ScaleOf(own) != eval.ScaleOf(native) {
		return e
	}
	return product
}

// typeInSource returns the type of an expression over the source's columns, or nil if it needs more than those.
func (r *rollup) typeInSource(e *expr.Expr) arrow.DataType {
	columns := r.plan.Snapshot().Schema
	b := eval.Binder{Column: func(name string) (*eval.ColNode, error) {
		i := columns.Index(name)
		if i < 0 {
			return nil, errNeedsAllRows
		}
		return &eval.ColNode{T: columns.Fields[i].Type}, nil
	}}
	n, err := b.Bind(e)
	if err != nil {
		return nil
	}
	return n.Typ()
}

// aggregateOfKeys translates a count, a minimum or a maximum of an expression of the keys, such as count(1). Otherwise
// it returns nil.
func (r *rollup) aggregateOfKeys(e *expr.Expr) *expr.Expr {
	if (e.Op != expr.Count && e.Op != expr.Min && e.Op != expr.Max) || e.Args[0].Op == expr.Star {
		return nil
	}
	x := r.tryTranslate(e.Args[0])
	rows := r.column(len(r.keys))
	null := expr.Lit(expr.Null, "")
	switch {
	case x == nil:
		return nil
	case e.Op == expr.Count && !e.Distinct:
		total := expr.New(expr.Sum, expr.New(expr.Case, expr.New(expr.IsNull, x), null, rows))
		return call("coalesce", cast(total, r.types[len(r.keys)]), expr.Num("0"))
	}
	out := *e
	out.Args = []*expr.Expr{expr.New(expr.Case, expr.New(expr.Gt, rows, expr.Num("0")), x, null)}
	return &out
}
