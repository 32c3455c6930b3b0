package matview

import (
	"context"
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/daemon/query/scan"
	"github.com/tarnlake/tarn/internal/schema"
)

// state describes the partial aggregates of a grouped additive view. Its columns are the GROUP BY keys, count(*) and
// the other partial aggregates. A group may have several rows, which a rollup combines:
//
//	avg(x)   is computed as   count(x), sum(x)   and read as   sum(sums) / sum(counts)
type state struct {
	keys     []*expr.Expr // over the source
	partials []*expr.Expr
	types    []arrow.DataType // of keys and partials in the engine
	columns  *schema.Schema
	session  expr.Query // has only the time zone and the like

	isInvertible bool // removed rows can be subtracted
}

var countAll = expr.New(expr.Count, expr.New(expr.Star))

// partialsOf returns the aggregates from which a rollup computes an aggregate, or nil.
func partialsOf(e *expr.Expr) []*expr.Expr {
	switch x := e.Args[0]; {
	case e.Op == expr.Min, e.Op == expr.Max, e.Op == expr.BoolAnd, e.Op == expr.BoolOr:
		return []*expr.Expr{expr.New(e.Op, x)}
	case e.Distinct:
	case e.Op == expr.Count:
		return []*expr.Expr{e}
	case e.Op.Native() == expr.Sum, e.Op.Native() == expr.Avg:
		return []*expr.Expr{expr.New(expr.Count, x), expr.New(expr.Sum, x)}
	case e.Op == expr.CountIf:
		return []*expr.Expr{expr.New(expr.Count, x), e}
	}
	return nil
}

func isSum(partial *expr.Expr) bool {
	return partial.Op == expr.Count || partial.Op == expr.Sum || partial.Op == expr.CountIf
}

// aggregatesOf returns the aggregates in the output columns and HAVING.
func aggregatesOf(q *expr.Query) (all []*expr.Expr) {
	for _, item := range append(selecting(q.Having), q.Select...) {
		expr.Walk(item.Expr, func(e *expr.Expr) bool {
			if e.Op.IsAggregate() {
				all = append(all, e)
			}
			return !e.Op.IsAggregate()
		})
	}
	return all
}

// newState returns the state for a grouped query, or the reason why the query is not additive.
func newState(p *scan.Plan) (_ *state, reason string) {
	q := p.Resolved()
	s := &state{partials: []*expr.Expr{countAll}, session: sessionOf(q), isInvertible: true}
	for _, key := range q.GroupBy {
		if !isComparable(p.TypeOf(key)) {
			return nil, fmt.Sprintf("the GROUP BY key %s has the type %s", key, eval.TypeText(p.TypeOf(key)))
		}
		s.keys = appendNew(s.keys, key)
	}
	for _, e := range aggregatesOf(q) {
		partials := partialsOf(e)
		if partials == nil {
			return nil, fmt.Sprintf("%s needs all rows of its group", e)
		}
		s.partials = appendNew(s.partials, partials...)
	}

	partial := s.query(q.Where)
	partial.Table = q.Table
	partial.Restriction = q.Restriction
	typed, err := scan.New(context.Background(), p.Snapshot(), &partial, scan.Options{})
	if err == nil {
		err = s.setTypes(typed)
	}
	if err != nil {
		return nil, "its partial aggregates cannot be stored: " + fault.FromError(err).Message
	}
	return s, ""
}

func appendNew(list []*expr.Expr, more ...*expr.Expr) []*expr.Expr {
	for _, e := range more {
		if indexOf(list, e) < 0 {
			list = append(list, e)
		}
	}
	return list
}

func indexOf(list []*expr.Expr, e *expr.Expr) int {
	text := e.String()
	return slices.IndexFunc(list, func(other *expr.Expr) bool { return other.Op == e.Op && other.String() == text })
}

// sessionOf returns an empty query that evaluates expressions as q does.
func sessionOf(q *expr.Query) expr.Query {
	return expr.Query{TimeZone: q.TimeZone, Now: q.Now, Joins: q.Joins}
}

func (s *state) setTypes(p *scan.Plan) error {
	s.columns = &schema.Schema{ID: 1}
	for i, e := range slices.Concat(s.keys, s.partials) {
		t := p.TypeOf(e)
		stored, err := schema.ParseType(schema.TypeText(t)) // HUGEINT becomes a decimal
		if err != nil {
			return err
		}
		name := fmt.Sprint("key_", i+1)
		if i >= len(s.keys) {
			name = fmt.Sprint(e.Op, "_", i+1-len(s.keys))
			s.isInvertible = s.isInvertible && isSum(e) && !arrow.IsFloating(t.ID())
		}
		s.types = append(s.types, t)
		s.columns.Fields = append(s.columns.Fields, schema.Field{
			ID:       int32(i + 1),
			Name:     name,
			Type:     stored,
			Nullable: true,
		})
	}
	return nil
}

// fields returns the columns of a state, which may be nil.
func (s *state) fields() []schema.Field {
	if s == nil {
		return nil
	}
	return s.columns.Fields
}

// sortBy returns the sort key of the state's table. Times come first, because new rows touch few of them.
func (s *state) sortBy() (names []string) {
	for _, f := range s.columns.Fields[:len(s.keys)] {
		if isTime(f.Type) {
			names = slices.Insert(names, 0, f.Name)
		} else {
			names = append(names, f.Name)
		}
	}
	const enough = 4
	return names[:min(len(names), enough)]
}

// query returns the query that computes state rows from the source rows that match a condition.
func (s *state) query(where *expr.Expr) expr.Query {
	q := s.session
	q.Select = selecting(slices.Concat(s.keys, s.partials)...)
	q.Where = where
	q.GroupBy = s.keys
	return q
}

// negated returns query with negative counts and sums.
func (s *state) negated(where *expr.Expr) expr.Query {
	q := s.query(where)
	for i := len(s.keys); i < len(q.Select); i++ {
		q.Select[i].Expr = expr.New(expr.Neg, q.Select[i].Expr)
	}
	return q
}

func (s *state) column(i int) *expr.Expr { return expr.Col(s.columns.Fields[i].Name) }

// key returns a key's column with the type that the key has in queries on the source.
func (s *state) key(i int) *expr.Expr {
	if s.types[i] == eval.Hugeint {
		return cast(s.column(i), s.types[i])
	}
	return s.column(i)
}

// combined returns the aggregate that combines the values of a partial aggregate, in the type of that aggregate.
func (s *state) combined(partial int) *expr.Expr {
	i := len(s.keys) + partial
	if e := s.partials[partial]; !isSum(e) {
		return cast(expr.New(e.Op, s.column(i)), s.types[i])
	}
	return cast(expr.New(expr.Sum, s.column(i)), s.types[i])
}

// exists is the condition on a group of state rows that the source has rows of that group.
func (s *state) exists() *expr.Expr { return expr.New(expr.Gt, s.combined(0), expr.Num("0")) }

// merged returns the query that leaves one state row for each existing group.
func (s *state) merged() expr.Query {
	q := s.session
	q.GroupBy = columnsOf(s.columns)[:len(s.keys)]
	q.Select = selecting(q.GroupBy...)
	for i := range s.partials {
		q.Select = append(q.Select, selecting(s.combined(i))...)
	}
	q.Having = s.exists()
	return q
}

func cast(e *expr.Expr, to arrow.DataType) *expr.Expr {
	return &expr.Expr{Op: expr.Cast, Name: eval.TypeText(to), Args: []*expr.Expr{e}}
}

func call(function string, args ...*expr.Expr) *expr.Expr {
	return &expr.Expr{Op: expr.Call, Name: function, Args: args}
}
