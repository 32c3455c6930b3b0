package lake

import (
	"encoding/json"
	"fmt"
	"math/big"
	"reflect"
	"strings"
	"time"

	"github.com/apache/arrow-go/v18/arrow/decimal128"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/schema"
)

// Filter pushdown. In DuckDB's plan, conditions on a single table sit directly above its scan. Pushing them to the
// nodes reduces the rows sent. DuckDB evaluates them again, so it is safe to omit parts that Tarn does not support.

// filters returns the conjuncts to push down, by table number. tables gives the column names of each table, with "" for
// columns that cannot be filtered. A table that the plan reads more than once gets no filter, because each scan needs
// different rows.
func filters(plans []planNode, tables map[int64][]string) map[int64][]*expr.Expr {
	f := &finder{tables: tables, found: map[int64][]*expr.Expr{}, reads: map[int64]int{}}
	for i := range plans {
		plans[i].reads(f.reads)
	}
	for i := range plans {
		f.visit(&plans[i], nil)
	}
	return f.found
}

type finder struct {
	tables map[int64][]string
	reads  map[int64]int // how often the plan reads a table
	found  map[int64][]*expr.Expr
}

// visit collects pushdown filters for the table scans in plan operator n and its descendants. above is n's parent.
func (f *finder) visit(n, above *planNode) {
	if number, ok := n.table(); ok {
		f.found[number] = nil
		if f.reads[number] == 1 && above != nil && above.Type == "LOGICAL_FILTER" && len(n.Projection) == 0 {
			f.found[number] = f.conditions(n, f.tables[number], above.Expressions)
		}
	}
	for i := range n.Children {
		f.visit(&n.Children[i], n)
	}
}

// conditions translates a scan's DuckDB filter conditions to Tarn expressions for pushdown, and drops the unsupported
// conditions.
func (f *finder) conditions(scan *planNode, names []string, all []planExpr) (known []*expr.Expr) {
	c := &condition{}
	for _, column := range scan.Columns {
		name := at(names, int(column.Index))
		if len(column.Children) > 0 {
			name = ""
		}
		c.columns = append(c.columns, name)
	}
	for i := range all {
		if e := c.translate(&all[i]); e != nil {
			known = append(known, e)
		}
	}
	return known
}

// condition translates DuckDB filter expressions over one table scan to Tarn expressions.
type condition struct{ columns []string }

// all translates the operands of an AND for pushdown, omitting unsupported operands. It returns nil if none remains.
func (c *condition) all(parts []planExpr) *expr.Expr {
	var known []*expr.Expr
	for i := range parts {
		if e := c.translate(&parts[i]); e != nil {
			known = append(known, e)
		}
	}
	return expr.AllOf(known)
}

// translate converts a DuckDB condition to a Tarn filter that passes at least the same rows, or returns nil if it is
// unsupported.
func (c *condition) translate(e *planExpr) *expr.Expr {
	switch {
	case comparisons[e.Type] != [2]expr.Op{} && len(e.Children) == 2:
		return c.comparison(e.Type, &e.Children[0], &e.Children[1])
	case e.Type == "COMPARE_BETWEEN" && len(e.Children) == 3:
		return c.between(e)
	case e.Type == "CONJUNCTION_AND":
		return c.all(e.Children)
	case e.Type == "CONJUNCTION_OR":
		return c.any(e.Children)
	case e.Type == "COMPARE_IN" && len(e.Children) > 1:
		return c.in(e.Children[0], e.Children[1:])
	case e.Type == "BOUND_FUNCTION" && len(e.Children) == 2:
		return c.search(e)
	}
	return nil
}

