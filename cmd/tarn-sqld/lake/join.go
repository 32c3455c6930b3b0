package lake

import (
	"slices"

	"github.com/tarnlake/tarn/api/expr"
)

// Join key pushdown. DuckDB reads the small side of a join first, so its keys are known before the large side is
// scanned, and the nodes send only rows with a matching key:
//
//	SELECT sum(l.price) FROM lines l JOIN parts p ON l.part = p.id WHERE p.brand = 'Brand#23'
//
// This holds over several joins, and for subqueries that DuckDB has turned into joins.

// place identifies a column of a table that a statement reads.
type place struct {
	table  int64 // its number in DuckDB; 0: none
	column int
}

// matched is a semi-join constraint: a table's row is needed only if its value in column rows also occurs in column
// keys of another table, or among constants.
type matched struct {
	rows, keys place
	nulls      bool // a null matches a null
	constants  []*expr.Expr
}

// output is an output column of a plan operator.
type output struct {
	values place // the table column from which all its values come
	nulls  bool  // the operator may have added nulls
	rows   place // the table column whose rows can be filtered if only some values are needed

	constants []*expr.Expr // all its values except null; nil: unknown
	implies   []matched    // of a mark join's result: the constraints on rows for which it is true
}

// matches returns the semi-join constraints in a DuckDB plan: which columns can be filtered by another table's join
// keys.
func matches(plans []planNode) []matched { return joinsIn(plans).found }

// joinsIn analyzes the joins in a DuckDB plan, for join key pushdown and join ordering.
func joinsIn(plans []planNode) *matcher {
	f := &matcher{reads: map[int64]int{}, ctes: map[int][]output{}}
	for i := range plans {
		plans[i].reads(f.reads)
	}
	for i := range plans {
		f.outputs(&plans[i])
	}
	return f
}

type matcher struct {
	found []matched
	pairs [][][2]place     // the columns of each inner join of two tables
	reads map[int64]int    // scans of each table in the plan; with two, each needs different rows
	ctes  map[int][]output // of materialized common table expressions
	delim [][]output       // distinct keys supplied by the enclosing delim joins
}

// outputs traces a plan operator's output columns back to table columns, and records the joins below it. It returns nil
// for an unknown operator.
func (f *matcher) outputs(n *planNode) []output {
	switch n.Type {
	case "LOGICAL_GET":
		return f.scan(n)
	case "LOGICAL_DUMMY_SCAN":
		return make([]output, 1)
	case "LOGICAL_COMPARISON_JOIN", "LOGICAL_DELIM_JOIN":
		if len(n.Children) == 2 {
			return f.join(n)
		}
	case "LOGICAL_CROSS_PRODUCT":
		if len(n.Children) == 2 {
			return beside(f.outputs(&n.Children[0]), f.outputs(&n.Children[1]))
		}
	case "LOGICAL_DELIM_GET":
		if len(f.delim) > 0 {
			return f.delim[len(f.delim)-1]
		}
	case "LOGICAL_CTE_REF":
		return f.ctes[n.CTE]
	case "LOGICAL_MATERIALIZED_CTE":
		if len(n.Children) == 2 {
			f.ctes[n.TableIndex] = onlyValues(f.outputs(&n.Children[0]), false)
			return f.outputs(&n.Children[1])
		}
	}

	var below []output
	for i := range n.Children {
		below = f.outputs(&n.Children[i])
	}
	if len(n.Children) != 1 {
		return nil
	}
	return f.unary(n, below)
}

// unary is outputs for an operator with one input, which has the columns below.
func (f *matcher) unary(n *planNode, below []output) []output {
	switch n.Type {
	case "LOGICAL_EXPRESSION_GET":
		return valuesOutputs(n.Expressions)
	case "LOGICAL_WINDOW":
		return beside(onlyValues(below, false), make([]output, len(n.Expressions)))
	case "LOGICAL_UNNEST":
		var lists []output
		for _, e := range n.Expressions {
			lists = append(lists, unnested(e.Child.Value))
		}
		return beside(onlyValues(below, false), lists)
	case "LOGICAL_FILTER":
		for _, condition := range references(n.Expressions, below) {
			f.found = append(f.found, condition.implies...)
		}
		return pick(below, n.Map)
	case "LOGICAL_PROJECTION":
		return references(n.Expressions, below)
	case "LOGICAL_AGGREGATE_AND_GROUP_BY":
		keys := references(n.Groups, below)
		if len(n.GroupingSets) > 1 {
			keys = onlyValues(keys, true)
		}
		return append(keys, make([]output, len(n.Expressions)+len(n.Groupings))...)
	case "LOGICAL_LIMIT", "LOGICAL_TOP_N", "LOGICAL_DISTINCT":
		return onlyValues(below, false)
	}
	return nil
}

