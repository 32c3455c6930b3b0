package e2e

import (
	"cmp"
	"database/sql"
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/apache/arrow-go/v18/arrow/array"
	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/daemon/query/eval"
	"github.com/tarnlake/tarn/internal/schema"
	"github.com/tarnlake/tarn/test/kit"
)

// TestExpressions compares the engine with DuckDB on random expressions that mix all types, at their edge values and in
// several time zones. Each expression is computed for one row, so that errors must agree too. The engine may refuse it
// at planning.
//
// The variables of TestDifferential apply.
func TestExpressions(t *testing.T) {
	t.Parallel()
	seed := envInt(t, "TARN_DIFF_SEED", 1)
	queries := 8 * envInt(t, "TARN_DIFF_QUERIES", kit.Size(100, 1000))
	only := envInt(t, "TARN_DIFF_ONLY", -1)
	d := newEdgeDiffer(t)

	for i := range queries {
		if only >= 0 && i != only {
			continue
		}
		g := edgeAsker{asker{Rand: rand.New(rand.NewPCG(uint64(seed), uint64(i)))}}
		d.setZone(t, []string{"UTC", "Europe/Berlin", "America/Sao_Paulo", "Asia/Kathmandu"}[4*i/queries])
		e := g.expression(1 + g.IntN(2))
		if problem := d.compareExpression(t, e, g.IntN(edgeRows)); problem != "" {
			t.Errorf("TARN_DIFF_SEED=%d TARN_DIFF_QUERIES=%d TARN_DIFF_ONLY=%d, in %s: %s",
				seed, queries/8, i, d.lake.zone, problem)
		}
	}

	t.Logf("%d values alike, %d errors alike, %d valid expressions refused", d.alike, d.refused, d.forwarded)
	if only < 0 && d.forwarded*5 > queries {
		t.Errorf("the engine refuses %d of %d expressions; want at most a fifth", d.forwarded, queries)
	}
}

// TestAggregateTypes compares the engine with DuckDB on aggregates over the edge values of each type.
func TestAggregateTypes(t *testing.T) {
	t.Parallel()
	d := newEdgeDiffer(t)
	for _, c := range edgeColumns {
		for _, form := range []string{
			"median(%s)", "quantile_cont(%s, 0.37)", "quantile_cont(%s, 0.9e0)", "quantile_disc(%s, 0.3)",
			"percentile_disc(0.7) WITHIN GROUP (ORDER BY %s ASC) FILTER (WHERE b)",
			"approx_count_distinct(%s)", "arg_max(%s, id)", "min_by(id, %s)", "max_by(s, %s) FILTER (WHERE id < 9)",
			"count_if(%s)", "bool_or(%s)", "var_pop(%s) IS NULL",
		} {
			query := "SELECT " + fmt.Sprintf(form, c.name) + " FROM edges"
			plan, err := d.lake.plan(query, false)
			if err != nil {
				continue
			}
			if columns, err := duckColumns(d.duck, query); !slices.Equal(columnsOf(plan.Schema()), columns) {
				t.Errorf("%s\n tarn: %q\n duck: %q %v", query, columnsOf(plan.Schema()), columns, err)
			}
			problem := d.compareRows(t,
				"SELECT CAST("+fmt.Sprintf(form, c.name)+" AS VARCHAR) FROM edges GROUP BY id % 2 ORDER BY id % 2",
				false)
			if problem != "" {
				t.Error(problem)
			}
		}
	}
	if d.alike < 200 {
		t.Errorf("the engine computes %d aggregates; want at least 200", d.alike)
	}
}

