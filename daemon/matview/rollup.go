package matview

import (
	"github.com/tarnlake/tarn/expr"
)

// rollup translates a resolved, grouped query on a source into a query on state rows.
type rollup struct {
	*state
	buckets []*bucket // by key; nil: the key is no time bucket
	failed  bool      // the state lacks a key or an aggregate
}

func newRollup(d *definition) *rollup {
	r := &rollup{state: d.state}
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
	if e.Op.IsAggregate() && r.aggregate(e) != nil {
		return r.aggregate(e)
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
