package statement

import (
	"context"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/sql/session"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/internal/sql"
	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/internal/transport"
)

// projection is the select list and the condition of a query over rows in memory, bound by the node's engine.
type projection struct {
	condition eval.Node // nil: all rows
	values    []eval.Node
}

// project is like eachOver, but spares the request to tarn-sqld if the engine can run the query. That request would
// double the cost of a small statement. The result's columns then have stored types, and no names.
func (n *Node) project(
	ctx context.Context, sess session.Session, query *syntax.Query, fields []schema.Field, rows arrow.RecordBatch,
	f func(arrow.RecordBatch) error,
) error {
	p := n.bindProjection(ctx, query, &schema.Schema{Fields: fields})
	if p == nil {
		_, err := n.eachOver(ctx, sess, n.generated(query), rows, f)
		return err
	}
	for part := range transport.Slices(rows, sentBytes) {
		result, err := p.over(ctx, part.Columns())
		if err != nil {
			return err
		}
		if err := n.inSlices(ctx, f)(result); err != nil {
			return err
		}
	}
	return nil
}

// bindProjection returns nil if the engine cannot run the query. tarn-sqld then runs it, or explains what is wrong.
func (n *Node) bindProjection(ctx context.Context, query *syntax.Query, columns *schema.Schema) *projection {
	parsed, err := sql.ParseGenerated(n.generated(query).Statement)
	if err != nil || parsed.Refusal != nil || parsed.Query == nil || n.Source.NoPushdown {
		return nil
	}

	names := eval.Resolver{Ctx: ctx, Schema: columns}
	binder := eval.Binder{
		Ctx:           ctx,
		Zone:          n.now.Location(),
		Now:           n.now,
		Lazy:          true,
		ExactDecimals: parsed.Query.ExactDecimals,
		Column: func(name string) (*eval.ColNode, error) {
			slot := columns.Index(name)
			return &eval.ColNode{T: columns.Fields[slot].Type, Slot: slot}, nil
		},
	}

	p := &projection{}
	where, err := names.Resolve(parsed.Query.Where)
	if err == nil && where != nil {
		p.condition, err = binder.Condition(where)
	}
	if err != nil {
		return nil
	}
	for _, item := range parsed.Query.Select {
		e, err := names.Resolve(item.Expr)
		if err != nil {
			return nil
		}
		value, err := binder.Result(e)
		if err != nil {
			return nil
		}
		p.values = append(p.values, value)
	}
	return p
}

// over returns the values for the rows that satisfy the condition. They are not computed for other rows, for which they
// might fail.
func (p *projection) over(ctx context.Context, columns []arrow.Array) (arrow.RecordBatch, error) {
	columns, err := p.filter(ctx, columns)
	if err != nil {
		return nil, err
	}
	batch := eval.BatchOf(ctx, columns)
	fields := make([]schema.Field, len(p.values))
	values := make([]arrow.Array, len(p.values))
	for i, node := range p.values {
		v, err := batch.Materialize(node)
		if err != nil {
			return nil, err
		}
		values[i] = v.Array()
		fields[i].Type = values[i].DataType()
	}
	return batchOf(fields, values, batch.N), nil
}

func (p *projection) filter(ctx context.Context, columns []arrow.Array) ([]arrow.Array, error) {
	if p.condition == nil {
		return columns, nil
	}
	result, err := p.condition.Eval(eval.BatchOf(ctx, columns), nil)
	if err != nil {
		return nil, err
	}
	return schema.TakeColumns(columns, result.Truth().Rows(result.N))
}
