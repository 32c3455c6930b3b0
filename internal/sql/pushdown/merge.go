package pushdown

import (
	"fmt"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// DuckDB merges the partial aggregates of a fragment. If the engine lacks a function in an aggregate's FILTER clause,
// DuckDB filters the partial results. If it lacks a function in the argument, DuckDB weights each value by its row
// count:
//
//	SELECT sum(total) FILTER (WHERE md5(os) < '8'), sum(bit_count(n)) FROM clicks
//	SELECT sum(s) FILTER (WHERE md5(os) < '8'), sum(bit_count(n) * c)
//	FROM (SELECT os, n, sum(total) AS s, count(*) AS c FROM clicks GROUP BY ALL)

// mergedBy has the function that combines the partial results of an aggregate.
var mergedBy = map[expr.Op]string{expr.Count: "sum", expr.Sum: "sum", expr.Avg: "sum", expr.Min: "min", expr.Max: "max"}

func canMerge(aggregate *expr.Expr) bool { return !aggregate.Distinct && mergedBy[aggregate.Op] != "" }

// divide splits an aggregate that the engine cannot compute into a partial aggregate and the text that is left to
// DuckDB. The call's value is nil if that is impossible.
func (x *split) divide(at span) call {
	s := x.text.Original
	filter := min(s.Closing(at.start+1)+1, at.end)
	value := x.scope.resolve(x.text.parts.Expr(at.start, filter), nil)
	if value != nil && canMerge(value) && s.Is(filter, "filter") {
		return call{span: at, value: value, remainder: span{filter, at.end}}
	}

	c := call{span: at, remainder: span{at.start + 1, at.end}}
	hasOneArgument := !s.Is(filter, "within") && len(x.text.split(span{at.start + 2, filter - 1}, ",")) == 1
	if slices.Contains([]string{"COUNT", "SUM", "AVG"}, s.Word(at.start)) && hasOneArgument &&
		!slices.ContainsFunc(x.p.texts, (*Text).hasBignum) {
		c.value = expr.New(expr.Count, expr.New(expr.Star))
	}
	return c
}

// isWeighted reports whether DuckDB evaluates the call's argument.
func (c call) isWeighted() bool { return c.remainder.start == c.start+1 }

// hasBignum reports whether the text names the type BIGNUM, whose products are floats.
func (t *Text) hasBignum() bool {
	return slices.ContainsFunc(t.Original.Tokens, func(t syntax.Token) bool {
		return strings.EqualFold(t.Name(), "bignum") || strings.EqualFold(t.Name(), "varint")
	})
}

// merge returns the expression that computes an aggregate from the fragment.
func (x *split) merge(c call, f *Fragment) string {
	var columns []string
	for _, i := range c.columns {
		columns = append(columns, x.name+"."+syntax.QuoteName(f.Schema.Field(i).Name))
	}
	filter := x.text.edited(c.remainder)
	decimal, _ := f.Schema.Field(c.columns[0]).Type.(*arrow.Decimal128Type)
	switch op := c.value.Op; {
	case x.ungrouped:
		return columns[0]
	case !c.partial:
		return aggregateText("first", columns[0], "")
	case c.isWeighted():
		return x.weighted(c, columns[0])
	case op == expr.Count:
		return countText(columns[0], filter)
	case op == expr.Avg && decimal != nil && decimal.Scale > 0:
		return decimalQuotientText(
			aggregateText("sum", columns[0], filter),
			aggregateText("sum", columns[1], filter),
			fmt.Sprint(decimal.Scale),
		)
	case op == expr.Avg:
		return quotientText(aggregateText("sum", columns[0], filter), aggregateText("sum", columns[1], filter))
	}
	return aggregateText(mergedBy[c.value.Op], columns[0], filter)
}

// weighted returns a count, sum or average in which each row of the fragment is weighted by a column.
func (x *split) weighted(c call, weight string) string {
	s := x.text.Original
	end := s.Closing(c.start+1) + 1
	argument := x.text.edited(span{c.start + 1, end})
	filter := x.text.edited(span{end, c.end})

	counted := fmt.Sprintf("CASE WHEN %s IS NOT NULL THEN %s END", argument, weight)
	// list_sum widens the value as sum does
	sum := aggregateText("sum", fmt.Sprintf("list_sum([%s]) * %s", argument, weight), filter)
	switch s.Word(c.start) {
	case "COUNT":
		return countText(counted, filter)
	case "SUM":
		return sum
	}
	count := aggregateText("sum", counted, filter)
	scale := "length(split_part(CAST(" + sum + " AS VARCHAR), '.', 2))"
	return fmt.Sprintf("CASE WHEN typeof(%s) LIKE 'DECIMAL%%' THEN %s ELSE %s END",
		sum, decimalQuotientText(sum, count, scale), quotientText(sum, count))
}

func aggregateText(name, argument, filter string) string { return name + "(" + argument + ")" + filter }

func countText(counts, filter string) string {
	return "CAST(coalesce(" + aggregateText("sum", counts, filter) + ", 0) AS BIGINT)"
}

func quotientText(sum, count string) string { return "(CAST(" + sum + " AS DOUBLE) / (" + count + "))" }

// decimalQuotientText divides unscaled values, so that it rounds only once, like avg.
func decimalQuotientText(sum, count, scale string) string {
	return quotientText("replace(CAST("+sum+" AS VARCHAR), '.', '')", count+" * pow(10, "+scale+")")
}

// edited returns the current text of a span, followed by a newline that ends any line comment.
func (t *Text) edited(in span) string {
	if in.isEmpty() {
		return ""
	}
	return " " + t.Edited.Until(in.end).From(in.start).String() + "\n"
}