// search translates has_token, LIKE, contains, prefix and suffix. DuckDB rewrites LIKE '%green%' as contains(name,
// 'green').
func (c *condition) search(e *planExpr) *expr.Expr {
	column := c.column(&e.Children[0])
	value := literalOf(&e.Children[1], planType{ID: "VARCHAR"})
	if column == nil || value == nil || e.Children[0].Returns.ID != "VARCHAR" {
		return nil
	}

	text := value.Lit.Text
	switch e.Function.name() {
	case "has_token":
		return &expr.Expr{Op: expr.Call, Name: "has_token", Args: []*expr.Expr{column, value}}
	case "contains":
		text = "%" + text + "%"
	case "prefix":
		text += "%"
	case "suffix":
		text = "%" + text
	case "~~":
	default:
		return nil
	}
	// a wildcard also matches itself, so nothing needs an escape
	return expr.New(expr.Like, column, expr.Str(strings.ReplaceAll(text, `\`, "_")))
}

func comparesColumns(e *expr.Expr) bool {
	return len(e.Args) == 2 && e.Args[0].Op == expr.Column && e.Args[1].Op == expr.Column
}

func (c *condition) any(parts []planExpr) *expr.Expr {
	var known []*expr.Expr
	for i := range parts {
		e := c.translate(&parts[i])
		if e == nil {
			return nil // its rows would be missing
		}
		known = append(known, e)
	}
	return expr.AnyOf(known)
}

func (c *condition) in(column planExpr, values []planExpr) *expr.Expr {
	args := []*expr.Expr{c.column(&column)}
	for i := range values {
		args = append(args, literalOf(&values[i], column.Returns))
	}
	for _, a := range args {
		if a == nil {
			return nil
		}
	}
	return expr.New(expr.In, args...)
}

// comparisons maps DuckDB's comparisons to an operator and its mirror image, for swapped operands.
var comparisons = map[string][2]expr.Op{
	"COMPARE_EQUAL":                {expr.Eq, expr.Eq},
	"COMPARE_NOTEQUAL":             {expr.Ne, expr.Ne},
	"COMPARE_LESSTHAN":             {expr.Lt, expr.Gt},
	"COMPARE_GREATERTHAN":          {expr.Gt, expr.Lt},
	"COMPARE_LESSTHANOREQUALTO":    {expr.Le, expr.Ge},
	"COMPARE_GREATERTHANOREQUALTO": {expr.Ge, expr.Le},
}

func (c *condition) comparison(kind string, left, right *planExpr) *expr.Expr {
	ops := comparisons[kind]
	switch {
	case left.Class == "BOUND_CONSTANT":
		return c.compare(ops[1], right, left)
	case right.Class == "BOUND_REF":
		return c.compareColumns(ops[0], left, right)
	}
	return c.compare(ops[0], left, right)
}

func (c *condition) compare(op expr.Op, column, value *planExpr) *expr.Expr {
	if column.Type == "OPERATOR_CAST" && column.Returns.ID == "TIMESTAMP WITH TIME ZONE" && len(column.Children) == 1 {
		return c.compareLocal(op, &column.Children[0], value.Value)
	}

	left := c.column(column)
	right := literalOf(value, column.Returns)
	if left == nil || right == nil {
		return nil
	}
	return expr.New(op, left, right)
}

// compareLocal translates the comparison of a date or local timestamp with an instant, as in ts > now() - INTERVAL 7
// DAY. The bound is a day wider, so that it holds in every time zone.
func (c *condition) compareLocal(op expr.Op, column *planExpr, v planValue) *expr.Expr {
	left := c.column(column)
	var micros int64
	if left == nil || !isOne(column.Returns.ID, "DATE", "TIMESTAMP") || v.Type.ID != "TIMESTAMP WITH TIME ZONE" ||
		v.Null || json.Unmarshal(v.Value, &micros) != nil {
		return nil
	}

	var bounds []*expr.Expr
	add := func(op expr.Op, days int) {
		bound := instant(expr.Timestamp, time.UnixMicro(micros).UTC().AddDate(0, 0, days), "2006-01-02 15:04:05.000000")
		if bound != nil {
			bounds = append(bounds, expr.New(op, left, bound))
		}
	}
	if op == expr.Gt || op == expr.Ge || op == expr.Eq {
		add(expr.Gt, -1)
	}
	if op == expr.Lt || op == expr.Le || op == expr.Eq {
		add(expr.Lt, 1)
	}
	return expr.AllOf(bounds)
}

// compareColumns translates a comparison of two columns with the same ordered scalar type for pushdown, or returns nil.
func (c *condition) compareColumns(op expr.Op, x, y *planExpr) *expr.Expr {
	left := c.column(x)
	right := c.column(y)
	if left == nil || right == nil || !reflect.DeepEqual(x.Returns, y.Returns) || !x.Returns.isScalar() {
		return nil
	}
	return expr.New(op, left, right)
}

// between translates a BETWEEN for pushdown, omitting a bound that is unsupported.
func (c *condition) between(e *planExpr) *expr.Expr {
	var inclusive struct {
		Lower bool `json:"lower_inclusive"`
		Upper bool `json:"upper_inclusive"`
	}
	if json.Unmarshal(e.Data, &inclusive) != nil {
		return nil
	}

	lower := planExpr{Type: "COMPARE_GREATERTHAN", Children: []planExpr{e.Children[0], e.Children[1]}}
	if inclusive.Lower {
		lower.Type = "COMPARE_GREATERTHANOREQUALTO"
	}

	upper := planExpr{Type: "COMPARE_LESSTHAN", Children: []planExpr{e.Children[0], e.Children[2]}}
	if inclusive.Upper {
		upper.Type = "COMPARE_LESSTHANOREQUALTO"
	}

	return c.all([]planExpr{lower, upper})
}

// column translates a DuckDB column reference for pushdown. It returns nil for other expressions and for columns that
// cannot be filtered.
func (c *condition) column(e *planExpr) *expr.Expr {
	if e.Class != "BOUND_REF" || e.Index < 0 || e.Index >= len(c.columns) || c.columns[e.Index] == "" {
		return nil
	}
	return expr.Col(c.columns[e.Index])
}

// literalOf translates a constant that has the type of the column it is compared with, or returns nil.
func literalOf(e *planExpr, beside planType) *expr.Expr {
	v := e.Value
	if e.Class != "BOUND_CONSTANT" || v.Null || v.Type.ID != beside.ID {
		return nil
	}

	if v.Type.ID == "VARCHAR" {
		var text string
		if json.Unmarshal(v.Value, &text) != nil {
			return nil
		}
		return expr.Str(text)
	}

	if v.Type.ID == "UUID" {
		return uuidLiteral(v.Value)
	}

	n, ok := new(big.Int).SetString(string(v.Value), 10)
	if !ok {
		return nil
	}

	if v.Type.isInteger() {
		return expr.Num(n.String())
	}

	switch v.Type.ID {
	case "DECIMAL":
		if v.Type.Info != nil && n.BitLen() < 128 {
			return expr.Num(schema.DecimalText(decimal128.FromBigInt(n), int32(v.Type.Info.Scale)))
		}
	case "DATE":
		if n.IsInt64() {
			return instant(expr.Date, time.Unix(0, 0).UTC().AddDate(0, 0, int(n.Int64())), time.DateOnly)
		}
	case "TIMESTAMP":
		return instant(expr.Timestamp, time.UnixMicro(n.Int64()).UTC(), "2006-01-02 15:04:05.000000")
	case "TIMESTAMP WITH TIME ZONE":
		return instant(expr.Timestamp, time.UnixMicro(n.Int64()).UTC(), "2006-01-02 15:04:05.000000Z07:00")
	case "TIMESTAMP_NS": // a string has the column's precision, unlike a TIMESTAMP literal
		return expr.Str(time.Unix(0, n.Int64()).UTC().Format("2006-01-02 15:04:05.999999999"))
	case "TIMESTAMPTZ_NS":
		return expr.Str(time.Unix(0, n.Int64()).UTC().Format("2006-01-02 15:04:05.999999999Z07:00"))
	}

	return nil
}

// uuidLiteral translates a UUID, which DuckDB stores as a 128-bit integer with the top bit flipped.
func uuidLiteral(value json.RawMessage) *expr.Expr {
	var n struct {
		Upper int64  `json:"upper"`
		Lower uint64 `json:"lower"`
	}
	if json.Unmarshal(value, &n) != nil {
		return nil
	}
	hex := fmt.Sprintf("%016x%016x", uint64(n.Upper)^1<<63, n.Lower)
	return expr.Str(strings.Join([]string{hex[:8], hex[8:12], hex[12:16], hex[16:20], hex[20:]}, "-"))
}

// instant returns a date or timestamp literal for pushdown, or nil if the year is outside 1 to 9999.
func instant(kind expr.Kind, t time.Time, layout string) *expr.Expr {
	if t.Year() < 1 || t.Year() > 9999 {
		return nil // or infinity
	}
	return expr.Lit(kind, t.Format(layout))
}
