package pushdown

import (
	"fmt"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB merges the partial aggregates of a fragment. If the engine lacks a function in an aggregate's FILTER clause, DuckDB filters the
// partial results. If it lacks a function in the argument, DuckDB weights each value by its row count:
//
//	SELECT sum(total) FILTER (WHERE md5(os) < '8'), sum(bit_count(n)) FROM clicks
//	SELECT sum(s) FILTER (WHERE md5(os) < '8'), sum(bit_count(n) * c) FROM (SELECT os, n, sum(total) AS s, count(*) AS c FROM clicks GROUP BY ALL)

// mergedBy has the function that combines the partial results of an aggregate.
var mergedBy = map[expr.Op]string{expr.Count: "sum", expr.Sum: "sum", expr.Avg: "sum", expr.Min: "min", expr.Max: "max"}

func canMerge(aggregate *expr.Expr) bool { return !aggregate.Distinct && mergedBy[aggregate.Op] != "" }

// divide splits an aggregate that the engine cannot compute into a partial aggregate and the text that is left to DuckDB. The call's
// value is nil if that is impossible.
func (x *split) divide(at span) call {
	s := x.text.Original
	filter := min(s.Closing(at.start+1)+1, at.end)
	if value := x.scope.resolve(x.text.parts.Expr(at.start, filter), nil); value != nil && canMerge(value) && s.Is(filter, "filter") {
		return call{span: at, value: value, left: span{filter, at.end}}
	}

	c := call{span: at, left: span{at.start + 1, at.end}}
	if slices.Contains([]string{"COUNT", "SUM", "AVG"}, s.Word(at.start)) && !s.Is(filter, "within") && len(x.text.split(span{at.start + 2, filter - 1}, ",")) == 1 {
		c.value = expr.New(expr.Count, expr.New(expr.Star))
	}
	return c
}

// merge returns the expression that computes an aggregate from the fragment.
func (x *split) merge(c call, f *Fragment) string {
	var columns []string
	for _, i := range c.columns {
		columns = append(columns, x.name+"."+syntax.QuoteName(f.Schema.Field(i).Name))
	}
	filter := x.text.edited(c.left)
	decimal, _ := f.Schema.Field(c.columns[0]).Type.(*arrow.Decimal128Type)
	switch op := c.value.Op; {
	case x.ungrouped:
		return columns[0]
	case !c.partial:
		return aggregateText("first", columns[0], "")
	case c.left.start == c.start+1:
		return x.weighted(c, columns[0])
	case op == expr.Count:
		return countText(columns[0], filter)
	case op == expr.Avg && decimal != nil && decimal.Scale > 0: // divides unscaled values, so that it rounds once, like avg
		unscaled := fmt.Sprintf("replace(CAST(%s AS VARCHAR), '.', '')", aggregateText("sum", columns[0], filter))
		return quotientText(unscaled, fmt.Sprintf("%s * 1e%d", aggregateText("sum", columns[1], filter), decimal.Scale))
	case op == expr.Avg:
		return quotientText(aggregateText("sum", columns[0], filter), aggregateText("sum", columns[1], filter))
	}
	return aggregateText(mergedBy[c.value.Op], columns[0], filter)
}

// weighted returns a count, sum or average in which each row of the fragment counts as often as the column weight says.
func (x *split) weighted(c call, weight string) string {
	s := x.text.Original
	end := s.Closing(c.start+1) + 1
	argument := x.text.edited(span{c.start + 1, end})
	filter := x.text.edited(span{end, c.end})

	counted := fmt.Sprintf("CASE WHEN %s IS NOT NULL THEN %s END", argument, weight)
	sum := aggregateText("sum", fmt.Sprintf("list_sum([%s]) * %s", argument, weight), filter) // list_sum widens the value as sum does
	switch s.Word(c.start) {
	case "COUNT":
		return countText(counted, filter)
	case "SUM":
		return sum
	}
	return quotientText(sum, aggregateText("sum", counted, filter))
}

func aggregateText(name, argument, filter string) string { return name + "(" + argument + ")" + filter }

func countText(counts, filter string) string {
	return "CAST(coalesce(" + aggregateText("sum", counts, filter) + ", 0) AS BIGINT)"
}

func quotientText(sum, count string) string { return "(CAST(" + sum + " AS DOUBLE) / (" + count + "))" }

// edited returns the current text of a span, which ends any comment.
func (t *Text) edited(in span) string {
	if in.isEmpty() {
		return ""
	}
	return " " + t.Edited.Until(in.end).From(in.start).String() + "\n"
}