// TestTimestampRounding compares casts that both round and change the time zone, near 1970 and near daylight saving
// transitions.
func TestTimestampRounding(t *testing.T) {
	t.Parallel()
	d := newEdgeDiffer(t)
	for _, zone := range []string{"Europe/Berlin", "America/Sao_Paulo"} {
		d.setZone(t, zone)
		for _, value := range edges("1969-12-31 23:59:59.5|1970-01-01 00:00:00.0005|1969-12-31 " +
			"23:30:00.0000004|2024-03-31 01:59:59.9999994|2024-10-27 01:59:59.9999994") {
			for _, from := range edges("TIMESTAMPTZ|TIMESTAMPTZ_NS|TIMESTAMP_NS") {
				for _, to := range edges("TIMESTAMP_S|TIMESTAMP_MS|TIMESTAMP|TIMESTAMPTZ|TIME|DATE") {
					if from == "TIMESTAMP_NS" && (to == "TIMESTAMP_S" || to == "TIMESTAMP_MS") {
						continue // Tarn rounds these down, unlike plain DuckDB; see last_nanosecond.slt
					}
					query := fmt.Sprintf("SELECT '%s'::TIMESTAMP_NS::%s::%s::VARCHAR FROM edges WHERE id = 0",
						value, from, to)
					if _, err := d.lake.plan(query, false); err != nil {
						continue
					}
					if problem := d.compareRows(t, query, false); problem != "" {
						t.Errorf("in %s: %s", zone, problem)
					}
				}
			}
		}
	}
	if d.alike < 60 {
		t.Errorf("the engine computes %d casts; want at least 60", d.alike)
	}
}

// edgeColumn is a column of the table edges, with the text of its values. They repeat, so that the rows pair them
// differently.
type edgeColumn struct {
	name, typ string
	values    []string
}

const edgeRows = 60

func edges(list string) []string { return strings.Split(list, "|") }

var edgeNumbers = []edgeColumn{
	{"b", "BOOLEAN", edges("true|false")},
	{"i8", "TINYINT", edges("0|1|-1|127|-128|100")},
	{"i16", "SMALLINT", edges("0|2|-1|32767|-32768|300|7")},
	{"i32", "INTEGER", edges("1|0|-1|2147483647|-2147483648|16777217|5|-3")},
	{"i64", "BIGINT", edges("3|0|-1|9223372036854775807|-9223372036854775808|9007199254740993|4294967296|1|2")},
	{"u8", "UTINYINT", edges("0|5|255|1")},
	{"u16", "USMALLINT", edges("65535|0|1|2|256")},
	{"u32", "UINTEGER", edges("4294967295|0|1|2147483648|3|70000")},
	{"u64", "UBIGINT", edges("18446744073709551615|0|1|9223372036854775808|2|10|9007199254740993")},
	{"f32", "FLOAT", edges("0.1|0|-1.5|16777216|225.671875|3.4e38|nan|inf|2.5|1e-40")},
	{"f64", "DOUBLE", edges("0.1|0|2.5|-3.5|9007199254740992|1e308|nan|-inf|1.005|9.223372036854775807e18|1e-5|127.5")},
	{"d2", "DECIMAL(2,2)", edges("0|0.5|-0.99|0.05")},
	{"d10", "DECIMAL(10,2)", edges("1.26|0|-34392098.81|99999999.99|2.5|0.1|1")},
	{"d18", "DECIMAL(18,3)", edges("999999999999999.999|0|-2.5|1.255|9007199254740.993")},
	{"d38", "DECIMAL(38,6)", edges("99999999999999999999999999999999.999999|0|-1.5|1|12345678901234567890.123456|0.1")},
	{"d30", "DECIMAL(38,30)", edges("1.4|0|-99999999.5|0.000000000000000000000000000001")},
}

// Nanoseconds are in the first half of their microsecond, because plain DuckDB rounds the others up, and Tarn does not.
// last_nanosecond.slt has those for both engines.
var edgeTimestamps = []edgeColumn{
	{
		"dt", "DATE",
		edges("2024-03-31|1970-01-01|infinity|-infinity|0044-03-15 " +
			"(BC)|2018-11-04|1582-10-10|2024-01-01|9999-12-31|2011-12-09"),
	},
	{
		"ts", "TIMESTAMP",
		edges("2024-03-31 02:30:00|2024-10-27 02:30:00|1969-12-31 23:59:59.5|infinity|2024-01-01 00:00:00|0001-01-01 " +
			"00:00:00|2011-12-09 10:00:00|3000-07-01 12:00:00.0005"),
	},
	{"tss", "TIMESTAMP_S", edges("2024-01-01 00:00:00|1900-02-28 23:59:59|-infinity|2018-11-04 00:30:00")},
	{
		"tms", "TIMESTAMP_MS",
		edges("2024-01-01 00:00:00.5|1969-12-31 23:59:59.999|2011-12-09 10:00:00|infinity|2024-06-30 22:00:00"),
	},
	{
		"tns", "TIMESTAMP_NS",
		edges("2023-12-31 23:59:59.9999994|2024-01-01 00:00:00|1960-01-02 10:00:00.1234564|infinity|2011-12-09 " +
			"10:00:00.000000001|2024-10-27 02:30:00"),
	},
	{
		"tz", "TIMESTAMPTZ",
		edges("2023-12-31 23:30:00Z|2024-10-27 00:30:00Z|2024-10-27 01:30:00Z|-infinity|1800-01-01 " +
			"00:00:00Z|2024-01-01 00:00:00Z|0005-01-01 (BC) 12:00:00Z|2018-02-18 02:30:00Z|12000-07-01 00:00:00Z"),
	},
}