func (f *matcher) scan(n *planNode) []output {
	if len(n.Children) > 0 || len(n.Columns) == 0 {
		// it has unlisted output columns: of its lateral input, or a placeholder
		return nil
	}
	columns := make([]output, len(n.Columns))
	number, ok := n.table()
	for i, c := range n.Columns {
		if ok && f.reads[number] == 1 && len(c.Children) == 0 {
			at := place{number, int(c.Index)}
			columns[i] = output{values: at, rows: at}
		}
		if n.Function.name() == "unnest" && len(n.Parameters) == 1 && c.Index == 0 {
			columns[i] = unnested(n.Parameters[0])
		}
	}
	return pick(columns, n.Projection)
}

// references traces each of a plan operator's expressions.
func references(list []planExpr, below []output) []output {
	columns := make([]output, len(list))
	for i, e := range list {
		columns[i] = trace(e, below)
	}
	return columns
}

// trace returns the input column or constant whose values an expression has. Any other expression gets the zero output.
func trace(e planExpr, below []output) output {
	switch {
	case e.Class == "BOUND_REF":
		return at(below, e.Index)
	case e.Class == "BOUND_CONSTANT":
		return constantOutput([]planExpr{e})
	case e.Type == "OPERATOR_CAST" && e.Returns.isInteger() && len(e.Children) == 1 &&
		e.Children[0].Returns.isInteger():
		column := trace(e.Children[0], below)
		column.nulls = true // by TRY_CAST
		return column
	}
	return output{}
}

// onlyValues marks columns as unusable for join key pushdown, but keeps their source columns. nulls says whether the
// operator may add nulls.
func onlyValues(columns []output, nulls bool) []output {
	if columns == nil {
		return nil
	}
	out := make([]output, len(columns))
	for i, c := range columns {
		out[i] = output{values: c.values, constants: c.constants, nulls: c.nulls || nulls}
	}
	return out
}

func (f *matcher) join(n *planNode) []output {
	left, right := f.sides(n)
	if n.Join == "INNER" {
		f.pair(n.Conditions, left, right)
	}
	var found []matched
	for _, c := range n.Conditions {
		if isOne(c.Comparison, "COMPARE_EQUAL", "COMPARE_NOT_DISTINCT_FROM") {
			found = append(
				found,
				constraints(n.Join, trace(c.Left, left), trace(c.Right, right), c.Comparison != "COMPARE_EQUAL")...,
			)
		}
	}
	if n.Join != "MARK" {
		f.found = append(f.found, found...)
	}

	left = pick(left, n.Left)
	right = pick(right, n.Right)
	switch {
	case isOne(n.Join, "RIGHT_SEMI", "RIGHT_ANTI"):
		return right
	case isOne(n.Join, "SEMI", "ANTI"):
		return left
	case n.Join == "MARK": // adds a column that says whether the row has a match
		right = []output{{implies: found}}
	case isOne(n.Join, "LEFT", "SINGLE"):
		right = onlyValues(right, true)
	case n.Join != "INNER":
		left = onlyValues(left, true)
		right = onlyValues(right, true)
	}
	return beside(left, right)
}

// beside concatenates the output columns of a join's two inputs, or returns nil if either is unknown.
func beside(left, right []output) []output {
	if left == nil || right == nil {
		return nil
	}
	return slices.Concat(left, right)
}

// sides returns the output columns of a join's two inputs. In a LOGICAL_DELIM_JOIN, one input receives the other's
// distinct keys.
func (f *matcher) sides(n *planNode) (left, right []output) {
	if n.Type != "LOGICAL_DELIM_JOIN" {
		return f.outputs(&n.Children[0]), f.outputs(&n.Children[1])
	}
	first := 0
	if n.Flipped {
		first = 1
	}
	giving := f.outputs(&n.Children[first])
	f.delim = append(f.delim, onlyValues(references(n.Distinct, giving), false))
	taking := f.outputs(&n.Children[1-first])
	f.delim = f.delim[:len(f.delim)-1]
	if n.Flipped {
		return taking, giving
	}
	return giving, taking
}

// constraints returns which sides of a join need only matching rows. nulls is whether null matches null.
func constraints(join string, left, right output, nulls bool) (found []matched) {
	add := func(rows place, keys output) {
		if rows.table != 0 && (keys.values.table != 0 || keys.constants != nil) && rows.table != keys.values.table &&
			!(nulls && keys.nulls) {
			found = append(found, matched{rows, keys.values, nulls, keys.constants})
		}
	}
	if isOne(join, "INNER", "SEMI", "RIGHT_SEMI", "MARK", "RIGHT", "RIGHT_ANTI") {
		add(left.rows, right)
	}
	if isOne(join, "INNER", "SEMI", "RIGHT_SEMI", "MARK", "LEFT", "ANTI") {
		add(right.rows, left)
	}
	return found
}
