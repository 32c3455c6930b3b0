package e2e

import (
	"fmt"
	"math/rand/v2"
	"regexp"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// pgType is a type that both servers know. Its name is also the name of its column in the tables t and u.
type pgType struct {
	name, sql string
	values    []string // in PostgreSQL's text format
	forms     string   // expressions of this type, separated by semicolons; <name> stands for an operand of that type
}

// pgTypes is the grammar. It omits only the differences in docs/reference/postgresql.md.
var pgTypes = []pgType{
	{"ok", "boolean", strings.Fields("true false"), `<T> <op> <T>; <T> <op> <T>; <T> IS NULL;
		<T> IS DISTINCT FROM <T>; <T> BETWEEN <T> AND <T>; <T> NOT IN (<T>, <T>); <ok> AND <ok>;
		<ok> OR <ok>; NOT <ok>; <ok> IS NOT TRUE; <i4> <op> <n>; <i8> <op> <f8>; <i2> <op> <i8>;
		<d> <op> <ts>; <ts> <op> <tz>; <d> <op> <tz>; <s> <match> <regex>; <s> <match> <regex>;
		<s> || <s> <match> <regex>; <s> <match> ANY(ARRAY[<regex>, <regex>]); <s> <like> <pattern>;
		<s> <like> <pattern>; <s> <like> <pattern> || '%'; <s> <like> ALL(ARRAY[<pattern>, <pattern>]);
		<s> LIKE <pattern> ESCAPE '!'; <s> ~~* <pattern>; <s> LIKE <s> || 'x'; <s> SIMILAR TO <similar>;
		<s> NOT SIMILAR TO <similar>; <i4> <op> ANY(<l>); <i4> <op> ALL(<l>); <s> = ANY(<names>);
		<i4> = ANY('{1,2,NULL}'); <s> <> ALL('{a,"a b"}'); starts_with(<s>, <s>); <l> && '{1,7}';
		<T> IN (SELECT <column> FROM u); EXISTS (SELECT 1 FROM u WHERE u.id = t.id + 1);
		<j>::jsonb = <j>::jsonb; <j>::jsonb @> <j>::jsonb; <j>::jsonb ? <s>;
		(<T>, <i4>) <op> (<T>, <i4>); (<T>, <i2>) NOT IN ((<T>, <i2>), (<T>, 1)); (<T>, <s>) IS NULL;
		(<T>, <s>) IS NOT NULL; <ch> <op> <padded>; <ch> <op> <s>; <ch> <op> <s>::varchar; <ch> <like> <pattern>;
		<d> <op> <date>; <truth>::text::boolean`},
	{"i2", "smallint", strings.Fields("0 1 -1 7 32767 -32768"), `<i2> + <i2>; <i2> / <i2>; <i4>::smallint; abs(<i2>)`},
	{"i4", "integer", strings.Fields("0 1 2 3 -1 -2 7 100 46341 2147483647 -2147483648"), `<i4> + <i4>;
		<i4> - <i2>; <i4> * <i4>; <i4> % <i4>; - <i4>; <i4> & <i4>; <n>::int; CAST(<f8> AS integer); <ok>::int;
		length(<s>); strpos(<s>, <s>); position(<s> IN <s>); ascii(<s>); <d> - <d>; array_length(<l>, 1);
		cardinality(<l>); (<l>)[2]; octet_length(<b>); length(<b>); array_position(<l>, <i4>);
		<i4> / <i4>; <i4> / 7; (<l>)[<small>]; length(<ch>); <n>::text::int; <i4>::text::int`},
	{
		"i8", "bigint", strings.Fields("0 1 -1 4294967296 9007199254740993 9223372036854775807 -9223372036854775808"),
		`<i8> + <i4>; <i8> * <i2>; <i8> % <i8>; <i8> / <i4>; <i4>::bigint;
		<n>::int8; abs(<i8>); (SELECT count(*) FROM u WHERE <column> IS NOT NULL)`,
	},
	{"n", "numeric(12,3)", strings.Fields("0 1 -1 0.5 2.5 -2.5 1.005 19.99 0.001 999999999.999"), `<n> + <n>;
		<n> - <i4>; <n> * 1.2345; <n> % 7; round(<n>); round(<n>, 2); trunc(<n>, 1);
		ceil(<n>); floor(<n>); abs(<n>); sign(<n>); <n>::numeric; <i8>::numeric; <f8>::numeric;
		<n>::numeric(8,1); '1.23456'::numeric; <n>::text::decimal; extract(<field> FROM <ts>);
		extract(<field> FROM <tz>); extract(year FROM <d>); extract(second FROM <span>);
		<n> * <money>; <n> % <money>; round(<money> / <money>, 2); round(100.0 * <i2> / 8); round(<n>, -1); <n> + 1e3`},
	{
		"f4", "real", strings.Fields("0 1 -1.5 0.1 16777216 3e38 NaN Infinity"),
		`<f4> + <f4>; - <f4>; <i2>::real; <i4>::float(24); abs(<f4>)`,
	},
	{
		"f8", "double precision", strings.Fields("0 -0 1 0.1 0.5 2.5 -3.5 16777217 1e15 1e300 NaN Infinity -Infinity"),
		`<f8> + <f8>; <f8> * <i4>; <f8> / <f8>; <i8>::float;
		<n>::float8; <f4>::float(53); round(<f8>); floor(<f8>);
		sqrt(<f8>); <f4> * <i4>; <n> / <f8>; ln(<f8>); power(<f8>, 2); date_part('<field>', <ts>)`,
	},
	{
		"s", "text",
		[]string{
			"", "a", "A", "ab", "a b", " a ", "a_b", "axb", `a\b`, "100%", "a.c", "it's", "a\nb", "é", "Éa", "日本", "😀",
			"\u00a0x", `\x00`, "{a}", "12",
		},
		`<s> || <s>; <s> || <i4>; lower(<s>); upper(<s>); trim(<s>); ltrim(<s>); trim(TRAILING FROM <s>);
		btrim(<s>, 'a '); substring(<s> FROM <small> FOR <small>); substr(<s>, <small>);
		substring(<s> FROM '[a-z](.)'); left(<s>, <small>); right(<s>, <small>); replace(<s>, <s>, <s>);
		reverse(<s>); repeat(<s>, <small>); lpad(<s>, <small>, 'xy'); split_part(<s>, <s>, <small>);
		concat(<s>, <i4>, <d>); concat_ws('-', <s>, <s>); md5(<s>); translate(<s>, 'ab', 'é');
		<i8>::text; <s>::varchar(2); <id>::text; regexp_replace(<s>, <regex>, '<\&>', 'g');
		array_to_string(<names>, ','); encode(<b>, 'hex'); encode(<b>, 'base64'); to_hex(<i8>);
		format('%s=%L', <s>, <s>); E'\u00e9\t' || U&'\+01F600'; <j>->>'a'; <j>->'b'->>0; (<names>)[1];
		<j>#>>'{b,-1}'; (<j>::jsonb || <j>::jsonb)::text; to_char(<tz>, 'YYYY-MM-DD HH24:MI');
		<ch> || <s>; <f8>::text; <span>::text; <b>::text; <names>::text; concat(<ok>, <f4>)`,
	},
	{"ch", "char(4)", []string{"", "a", "a ", " a", "ab  ", "a b", "é", "abcd"}, `<s>::char(2); <ch>::char(3)`},
	{
		"b", "bytea", []string{`\x`, `\x00`, `\x00ff10`, `\x5c78`, "abc", `a\\b\001`},
		`<b> || <b>::bytea; decode('00ff', 'hex')`,
	},
	{
		"d", "date", strings.Fields("2024-02-29 2023-12-31 1970-01-01 1969-12-31 2024-03-31 2021-01-03 9999-12-31"),
		`<d> + <small>; <d> - <small>; <ts>::date; <tz>::date; <date>::date; <date>::text::date; <d>::text::date`,
	},
	{"tm", "time", strings.Fields("00:00:00 12:30:00 23:59:59.999999 01:02:03.5"), `<ts>::time; <tm> + <span>`},
	{
		"ts", "timestamp",
		[]string{
			"2024-02-29 12:00:00", "2023-12-31 23:30:00", "1969-12-31 23:59:59.999999", "2024-03-31 02:30:00",
			"2024-10-27 02:30:00", "2000-01-01 00:00:01.5",
		},
		`<ts> + <span>; <d> - <span>; <d> + <tm>; <d>::timestamp; <tz>::timestamp; date_trunc('<unit>', <ts>); ` +
			`<tz> AT TIME ZONE <zone>`,
	},
	{
		"tz", "timestamptz",
		[]string{
			"2023-12-31 23:30:00+00", "2024-03-31 01:00:00+00", "2024-10-27 02:30:00+02", "2024-06-01 12:00:00",
			"1970-01-01 00:00:00.000001-08",
		},
		`<tz> + <span>; <tz> - <span>; date_trunc('<unit>', <d>);
		<ts>::timestamptz; <d>::timestamp with time zone; date_trunc('<unit>', <tz>);
		<ts> AT TIME ZONE <zone>; to_timestamp(<i4>); date_trunc('<unit>', <tz>, <zone>)`,
	},
	{
		"span", "interval",
		[]string{"0 seconds", "1 day", "24 hours", "1 month", "-90 minutes", "1 year 2 days 03:04:05.5"},
		`<span> + <span>; - <span>; <span> * <small>; <ts> - <ts>; <tz> - <tz>; <span>::text::interval`,
	},
	{
		"id", "uuid",
		strings.Fields("00000000-0000-0000-0000-000000000000 80112233-4455-6677-8899-AABBCCDDEEFF " +
			"ffffffff-ffff-ffff-ffff-ffffffffffff"), `<id>::text::uuid`,
	},
	{
		"l", "integer[]", strings.Fields("{} {1} {1,2,3} {7,NULL} {-2147483648}"),
		`ARRAY[<i4>, <i4>]; array_append(<l>, <i4>); array_cat(<l>, '{1}'::int[]); (<l>)[1:2]; <l> || <l>`,
	},
	{
		"names", "text[]", []string{"{}", "{a}", `{a,"a b",NULL}`, `{"","NULL","\\\""}`, "{ é , b }"},
		`ARRAY[<s>, <s>]; string_to_array(<s>, <s>)`,
	},
	{"j", "json", []string{`{"a": "x", "b": [1, 2]}`, `{"a": null}`, "[]", `"é"`}, ""}, // last, because it has no order
}

// pgWords are the choices for the placeholders that are not types. Those that start with a quote may become parameters.
var pgWords = map[string][]string{
	"op":      strings.Fields("= <> < <= > >="),
	"match":   strings.Fields("~ ~* !~ !~*"),
	"like":    {"LIKE", "ILIKE", "NOT LIKE", "NOT ILIKE"},
	"order":   {"ASC", "DESC", "DESC", "NULLS FIRST", "DESC NULLS LAST"},
	"padded":  {"'a'", "'a  '", "'ab '", "' '"},
	"truth":   strings.Fields("'on' 'of' 'ye' 'F' '1' '2'"),
	"date":    strings.Fields("'12/11/24' '1/2/03' '31.12.2023' '24-02-29' '20240229' '03-Jan-21' '2021/1/3'"),
	"small":   strings.Fields("-2 -1 0 1 2 3"),
	"unit":    strings.Fields("year quarter month week day hour minute second"),
	"field":   strings.Fields("year quarter month week day dow isodow doy hour minute second milliseconds epoch"),
	"zone":    strings.Fields("'UTC' 'Asia/Tokyo' 'America/St_Johns' 'Europe/Berlin' 'UTC+3'"),
	"pattern": strings.Fields(`'%' 'a%' '_' 'a_b' 'a\_b' '%\%' '%\\%' '\a%' 'É%' '%!_%' '' '%.%'`),
	"similar": strings.Fields(`'a%' 'a_b' 'a.c' '(a|A)b?' '[a-c]+' '%\_%' '\d{2}' '_*' '%[%]'`),
	"regex": strings.Fields(`'a' '^a' 'b$' 'a.b' '^\w+$' '\W' '\s' '\d+' '[[:alpha:]]' '[^\w]' '\\' '(?i)É' '^.$' ` +
		`'a\b' '\Aa|b\Z' '\u00e9' '[]a]' 'x{1,2}' '\.'`),
}

type pgStatement struct {
	text       string
	parameters [][]byte
	changes    bool

	subexpressions []string // operands come before their operators
}

// withLiterals replaces the parameters in a subexpression by their values.
func (st pgStatement) withLiterals(text string) string {
	tree, err := syntax.First("SELECT " + text).ParseAs(syntax.PostgreSQL)
	if err != nil {
		return text
	}
	tree = syntax.Rewrite(tree, func(n syntax.Node) syntax.Node {
		if param, ok := n.(*syntax.Param); ok {
			return syntax.NewString(string(st.parameters[param.Index-1]))
		}
		return n
	})
	return strings.TrimPrefix(syntax.FormatAs(tree, syntax.PostgreSQL), "SELECT ")
}

type pgGenerator struct {
	*rand.Rand
	st         pgStatement
	parametric bool // constants may become parameters
	hasRow     bool // columns of t are in scope
}

func oneOf[T any](g *pgGenerator, choices ...T) T { return choices[g.IntN(len(choices))] }

func (p pgType) column() string { return "c_" + p.name }

func pgTypeNamed(name string) (pgType, bool) {
	for _, p := range pgTypes {
		if p.name == name {
			return p, true
		}
	}
	return pgType{}, false
}

func (g *pgGenerator) orderedType() pgType { return oneOf(g, pgTypes[:len(pgTypes)-1]...) }

func (g *pgGenerator) setup() []string {
	all := []string{
		"SET TimeZone = " + oneOf(g, "'UTC'", "'Europe/Berlin'", "'America/Los_Angeles'", "'Asia/Kathmandu'"),
		"SET DateStyle = " + oneOf(g, "MDY", "DMY", "YMD"),
	}
	for n, table := range []string{"t", "u"} {
		columns := []string{"id integer PRIMARY KEY"}
		for _, p := range pgTypes {
			columns = append(columns, p.column()+" "+p.sql)
		}
		var rows []string
		for id := range 8 {
			row := []string{fmt.Sprint(id*(n+1) + 1)}
			for _, p := range pgTypes {
				row = append(row, g.untyped(p))
			}
			rows = append(rows, "("+strings.Join(row, ", ")+")")
		}
		all = append(all, "DROP TABLE IF EXISTS "+table,
			"CREATE TABLE "+strings.ToUpper(table)+" ("+strings.Join(columns, ", ")+")",
			"INSERT INTO "+table+" VALUES "+strings.Join(rows, ", "))
	}
	return all
}

// pgQueries and pgChanges are the shapes of statements. <A> is a value for the column <column>, whose type is <T>.
var (
	pgQueries = []string{
		"SELECT id, <T> FROM t", "SELECT id, <T> FROM t", "SELECT id, <T>, <any> FROM t WHERE <ok>",
		"SELECT id FROM t WHERE <ok>", "SELECT id, <ok> FROM t",
		"SELECT id, <s> FROM t", "SELECT * FROM t WHERE <column> <op> <untyped>",
		"SELECT id FROM t WHERE <column> IN (<untyped>, <untyped>)",
		"SELECT min(id), count(*), sum(<i4>), sum(<n>), avg(<i2>), max(<s>), bool_and(<ok>) FROM t GROUP BY <column>",
		"SELECT count(DISTINCT <T>), min(<tz>), count(*) FILTER (WHERE <ok>), string_agg(<s>, ',' ORDER BY id) FROM t",
		"SELECT id, rank() OVER (ORDER BY <column> <order>), lag(<T>) OVER (ORDER BY id) FROM t",
		"SELECT id FROM t ORDER BY <column> <order>, id LIMIT 3 OFFSET 1",
		"SELECT t.id, u.id AS other FROM t LEFT JOIN u ON t.<column> <op> u.<column>",
		"SELECT id, <n> / <n>, <i8> / <money> AS ratio FROM t",
		"SELECT avg(<n>), avg(<i8>) AS mean, sum(<money>) / count(*), round(avg(<money>), 2) FROM t",
		"SELECT sum(<i4>) / count(*), percentile_cont(0.5) WITHIN GROUP (ORDER BY <money> <order>) FROM t",
		"SELECT DISTINCT ON (c_ok) id FROM t ORDER BY c_ok, <column> <order>, id",
		"SELECT array_agg(id ORDER BY <column> <order>, id) FROM t",
		`SELECT ID, Q.Val, VAL AS "Copy" FROM (SELECT T.Id, <T> AS VAL FROM T) q`,
		"SELECT t.id, u IS NULL, u IS NOT NULL AS complete FROM t LEFT JOIN u ON u.id = t.id",
		"SELECT t.id, <T>, count(u) AS matches FROM t LEFT JOIN u ON u.id < t.id GROUP BY t.id",
		"WITH q AS (SELECT id, <T> AS x FROM t) SELECT id, x FROM q EXCEPT SELECT id, <column> FROM u",
	}
	pgChanges = []string{
		"UPDATE t SET <column> = <A> WHERE <ok>",
		"UPDATE t SET <column> = <untyped> WHERE id % 2 = 0 RETURNING id, <any>",
		"DELETE FROM t WHERE id % 3 = 0 AND <ok>",
		"INSERT INTO t (id, <column>) VALUES (<key>, <constant>), (<key>, <untyped>)",
		"INSERT INTO t (id, <column>) SELECT id + <key>, <A> FROM t WHERE id < 4",
		"INSERT INTO t (id, <column>) VALUES (<key>, <untyped>) ON CONFLICT (id) DO UPDATE SET <column> = " +
			"excluded.<column>",
		"MERGE INTO t USING u ON t.id = u.id WHEN MATCHED AND t.<column> <op> u.<column> THEN UPDATE SET " +
			"<column> = <A> " +
			"WHEN NOT MATCHED THEN INSERT (id, <column>) VALUES (u.id, <untyped>)",
	}
)

func (g *pgGenerator) statement() pgStatement {
	g.st = pgStatement{changes: g.IntN(4) == 0}
	g.parametric = g.IntN(3) == 0
	g.hasRow = true
	shapes := pgQueries
	if g.st.changes {
		shapes = pgChanges
	}
	g.st.text = g.expand(oneOf(g, shapes...), g.orderedType(), 1+g.IntN(2))
	return g.st
}

var pgPlaceholder = regexp.MustCompile(`<[A-Za-z][a-z0-9]*>`)

// expand replaces the placeholders in a form. p is the type of <T>.
func (g *pgGenerator) expand(form string, p pgType, depth int) string {
	return pgPlaceholder.ReplaceAllStringFunc(form, func(placeholder string) string {
		name := strings.Trim(placeholder, "<>")
		if named, ok := pgTypeNamed(name); ok {
			return g.expression(named, depth)
		}
		switch name {
		case "T":
			return g.expression(p, depth)
		case "any":
			return g.expression(oneOf(g, pgTypes...), depth)
		case "A":
			return g.expression(g.assignable(p), depth)
		case "constant":
			g.hasRow = false
			return g.expression(g.assignable(p), depth)
		case "money": // PostgreSQL gives the quotient of a much larger number too few places for a comparison
			money, _ := pgTypeNamed("n")
			return g.expression(money, 0)
		case "column":
			return p.column()
		case "untyped":
			return g.untyped(p)
		case "key":
			return fmt.Sprint(g.IntN(40))
		}
		word := oneOf(g, pgWords[name]...)
		if word[0] == '\'' {
			return g.constant(strings.Trim(word, "'"))
		}
		return word
	})
}

// assignable returns a type that PostgreSQL converts to p in an assignment.
func (g *pgGenerator) assignable(p pgType) pgType {
	for _, family := range [][]string{{"i2", "i4", "i8", "n", "f8"}, {"d", "ts", "tz"}} {
		if slices.Contains(family, p.name) {
			p, _ = pgTypeNamed(oneOf(g, family...))
			break
		}
	}
	return p
}

func (g *pgGenerator) expression(p pgType, depth int) string {
	if depth == 0 || p.forms == "" || g.IntN(8) == 0 {
		if g.hasRow && g.IntN(3) > 0 {
			return "t." + p.column()
		}
		return g.untyped(p) + "::" + p.sql
	}

	form := strings.TrimSpace(oneOf(g, strings.Split(p.forms, ";")...))
	operand := g.orderedType()
	if g.IntN(8) == 0 || (!g.hasRow && strings.Contains(form, "t.id")) {
		form = oneOf(g, "coalesce(<T>, <T>)", "CASE WHEN <ok> THEN <T> ELSE <T> END", "nullif(<T>, <T>)",
			"greatest(<T>, <T>)")
		operand = p
	}
	text := "(" + g.expand(form, operand, depth-1) + ")"
	g.st.subexpressions = append(g.st.subexpressions, text)
	return text
}

// untyped returns a null, or a value of a type as a string or a parameter.
func (g *pgGenerator) untyped(p pgType) string {
	if g.IntN(8) == 0 {
		return "NULL"
	}
	return g.constant(oneOf(g, p.values...))
}

func (g *pgGenerator) constant(text string) string {
	if !g.parametric {
		return syntax.QuoteText(text)
	}
	g.st.parameters = append(g.st.parameters, []byte(text))
	return fmt.Sprint("$", len(g.st.parameters))
}