var edgeOthers = []edgeColumn{
	{"tm", "TIME", edges("00:00:00|10:00:00.5|23:59:59.999999")},
	{"tmn", "TIME_NS", edges("10:00:00.123456489|00:00:00|23:59:59.9999994|10:00:00")},
	{"x", "BLOB", edges(`A|\x00\xFF||aaaaaaaaaaaaaaaa|\x5C`)},
	{
		"u", "UUID",
		edges("a0eebc99-9c0b-4ef8-bb6d-6bb9bd380a11|00000000-0000-0000-0000-000000000000|" +
			"ffffffff-ffff-ffff-ffff-ffffffffffff"),
	},
	{"s", "VARCHAR", edgeTexts},
}

var edgeTexts = edges(`1|1.255|-5| 12 |1_000|0x1F|0b11|1e2|1.55e1|-0.4|.5|nan|-inf|1e39|yes|F|300|a_b|a\xb|a%|ß|İΣ||` +
	`2020-1-2|2011-12-09 10:00:00|2024-01-01|2024-03-31 02:30|2020/01/02T03:04:05.6789|0044-03-15 (BC) ` +
	`12:00:00|infinity|epoch|24:00:00|10:00:00.5|10:00|` +
	`2024-02-30|{A0EEBC99-9c0b4ef8bb6d6bb9bd380a11}|2024-10-27 02:30:00`)

// edgeZonedTexts are for casts in which Tarn and DuckDB both apply the offset, or both drop it.
var edgeZonedTexts = edges("2024-01-01 01:00:00+02|2024-01-01T01:00:00-0230|2024-01-01 01:00Z|2024-07-01 01:00:00 " +
	"Asia/Tokyo|2024-01-01 01:00:00+02:30:15")

var edgeColumns = slices.Concat(edgeNumbers, edgeTimestamps, edgeOthers)

// value returns the text of the column's value in a row, or false for a null.
func (c edgeColumn) value(row int) (string, bool) {
	i := row % (len(c.values) + 1)
	if i == len(c.values) {
		return "", false
	}
	return c.values[i], true
}

// newEdgeDiffer creates the table edges in the engine and in DuckDB. Both cast the same texts.
func newEdgeDiffer(t *testing.T) *differ {
	id := edgeColumn{"id", "INTEGER", nil}
	for row := range edgeRows {
		id.values = append(id.values, fmt.Sprint(row))
	}

	table := &diffTable{name: "edges"}
	var arrays []arrow.Array
	var items []string
	for _, c := range append(edgeColumns, id) {
		table.columns = append(table.columns, c.name+" "+c.typ)
		values, list := edgeValues(t, c)
		arrays = append(arrays, values)
		items = append(items, fmt.Sprintf("unnest([%s]::VARCHAR[])::%s AS %s", list, c.typ, c.name))
	}
	table.batches = []arrow.RecordBatch{array.NewRecordBatch(table.schema().Arrow(), arrays, edgeRows)}

	d := &differ{duck: diffDuck(t, nil), lake: newDiffLake(t, []*diffTable{table})}
	for _, text := range []string{
		"CREATE TABLE edges AS SELECT " + strings.Join(items, ", "),
		// it evaluates y in coalesce(x, y, y) even if x is not null
		"SET GLOBAL disabled_optimizers = 'common_subexpressions'",
	} {
		if _, err := d.duck.Exec(text); err != nil {
			t.Fatal(err)
		}
	}
	return d
}

