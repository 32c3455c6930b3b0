package lake

import (
	"context"
	"slices"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
)

// DuckDB orders joins by estimated cardinality. It knows each table's row count, but not the number of distinct values
// in its columns. So it may begin with a join that has far more rows than its tables:
//
//	SELECT … FROM returns r, people a, people b
//	WHERE r.buyer = a.id AND r.sender = b.id AND a.education = b.education
//
// a JOIN b has few distinct keys and billions of rows. In that case the joins keep the order written, which usually
// starts with the fact table.

// Thresholds above which a join is too large: an absolute row count, and a multiple of a table's rows.
const (
	manyRows  = 10_000_000
	manyTimes = 20
)

// orderJoins makes DuckDB join tables in the order written if its own order contains an oversized join and the written
// order does not. It reports whether it did so.
func (e *Engine) orderJoins(ctx context.Context, conn *duck.Conn, text string, tables map[int64]*table) (inOrder bool) {
	if len(tables) <= 2 || !e.hasLargeJoin(ctx, conn.Plan(text), tables) {
		return false
	}

	conn.JoinInOrder(true)
	plan := conn.Plan(text)
	inOrder = plan != "" && !hasCrossProduct(parsePlan(plan)) && !e.hasLargeJoin(ctx, plan, tables)
	conn.JoinInOrder(inOrder)
	return inOrder
}

// joinsOnText reports whether a plan joins on strings. Other statements need no second plan for their join order.
func joinsOnText(plans []planNode) bool {
	return slices.ContainsFunc(plans, func(n planNode) bool {
		return joinsOnText(n.Children) ||
			slices.ContainsFunc(n.Conditions, func(c joinCondition) bool { return c.Left.Returns.ID == "VARCHAR" })
	})
}

func hasCrossProduct(plans []planNode) bool {
	for _, n := range plans {
		if n.Type == "LOGICAL_CROSS_PRODUCT" || hasCrossProduct(n.Children) {
			return true
		}
	}
	return false
}

// hasLargeJoin reports whether a plan has an inner join on string columns whose estimated result is far larger than
// both its tables.
func (e *Engine) hasLargeJoin(ctx context.Context, plan string, tables map[int64]*table) bool {
	for _, pairs := range joinsIn(parsePlan(plan)).pairs {
		left := tables[pairs[0][0].table]
		right := tables[pairs[0][1].table]
		if left == nil || right == nil || !isText(left, pairs) || left.rows*right.rows < manyRows {
			continue
		}
		values := int64(1)
		for _, p := range pairs {
			values *= max(1, e.countValues(ctx, left, p[0].column))
		}
		if rows := left.rows * right.rows / values; rows > manyRows && rows > manyTimes*max(left.rows, right.rows) {
			return true
		}
	}
	return false
}

// pair records the column pairs on which two tables are joined.
func (f *matcher) pair(conditions []joinCondition, left, right []output) {
	var pairs [][2]place
	for _, c := range conditions {
		if c.Comparison != "COMPARE_EQUAL" || c.Left.Class != "BOUND_REF" || c.Right.Class != "BOUND_REF" {
			continue // it only removes rows
		}
		p := [2]place{at(left, c.Left.Index).values, at(right, c.Right.Index).values}
		if p[0].table == 0 || p[1].table == 0 ||
			(len(pairs) > 0 && (p[0].table != pairs[0][0].table || p[1].table != pairs[0][1].table)) {
			return
		}
		pairs = append(pairs, p)
	}
	if len(pairs) > 0 {
		f.pairs = append(f.pairs, pairs)
	}
}

// isText reports whether all columns of a join are strings. Columns of other types are usually keys.
func isText(left *table, pairs [][2]place) bool {
	fields := left.info.Schema.Fields
	for _, p := range pairs {
		if p[0].column >= len(fields) || fields[p[0].column].Type.ID() != arrow.STRING {
			return false
		}
	}
	return true
}

// countValues returns the number of distinct values in a column, or 0 after an error.
func (e *Engine) countValues(ctx context.Context, t *table, column int) (values int64) {
	q := t.query()
	q.Where = nil
	values, _ = e.countOf(ctx, q, &expr.Expr{
		Op:       expr.Count,
		Distinct: true,
		Args:     []*expr.Expr{expr.Col(t.info.Schema.Fields[column].Name)},
	})
	return values
}
