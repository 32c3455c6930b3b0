package e2e

import (
	"fmt"
	"os"
	"regexp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/apache/arrow-go/v18/arrow/memory"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// edgeComposites are the columns that only DuckDB computes with.
var edgeComposites = []edgeColumn{
	{"iv", "INTERVAL", edges("1 month|31 days|-1 year 2 days -00:00:00.000001|0 seconds|2000000 hours|1 day 24:00:01")},
	{"j", "JSON", edges(`{"a": 1, "b": [null]}|null|"é"|[]|1e400`)},
	{"l", "INTEGER[]", edges("[]|[1, NULL]|[2147483647, -1]|[NULL]|[1]|[1, 2, 3]|[0]")},
	{
		"st", "STRUCT(a BIGINT, z TIMESTAMPTZ)",
		edges("{'a': 1, 'z': '2024-10-27 00:30:00Z'}|{'a': NULL, 'z': NULL}|{'a': -1, 'z': infinity}"),
	},
	{"m", "MAP(VARCHAR, DOUBLE)", edges("{}|{a=nan, b=NULL}|{a=0.1}|{ß=-inf}")},
}

var allEdgeColumns = slices.Concat(edgeColumns, edgeComposites)

// edgeTableScript returns the statements that create the table edges, with three segments.
func edgeTableScript() []string {
	definitions := []string{"id INTEGER"}
	for _, c := range allEdgeColumns {
		definitions = append(definitions, c.name+" "+c.typ)
	}
	script := []string{"CREATE TABLE edges (" + strings.Join(definitions, ", ") + ")"}

	for first := 0; first < edgeRows; first += edgeRows / 3 {
		items := []string{fmt.Sprintf("unnest(range(%d, %d))", first, first+edgeRows/3)}
		for _, c := range allEdgeColumns {
			var values []string
			for row := first; row < first+edgeRows/3; row++ {
				text, valid := c.value(row)
				values = append(values, map[bool]string{true: syntax.QuoteText(text), false: "NULL"}[valid])
			}
			items = append(items, fmt.Sprintf("unnest([%s]::VARCHAR[])::%s", strings.Join(values, ", "), c.typ))
		}
		script = append(script, "INSERT INTO edges SELECT "+strings.Join(items, ", "))
	}
	return script
}

// diffStatement is a random statement on the table edges.
type diffStatement struct {
	format   string // forceMark stands where a further condition may follow
	zone     string
	isChange bool
	ordered  bool
	maySkip  bool // a plan may avoid a value that cannot be computed
	// if the third column may be a float aggregate: a query with the same groups and their largest terms
	largest    string
	relational bool // it has no forceMark
	forces     bool // the way with parameters is forced through DuckDB too
}

const (
	forceMark = "/*force*/"
	force     = " AND reverse('') = ''" // the engine has no reverse
)

// hasFragment matches the statements for which pushdown can make a difference.
var hasFragment = regexp.MustCompile(`GROUP BY|DISTINCT|LIMIT`)

var usesNanoseconds = regexp.MustCompile(`tns|tmn|_NS|\.\d{7}`)

// hasCoarseCast matches a cast to seconds or milliseconds whose operand is not a string.
var hasCoarseCast = regexp.MustCompile(`[^']( AS |::)TIMESTAMP_M?S`)

func (s diffStatement) text(condition string) string {
	return strings.Replace(s.format, forceMark, condition, 1)
}

// ways returns the statement as written, forced through DuckDB with and without pushdown, and with parameters.
func (s diffStatement) ways() []wire.Statement {
	bound := withParameters(s.text(map[bool]string{true: force}[s.forces]))
	pushed := s.text(force)
	if s.relational {
		pushed = "FROM (" + pushed + ")" // only DuckDB knows this form
	}
	ways := []wire.Statement{{SQL: s.text("")}, {SQL: pushed}, bound}
	if s.relational || hasFragment.MatchString(s.format) {
		ways = append(ways, wire.Statement{SQL: s.text(force), NoPushdown: true})
	}
	return ways
}

// withParameters replaces each CAST('…' AS type) by a parameter of that type, and each plain string by a string
// parameter.
func withParameters(text string) (bound wire.Statement) {
	bind := func(value arrow.Array) syntax.Node {
		bound.Parameters = append(bound.Parameters, value)
		return &syntax.Param{Index: len(bound.Parameters)}
	}
	kept := map[syntax.Expr]bool{} // these places need a literal
	bound.SQL = syntax.Format(syntax.CloneWith(syntax.First(text).Tree(), func(n syntax.Node) syntax.Node {
		switch n := n.(type) {
		case *syntax.Like:
			kept[n.Escape] = true
		case *syntax.Interval:
			kept[n.X] = true
		case *syntax.Binary:
			kept[n.Right] = n.Op == "AT TIME ZONE"
		case *syntax.Cast:
			kept[n.X] = n.Style == syntax.CastPrefix
			if value, ok := syntax.StringValue(n.X); ok && n.Style == syntax.CastCall {
				if typed := typedParameter(value, n.Type.Written()); typed != nil {
					return bind(typed)
				}
			}
		case *syntax.Opaque:
			for i := 1; n.Kind == syntax.OpaqueMap && i < len(n.Parts); i += 4 { // MAP { key : value ,
				key, _ := n.Parts[i].(syntax.Expr)
				kept[key] = true
			}
		case *syntax.Literal:
			if n.Kind == syntax.StringLiteral && !kept[n] {
				return bind(stringParameter(n.Value))
			}
		}
		return nil
	}))
	return bound
}

func stringParameter(text string) arrow.Array {
	b := array.NewStringBuilder(memory.DefaultAllocator)
	b.Append(text)
	return b.NewArray()
}

// typedParameter returns an edge value of a type, or nil for other values and types.
func typedParameter(text, typ string) arrow.Array {
	if typ == "VARCHAR" ||
		!slices.ContainsFunc(edgeColumns, func(c edgeColumn) bool {
			return c.typ == typ && slices.Contains(c.values, text)
		}) {
		return nil
	}
	n, err := new(eval.Binder).Bind(&expr.Expr{Op: expr.Cast, Name: typ, Args: []*expr.Expr{expr.Str(text)}})
	if constant, ok := n.(*eval.ConstNode); ok && err == nil {
		return constant.V.Array()
	}
	return nil
}

// statementAsker generates statements on the table edges.
type statementAsker struct{ edgeAsker }

func (g *statementAsker) statement() diffStatement {
	kinds := []func() diffStatement{
		g.projection, g.projection, g.projection, g.filter, g.filter, g.grouping, g.grouping, g.sorting, g.change,
		g.change, g.relational, g.relational,
	}
	if os.Getenv("TARN_DIFF_KIND") == "relational" {
		kinds = kinds[len(kinds)-1:]
	}
	s := kinds[g.IntN(len(kinds))]()
	s.zone = g.pick("UTC", "Europe/Berlin", "America/Sao_Paulo", "Asia/Kathmandu")
	s.forces = g.oneIn(2)
	s.maySkip = s.maySkip || maySkipOperands.MatchString(s.format)
	return s
}

// projection computes expressions for one row, so that errors must agree.
func (g *statementAsker) projection() diffStatement {
	return diffStatement{
		format: fmt.Sprintf("SELECT %s, %s FROM edges WHERE id = %d%s",
			g.value(), g.anyColumn().name, g.IntN(edgeRows), forceMark),
	}
}

func (g *statementAsker) filter() diffStatement {
	return diffStatement{
		format:  fmt.Sprintf("SELECT id, %s FROM edges WHERE %s%s", g.anyColumn().name, g.filterCondition(), forceMark),
		maySkip: true,
	}
}

func (g *statementAsker) grouping() diffStatement {
	c := edgeColumns[g.IntN(len(edgeColumns))]
	number := g.operand(edgeNumbers, g.IntN(2))
	key := g.pick(g.anyColumn().name, g.anyColumn().name, "year(tz)", "date(tz)", "id % 3")
	aggregate := g.pick("count(*)", "count("+c.name+")", "count(DISTINCT "+c.name+")", "min("+c.name+")",
		"max("+c.name+")")
	aggregate += g.pick("", "", " FILTER (WHERE b)", " FILTER (i8 > 0)")
	having := g.pick("", "", " HAVING count(*) > 1", " HAVING k IS NOT NULL")
	total := g.pick("sum", "avg")
	rows := g.rows()
	by := g.pick("1", "k")
	return diffStatement{
		format: fmt.Sprintf("SELECT %s AS k, %s, %s(%s) FROM edges WHERE %s%s GROUP BY %s%s",
			key, aggregate, total, number, rows, forceMark, by, having),
		largest: fmt.Sprintf("SELECT %s AS k, max(abs((%s)::DOUBLE)) FROM edges WHERE %s GROUP BY 1%s",
			key, number, rows, having),
		maySkip: true,
	}
}

func (g *statementAsker) sorting() diffStatement {
	c := g.anyColumn().name
	order := g.pick("", " DESC") + g.pick("", " NULLS FIRST")
	if g.oneIn(3) {
		return diffStatement{
			format: fmt.Sprintf("SELECT DISTINCT %s FROM edges WHERE %s%s ORDER BY 1%s",
				c, g.rows(), forceMark, order),
			ordered: true,
		}
	}
	format := fmt.Sprintf("SELECT id, %s, id FROM edges WHERE %s%s ORDER BY %s%s, id LIMIT %d OFFSET %d",
		c, g.rows(), forceMark, c, order, g.IntN(20), g.IntN(3))
	return diffStatement{format: format, ordered: true}
}

// change returns a write. Its values are cast explicitly, because assignment follows PostgreSQL; see
// TestDifferentialPostgres.
func (g *statementAsker) change() diffStatement {
	c := g.anyColumn()
	value := g.valueFor(c)
	returning := g.pick("", "", " RETURNING id, "+c.name)
	var format string
	switch g.IntN(6) {
	case 0, 1:
		format = fmt.Sprintf("DELETE FROM edges WHERE %s%s%s", g.filterCondition(), forceMark, returning)
	case 2, 3:
		format = fmt.Sprintf("UPDATE edges SET %s = %s WHERE %s%s%s",
			c.name, value, g.pick(g.rows(), g.filterCondition()), forceMark, returning)
	case 4:
		format = fmt.Sprintf("INSERT INTO edges (id, %s) SELECT id + 100, %s FROM edges WHERE %s%s%s",
			c.name, value, g.rows(), forceMark, returning)
	default:
		source := fmt.Sprintf("SELECT id * 2 AS n, %s AS v FROM edges WHERE %s%s", value, g.rows(), forceMark)
		format = fmt.Sprintf("MERGE INTO edges USING (%s) AS news ON id = n WHEN MATCHED AND %s THEN DELETE WHEN "+
			"MATCHED THEN UPDATE SET %s = v "+
			"WHEN NOT MATCHED THEN INSERT (id, %[3]s) VALUES (n, v)", source, g.test(), c.name)
	}
	return diffStatement{format: format, isChange: true, maySkip: true}
}

func (g *statementAsker) anyColumn() edgeColumn { return allEdgeColumns[g.IntN(len(allEdgeColumns))] }

// rows returns a condition that cannot fail.
func (g *statementAsker) rows() string {
	first := g.IntN(edgeRows)
	return fmt.Sprintf("id >= %d AND id < %d", first, first+1+g.IntN(1+g.IntN(edgeRows)))
}

func (g *statementAsker) filterCondition() string {
	return "(" + g.pick(g.test(), g.test(), g.test()+g.pick(" AND ", " OR ")+g.test(), "NOT ("+g.test()+")") + ")"
}

// test returns a predicate, mostly in a form that is pushed down to the scan.
func (g *statementAsker) test() string {
	family := g.familyOf(g.anyColumn())
	c := family[g.IntN(len(family))]
	x := func() string { return g.leaf(family) }
	switch g.IntN(8) {
	case 0:
		return c.name + g.pick(" IS NULL", " IS NOT NULL")
	case 1:
		return fmt.Sprintf(g.pick("%s IN (%s, %s)", "%s NOT IN (%s, %s)", "%s BETWEEN %s AND %s"), c.name, x(), x())
	case 2:
		return fmt.Sprintf("%s %s %s", g.operand(family, 1), g.comparison(), x())
	case 3:
		return g.pick(`s LIKE 'a\_b'`, `s ILIKE 'A%'`, `s NOT LIKE '%\%' ESCAPE '\'`,
			"has_token(s, 'nan')", "year(tz) = 2024", "date(tz) = '2024-10-27'", "hour(tz) < 2")
	}
	return fmt.Sprintf("%s %s %s", c.name, g.comparison(), x())
}

// value returns an expression. Some have functions that only DuckDB knows.
func (g *statementAsker) value() string {
	if !g.oneIn(6) {
		return g.expression(1 + g.IntN(2))
	}
	return g.pick("round(d10 / 3, 2)", "tz + iv", "ts - ts", "j->>'a'", "l[1] + i8", "st.z", "m['a']", "s || 'é'",
		"date_trunc('day', tz)", "l || [i32]", "tz AT TIME ZONE 'Asia/Tokyo'",
		"strftime(tz, '%H %d')",
		"iv * 2", "CAST(st AS VARCHAR)", "to_json(l)", "greatest(i64, u64)", "nullif(f32, 0.1)", "TRY_CAST(s AS DATE)",
		"{'a': u, 'b': x}")
}

// valueFor returns an expression with the type of a column.
func (g *statementAsker) valueFor(c edgeColumn) string {
	return fmt.Sprintf(
		"CAST(%s AS %s)", g.pick(g.quoted(g.pick(c.values...)), g.operand(g.familyOf(c), g.IntN(2))), c.typ,
	)
}

// familyOf returns the columns whose types can be compared with the type of c.
func (g *statementAsker) familyOf(c edgeColumn) []edgeColumn {
	for _, family := range [][]edgeColumn{edgeNumbers, edgeTimestamps} {
		if slices.ContainsFunc(family, func(other edgeColumn) bool { return other.name == c.name }) {
			return family
		}
	}
	return []edgeColumn{c}
}