// edgeValues returns a column as an array, and as a list of literals.
func edgeValues(t *testing.T, c edgeColumn) (arrow.Array, string) {
	var arrays []arrow.Array
	var list []string
	for row := range edgeRows {
		literal := expr.Lit(expr.Null, "")
		if text, ok := c.value(row); ok {
			literal = expr.Str(text)
		}
		n, err := new(eval.Binder).Bind(&expr.Expr{Op: expr.Cast, Name: c.typ, Args: []*expr.Expr{literal}})
		if err != nil {
			t.Fatal(err)
		}
		arrays = append(arrays, n.(*eval.ConstNode).V.Array())
		list = append(list, literal.String())
	}

	values, err := array.Concatenate(arrays, eval.Mem)
	if err != nil {
		t.Fatal(err)
	}
	return values, strings.Join(list, ", ")
}

func (d *differ) setZone(t *testing.T, zone string) {
	if d.lake.zone == zone {
		return
	}
	d.lake.zone = zone
	if _, err := d.duck.Exec("SET TimeZone = '" + zone + "'"); err != nil {
		t.Fatal(err)
	}
}

// compareExpression returns how the engine and DuckDB differ for an expression in one row, or "". A condition is also
// tried as a filter, with pruning.
func (d *differ) compareExpression(t *testing.T, e string, row int) string {
	plain := "SELECT " + e + " FROM edges"
	plan, err := d.lake.plan(plain, false)
	columns, duckErr := duckColumns(d.duck, plain)
	switch {
	case err != nil && duckErr == nil:
		d.forwarded++
		return ""
	case err != nil:
		return ""
	case duckErr != nil:
		return fmt.Sprintf("%s\n duck: %v", plain, duckErr)
	case !slices.Equal(columnsOf(plan.Schema()), columns):
		return fmt.Sprintf("%s\n tarn: %q\n duck: %q", plain, columnsOf(plan.Schema()), columns)
	}

	query := fmt.Sprintf("SELECT CAST(%s AS VARCHAR) FROM edges WHERE id = %d", e, row)
	problem := d.compareRows(t, query, maySkipOperands.MatchString(e))
	if problem != "" || plan.Schema().Field(0).Type.ID() != arrow.BOOL {
		return problem
	}
	return d.compareRows(t, "SELECT id FROM edges WHERE "+e+" ORDER BY id", true)
}

// maySkipOperands matches the expressions whose result can be known without one of the operands.
var maySkipOperands = regexp.MustCompile(`NULL| IN |BETWEEN`)

// compareRows returns how the results of a query differ, or "". If a plan may skip rows or operands, only one engine
// may fail.
func (d *differ) compareRows(t *testing.T, query string, maySkip bool) string {
	got, err := d.lake.run(t.Context(), query, false)
	want, duckErr := duckRows(d.duck, query)
	switch {
	case err != nil && duckErr != nil:
		d.refused++
	case (err != nil || duckErr != nil) && maySkip:
	case onlyTarnCompares(strings.Split(query, " FROM edges")[0], err, duckErr):
	case err != nil || duckErr != nil || !slices.EqualFunc(got, want, slices.Equal):
		return fmt.Sprintf("%s\n tarn: %v %v\n duck: %v %v", query, got, err, want, duckErr)
	default:
		d.alike++
	}
	return ""
}

// columnsOf returns the names and SQL types of a result's columns.
func columnsOf(s *arrow.Schema) (columns []string) {
	for _, f := range s.Fields() {
		columns = append(columns, f.Name+" "+schema.TypeText(schema.SQLType(f.Type, "UTC")))
	}
	return columns
}

// duckColumns is like columnsOf for a query in DuckDB. Types that Arrow lacks are mapped, and duplicate names are
// numbered.
func duckColumns(db *sql.DB, query string) ([]string, error) {
	rows, err := db.Query("DESCRIBE " + query)
	if err != nil {
		return nil, err
	}
	defer rows.Close()

	var names, types []string
	for rows.Next() {
		var name, typ string
		if err := rows.Scan(&name, &typ, new(any), new(any), new(any), new(any)); err != nil {
			return nil, err
		}
		names = append(names, name)
		types = append(types, cmp.Or(map[string]string{"HUGEINT": "DECIMAL(38,0)", `"NULL"`: "VARCHAR"}[typ], typ))
	}

	for i, name := range schema.UniqueNames(names) {
		types[i] = name + " " + types[i]
	}
	return types, rows.Err()
}

