package pushdown

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/internal/pgmath"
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

func canMerge(aggregate *expr.Expr) bool {
	return !aggregate.Distinct && mergedBy[aggregate.Op.Native()] != ""
}

// divide splits an aggregate that the engine cannot compute into a partial aggregate and the parts that are left to
// DuckDB. The call's value is nil if that is impossible.
func (x *split) divide(node *syntax.Call) call {
	c := call{node: node}
	if node.Filter != nil {
		c.remainder = []syntax.Expr{node.Filter}
		unfiltered := *node
		unfiltered.Filter = nil
		if value := x.scope.resolve(x.text.parts.Expr(&unfiltered), nil); value != nil && canMerge(value) {
			c.value = value
			return c
		}
	}

	hasOnlyArgument := len(node.Args) == 1 && len(node.OrderBy)+len(node.WithinGroup) == 0 && node.Nulls == ""
	canWeight := node.Name.Is("count", "sum", "avg", string(expr.PgSum), string(expr.PgAvg))
	if canWeight && hasOnlyArgument && !slices.ContainsFunc(x.p.texts, (*Text).hasBignum) {
		c.value = expr.New(expr.Count, expr.New(expr.Star))
		c.remainder = slices.Concat(node.Args, c.remainder)
		c.weighted = true
	}
	return c
}

// hasBignum reports whether the text names the type BIGNUM, whose products are floats.
func (t *Text) hasBignum() bool {
	return contains(t.Tree, func(n *syntax.TypeName) bool {
		return strings.EqualFold(n.Name, "bignum") || strings.EqualFold(n.Name, "varint")
	})
}

// merge returns the expression that computes an aggregate from the fragment. It may have a node in several places.
func (x *split) merge(c call, f *Fragment) syntax.Expr {
	var columns []syntax.Expr
	for _, i := range c.columns {
		columns = append(columns, syntax.NewColumn(x.name, f.Schema.Field(i).Name))
	}
	var filter syntax.Expr
	if len(c.remainder) > 0 {
		filter = Edited(x.text, c.node.Filter)
	}

	switch {
	case x.ungrouped:
		return columns[0]
	case !c.partial:
		return syntax.NewCall("first", columns[0])
	case c.weighted:
		return x.weighted(c.node, columns[0], filter)
	case c.value.Op == expr.Count:
		return totalCount(columns[0], filter)
	case c.value.Op == expr.PgSum && f.Schema.Field(c.columns[0]).Type.ID() == arrow.INT64:
		return castTo(filteredCall("sum", columns[0], filter), "bigint")
	case c.value.Op.Native() != expr.Avg:
		return filteredCall(mergedBy[c.value.Op.Native()], columns[0], filter)
	}

	sum := filteredCall("sum", columns[0], filter)
	count := filteredCall("sum", columns[1], filter)
	if c.value.Op == expr.PgAvg {
		return syntax.NewCall(pgmath.Divide, sum, count)
	}
	if decimal, ok := f.Schema.Field(c.columns[0]).Type.(*arrow.Decimal128Type); ok && decimal.Scale > 0 {
		return decimalQuotient(sum, count, syntax.NewInt(int(decimal.Scale)))
	}
	return quotient(sum, count)
}

// weighted returns a count, sum or average in which each row of the fragment is weighted by a column.
func (x *split) weighted(node *syntax.Call, weight, filter syntax.Expr) syntax.Expr {
	argument := Edited(x.text, node.Args[0])
	counted := caseWhen(&syntax.Is{X: argument, Not: true, Value: "NULL"}, weight, nil)
	if node.Name.Is("count") {
		return totalCount(counted, filter)
	}

	widened := syntax.NewCall("list_sum", &syntax.Array{Elements: []syntax.Expr{argument}}) // to the type of sum
	sum := filteredCall("sum", syntax.NewBinary(widened, "*", weight), filter)
	count := filteredCall("sum", counted, filter)
	switch {
	case node.Name.Is("sum"):
		return sum
	case node.Name.Is(string(expr.PgSum)):
		return syntax.NewCall("cast_to_type", sum, filteredCall(string(expr.PgSum), argument, filter))
	case node.Name.Is(string(expr.PgAvg)):
		return syntax.NewCall(pgmath.Divide, sum, count)
	}

	isDecimal := &syntax.Like{X: syntax.NewCall("typeof", sum), Op: "LIKE", Pattern: syntax.NewString("DECIMAL%")}
	fraction := syntax.NewCall("split_part", castTo(sum, "varchar"), syntax.NewString("."), syntax.NewInt(2))
	return caseWhen(isDecimal, decimalQuotient(sum, count, syntax.NewCall("length", fraction)), quotient(sum, count))
}

// filteredCall returns name(argument) FILTER (WHERE filter). filter may be nil.
func filteredCall(name string, argument, filter syntax.Expr) syntax.Expr {
	c := syntax.NewCall(name, argument)
	c.Filter = filter
	return c
}

func caseWhen(condition, result, otherwise syntax.Expr) syntax.Expr {
	return &syntax.Case{Whens: []*syntax.When{{Condition: condition, Result: result}}, Else: otherwise}
}

func castTo(x syntax.Expr, typeName string) syntax.Expr {
	return syntax.NewCast(x, syntax.NewType(typeName))
}

// totalCount adds partial counts. Like count, it is a BIGINT and never null.
func totalCount(counts, filter syntax.Expr) syntax.Expr {
	return castTo(syntax.NewCall("coalesce", filteredCall("sum", counts, filter), syntax.NewInt(0)), "bigint")
}

func quotient(sum, count syntax.Expr) syntax.Expr {
	return syntax.NewBinary(castTo(sum, "double"), "/", count)
}

// decimalQuotient divides unscaled values, so that it rounds only once, like avg.
func decimalQuotient(sum, count, scale syntax.Expr) syntax.Expr {
	unscaled := syntax.NewCall("replace", castTo(sum, "varchar"), syntax.NewString("."), syntax.NewString(""))
	return quotient(unscaled, syntax.NewBinary(count, "*", syntax.NewCall("pow", syntax.NewInt(10), scale)))
}