// edgeAsker generates expressions over the table edges.
type edgeAsker struct{ asker }

func (g *edgeAsker) expression(depth int) string {
	family := [][]edgeColumn{
		edgeNumbers, edgeNumbers, edgeTimestamps, edgeOthers[g.IntN(len(edgeOthers)):][:1],
	}[g.IntN(4)]
	x := func() string { return g.operand(family, depth-1) }
	switch g.IntN(11) {
	case 8:
		return g.jsonExpression()
	case 9:
		return fmt.Sprintf(
			g.pick("%s || %s", "concat(%s, '-', %s)", "(%s = %s) IS TRUE", "%s < %s IS NOT FALSE"), x(), x(),
		)
	case 0, 1:
		return fmt.Sprintf(
			"%s %s %s", x(), g.pick(g.comparison(), g.comparison(), "IS DISTINCT FROM", "IS NOT DISTINCT FROM"), x(),
		)
	case 2:
		return fmt.Sprintf(g.pick("%s IN (%s, %s)", "%s NOT IN (%s, %s)", "%s BETWEEN %s AND %s"), x(), x(), x())
	case 3:
		return fmt.Sprintf("CAST(%s AS %s)", x(), g.typeOf(edgeColumns))
	case 4:
		return g.textExpression()
	}
	return g.operand(family, depth)
}

// operand returns an expression whose type is mostly one of the family's.
func (g *edgeAsker) operand(family []edgeColumn, depth int) string {
	if depth == 0 {
		return g.leaf(family)
	}

	x := func() string { return g.operand(family, g.IntN(depth)) }
	switch n := g.IntN(10); {
	case n >= 8:
		return g.function(family, x)
	case n == 0:
		return fmt.Sprintf("coalesce(%s, %s, %s)", x(), x(), x())
	case n == 1:
		return fmt.Sprintf("CASE WHEN b THEN %s WHEN i8 THEN %s ELSE %s END", x(), x(), x())
	case n == 2 || len(family) == 1:
		return fmt.Sprintf("%s::%s", "("+x()+")", g.typeOf(family))
	case family[0].typ == "DATE" && n < 6:
		return fmt.Sprintf(
			g.pick("year(%s)", "month(%s)", "day(%s)", "hour(%s)", "date(%s)", "date(%s)", "extract(year FROM %s)"),
			x(),
		)
	case family[0].typ == "DATE":
		return fmt.Sprintf("(dt %s %s)", g.pick("+", "-"), g.pick(g.leaf(edgeNumbers), "dt", "1", "DATE '2000-01-01'"))
	case n == 3:
		return fmt.Sprintf(g.pick("(-(%s))", "abs(%s)", "(+(%s))"), x())
	}
	return fmt.Sprintf("(%s %s %s)", x(), g.pick("+", "-", "*", "/", "%", "//"), x())
}

// function returns a call of a function for the family's types. x returns an operand.
func (g *edgeAsker) function(family []edgeColumn, x func() string) string {
	switch {
	case g.oneIn(8):
		return fmt.Sprintf("nullif(%s, %s)", x(), x())
	case g.oneIn(5):
		return fmt.Sprintf("%s(%s, %s, %s)", g.pick("greatest", "least"), x(), x(), x())
	case family[0].typ == "BOOLEAN":
		return fmt.Sprintf(
			g.pick("to_timestamp(%s)", "round(%s)", "round(%s, 0)", "round(%s, 1)", "ROUND(%s, 2)", "round(%s, 20)",
				"floor(%s)", "ceil(%s)", "ceiling(%s)"),
			x(),
		)
	case family[0].typ == "DATE":
		return g.timeFunction(x())
	case family[0].typ == "VARCHAR":
		return g.textFunction(x())
	}
	return x()
}

func (g *edgeAsker) timeFunction(x string) string {
	unit := g.pick("year", "quarter", "month", "week", "day", "day", "hour", "minute", "second")
	count := g.pick("1", "1", "2", "5", "7", "13", "400", "0")
	interval := fmt.Sprintf(
		g.pick("INTERVAL %s %s", "INTERVAL '%s' %s", "INTERVAL '%s %ss'", "'%s %s'::interval", "INTERVAL '-%s %s'"),
		count,
		unit,
	)
	switch g.IntN(13) {
	case 12:
		return fmt.Sprintf(g.pick("date_diff('%s', ts, %s)", "date_diff('%s', %s, to_timestamp(-1.0005))"),
			g.pick("second", "milliseconds", unit), x)
	case 8:
		return fmt.Sprintf(g.pick("epoch(%s)", "extract(epoch FROM %s)",
			"epoch(%s - ts)", "epoch(ts - CAST(%s AS TIMESTAMP))",
			"floor(date_part('epoch', %s) / 300) * 300", "date_part('"+unit+"', %s)"), x)
	case 9, 10:
		return fmt.Sprintf(
			"strftime(%s, '%s')",
			x,
			g.pick("%Y-%m-%d", "%y%j %-m/%-d", "%H:%M:%S", "%-H %I %-I%p", "%a %A %b %B", "%u %w %V %%", "%Y"),
		)
	case 0, 1, 2:
		return fmt.Sprintf("date_trunc('%s', %s)", unit, x)
	case 3:
		return fmt.Sprintf("time_bucket(%s, %s)", interval, x)
	case 4, 5:
		return fmt.Sprintf(g.pick("(%s + %s)", "(%s - %s)", "(%[2]s + %[1]s)"), x, interval)
	case 6:
		return fmt.Sprintf("extract(%s FROM %s)", g.pick(unit, "dow", "ISODOW", "doy"), x)
	}
	return fmt.Sprintf("%s(%s)", g.pick(unit, "dayofweek", "isodow", "dayofyear", "weekofyear"), x)
}

func (g *edgeAsker) textFunction(x string) string {
	part := g.quoted(g.pick("-", "1", "0:", "_", "%", `\`, "ß", "Σ", "", "-0"))
	pattern := g.quoted(g.pick(`\d+`, `^(\d+)-(\d)`, `(?i)(ss|s)$`, `(ß|Σ)$`, `\B`, `(?<n>a)`, `(x)?(.)`, `[^\w ]`,
		`\pL+?`, `a|ab|(a_b)`, `\b(1|10)`, `^$`, `.5`))
	n := g.pick("0", "1", "1", "2", "3", "30")
	return g.pick(
		fmt.Sprintf("substr(%s, %s)", x, n), fmt.Sprintf("substring(%s, %s, %s)", x, n, g.pick("0", "1", "4")),
		fmt.Sprintf("left(%s, %s)", x, n), fmt.Sprintf("right(%s, %s)", x, n),
		fmt.Sprintf("split_part(%s, %s, %s)", x, part, n),
		fmt.Sprintf("%s(%s, %s)", g.pick("contains", "starts_with", "ends_with"), x, part),
		fmt.Sprintf("%s(%s%s)", g.pick("trim", "ltrim", "RTRIM"), x, g.pick("", ", "+part)),
		fmt.Sprintf("replace(%s, %s, %s)", x, part, g.pick("''", "'ßx'")),
		fmt.Sprintf("(%s %s %s)", x, g.pick("~", "!~"), pattern),
		fmt.Sprintf("substring(%s FROM %s%s)", x, n, g.pick("", " FOR 2")),
		fmt.Sprintf("regexp_matches(%s, %s)", x, pattern),
		fmt.Sprintf("regexp_extract(%s, %s%s)", x, pattern, g.pick("", ", 1", ", 2")),
		fmt.Sprintf("regexp_replace(%s, %s, %s)",
			x, pattern, g.quoted(g.pick("", `\1`, `<\0ß\2>`, `\\1$1`, `\x`, `a\`))),
	)
}

// jsonExpression extracts a value from a document, which is sometimes malformed.
func (g *edgeAsker) jsonExpression() string {
	document := g.json(2)
	if g.oneIn(4) {
		document = g.mutated(document)
	}
	path := g.pick("'$'", "'a'", "'a'", "'$.a'", "'$.a.a'", `'$."é b"'`, "'é b'", "'$[0]'", "'$[1].a'", "'$.a[0]'", "0",
		"1", "'0'")
	form := g.pick("%s ->> %s", "json_extract_string(%s, %s)", "%s::JSON->>%s", "(%s -> 'a') ->> %s",
		"json_extract(%s, %s) ->> 0", "json_valid(%[1]s)")
	return fmt.Sprintf(form, g.quoted(document), path)
}

func (g *edgeAsker) json(depth int) string {
	if depth == 0 || g.oneIn(5) {
		return g.pick("null", "true", "false", "0", "-0", "-12", "1.50", "1E2", "-0.0", "1e-7", "0.000001", "1e21",
			"123456789012345678901234567890", "1e999", "NaN", "-Infinity",
			`""`, `"a"`, `"null"`, `"é\u00e9\/\n\"\\\u001f"`, `"\ud83d\ude00"`)
	}

	brackets := g.pick("[]", "{}", "{}")
	var items []string
	for range g.IntN(4) {
		key := g.pick(`"a":`, `"\u0061" : `, `"é b":`, `"0":`)
		if brackets == "[]" {
			key = ""
		}
		items = append(items, key+g.json(depth-1))
	}
	return brackets[:1] + strings.Join(items, g.pick(",", " ,\n")) + g.pick("", "", "", "", " ", ",") + brackets[1:]
}

var hasNanoseconds = regexp.MustCompile(`:\d\d\.\d{7}`)

func (g *edgeAsker) leaf(family []edgeColumn) string {
	c := family[g.IntN(len(family))]
	value := g.quoted(g.pick(c.values...))
	switch n := g.IntN(20); {
	case n == 0:
		return g.pick("NULL", "CAST(NULL AS "+c.typ+")")
	case n < 6 && hasNanoseconds.MatchString(value): // see TestEngineCases
		return "CAST(CAST(" + value + " AS VARCHAR) AS " + c.typ + ")"
	case n < 3:
		return value
	case n < 6:
		return "CAST(" + value + " AS " + c.typ + ")"
	case n < 10 && family[0].typ == "BOOLEAN":
		return g.pick("0", "1", "-1", "2", "127", "300", "70000", "2147483647", "3000000000", "9223372036854775808",
			"1.5", "0.05", "-.5", "1.0000001", "2.50",
			"0.1", "0.1e0", "1e19", "9007199254740992e0", "99999999999999999999999999999999999999", "true")
	}
	return c.name
}

func (g *edgeAsker) typeOf(family []edgeColumn) string {
	if family[0].typ == "BOOLEAN" && g.oneIn(8) {
		return g.pick("hugeint", "numeric", "real", "int8", "double precision", "dec(5, 1)", "text")
	}
	return family[g.IntN(len(family))].typ
}

func (g *edgeAsker) textExpression() string {
	text := g.quoted(g.mutated(g.pick(edgeTexts...)))
	switch g.IntN(10) {
	case 8, 9:
		return g.textFunction(g.pick("s", "s", text))
	case 0:
		return g.pick("lower", "upper", "length", "LCASE") + "(" + g.pick("s", text) + ")"
	case 1:
		pattern := g.pick(`a\_b`, `a_b`, `%\%`, `A!%`, `a!_%`, `_`, `%0_`, `a\\x%`, `a%%`)
		return "s" + g.pick(" ", " NOT ") + g.pick("LIKE ", "ILIKE ") + g.quoted(pattern) +
			g.pick("", "", ` ESCAPE '\'`, " ESCAPE '!'", " ESCAPE '%'")
	case 2:
		return fmt.Sprintf(
			"%s %s",
			g.pick("TIMESTAMPTZ", "timestamp with time zone", "DATE"),
			g.quoted(g.mutated(g.pick(edgeZonedTexts...))),
		)
	case 3:
		return "s::" + g.typeOf(edgeColumns)
	}
	return fmt.Sprintf("CAST(CAST(%s AS VARCHAR) AS %s)", text, g.typeOf(edgeColumns))
}

// mutated inserts or deletes up to two characters.
func (g *edgeAsker) mutated(text string) string {
	runes := []rune(text)
	for range g.IntN(3) {
		at := g.IntN(len(runes) + 1)
		if at < len(runes) && g.oneIn(2) {
			runes = slices.Delete(runes, at, at+1)
		} else {
			runes = slices.Insert(runes, at, rune(" 019-+:._eTZ"[g.IntN(12)]))
		}
	}
	return string(runes)
}
