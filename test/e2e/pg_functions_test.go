package e2e

import (
	"cmp"
	"fmt"
	"math/big"
	"math/rand/v2"
	"os"
	"regexp"
	"slices"
	"strings"
	"testing"

	"github.com/jackc/pgx/v5"
	"github.com/jackc/pgx/v5/pgtype"

	"github.com/tarnlake/tarn/internal/sql/syntax"
	"github.com/tarnlake/tarn/test/kit"
)

// TestPostgresFunctions compares each function and operator whose name is both in DuckDB's allow list and in
// PostgreSQL's catalog, and the calls in testdata/functions, on a table of edge values. Wherever PostgreSQL has a
// result, the port must have the same one, or a refusal that is listed in refused.txt.
//
// With -short it compares only a part of them. TARN_DIFF_CALLS selects the calls by a regular expression.
func TestPostgresFunctions(t *testing.T) {
	t.Parallel()
	const zone = "SET TimeZone = 'Europe/Berlin'"
	c := &callComparison{
		t:        t,
		postgres: connectTo(t, startPostgreSQL(t), zone, validRowsFunction),
		tarn:     connectTo(t, startPostgresPort(t), zone),
	}
	c.readValues()
	c.createTable()

	forms := slices.Concat(c.sharedForms(), dataLines(t, "testdata/functions/calls.txt"))
	refused := dataLines(t, "testdata/functions/refused.txt")
	selected := regexp.MustCompile(os.Getenv("TARN_DIFF_CALLS"))
	for i, form := range forms {
		if !selected.MatchString(form) || (selected.String() == "" && i%kit.Size(32, 1) != 0) {
			continue
		}
		var refusal error
		for _, call := range c.variants(form) {
			refusal = cmp.Or(refusal, c.compare(call))
		}
		if isListed := slices.Contains(refused, form); isListed != (refusal != nil) {
			t.Errorf("%s: in refused.txt: %t; error: %.200v", form, isListed, refusal)
		}
	}
}

// uncomparableNames matches the shared names that describe the server or the session, are volatile, or take only types
// that Tarn cannot store.
var uncomparableNames = regexp.MustCompile(`^(current_\w+|has_\w+_privilege|inet_\w+|pg_\w+_(is_visible|time|schema)|` +
	`pg_get_\w+|\w+_description|format_type|pg_timezone_names|version|txid_current|` +
	`now|transaction_timestamp|random|setseed|gen_random_uuid|pg_sleep|enum_\w+|<->)$`)

// omittedRows has the arguments that are not compared: a pattern for calls, and one for the text of their arguments.
var omittedRows = map[string]string{
	`^generate_series`: `\d{7}|infinity|BC|1500|1969|2000`, // too many rows
	` OVER `:           `e\+|\d{16}`,                       // the order of summation would matter
	`^array_agg\(<_`:   `,`,                                // PostgreSQL needs arrays of one length
	`<timeinput>`:      `-.*; yyyymmdd`,                    // PostgreSQL reads "-0" as a month

	// Listing these in refused.txt would end the comparison of the other values.
	`^age\(|^date_part\('(century|decade|isoyear|millennium|year)'`: `infinity`,
	`^date_trunc\('decade'`: `BC`,

	// The differences in docs/reference/postgresql.md.
	`^(date_part|date_trunc|age|concat\w*)\(|>::text$|\|\||^to_char\(<\w+>, '`: `1500-`,

	`^<jsonb> ->> <int4>`: `^[^[]`,
	`^pg_typeof\(<jsonb>`: ``,
	`^sum\(<float4>`:      `^0\.1`,
	`^pow|> \^ <`:         `^1234567`,
	`^stddev_pop\(<int4>`: `^-2`, // PostgreSQL rounds twice
}

// argumentValues has the values for the text arguments that are keywords, by function and position.
var argumentValues = map[string]string{
	"date_part 0": "field", "date_trunc 0": "field", "date_trunc 2": "zone", "timezone 0": "zone",
	"make_timestamptz 6": "zone", "encode 1": "encoding", "decode 1": "encoding", "regexp_replace 3": "flags",
	"regexp_replace 5": "flags", "regexp_matches 2": "flags", "regexp_split_to_array 2": "flags",
	"regexp_split_to_table 2": "flags", "to_timestamp 0": "timetext", "to_timestamp 1": "timeinput",
}

// polymorphicTypes has the values for PostgreSQL's pseudo-types.
var polymorphicTypes = map[string]string{
	"anyarray":           "_int4",
	"anycompatiblearray": "_int4",
	"anycompatible":      "int4",
	"anyelement":         "any",
	"anynonarray":        "any",
}

var anyTypes = strings.Fields(`bool int4 numeric float4 float8 text bytea date time timestamp timestamptz interval uuid
	_text jsonb`)

// signaturesQuery returns the name, kind and argument types of each function and operator.
const signaturesQuery = `
	SELECT concat_ws(' ', name, kind, (SELECT string_agg(typname, ' ' ORDER BY i)
		FROM unnest(types) WITH ORDINALITY a (oid, i) JOIN pg_type USING (oid)))
	FROM (SELECT proname, coalesce(nullif(aggkind, 'n'), prokind)::text, proargtypes::oid[]
			FROM pg_proc p LEFT JOIN pg_aggregate ON aggfnoid = p.oid
		UNION ALL SELECT oprname, 'operator', ARRAY[oprleft, oprright] FROM pg_operator) s (name, kind, types)
	ORDER BY 1`

// validRowsFunction returns a row for each distinct list of arguments for which PostgreSQL can compute a call.
const validRowsFunction = `
	CREATE FUNCTION valid_rows(call text, arguments text, omitted text) RETURNS SETOF int AS $$
	DECLARE row int;
	BEGIN
		FOR row IN EXECUTE format('SELECT min(id) FROM (SELECT id, %s FROM edges) q (id, a) WHERE a !~ %L ' ||
			'GROUP BY a ORDER BY 1', arguments, omitted) LOOP
			BEGIN
				EXECUTE format('SELECT %s FROM edges WHERE id = %s', call, row);
				RETURN NEXT row;
			EXCEPTION WHEN data_exception OR feature_not_supported OR program_limit_exceeded THEN
			END;
		END LOOP;
	END $$ LANGUAGE plpgsql`

// callComparison has the table edges on both servers, with a column for each list of values and argument position.
type callComparison struct {
	t              *testing.T
	postgres, tarn *pgx.Conn

	names  []string // of the lists in values.txt
	types  map[string]string
	values map[string][]string
}

// dataLines returns the lines of a file that are neither empty nor comments.
func dataLines(t *testing.T, path string) []string {
	t.Helper()
	text, err := os.ReadFile(path)
	if err != nil {
		t.Fatal(err)
	}
	isEmpty := func(line string) bool { return line == "" || line[0] == '#' }
	return slices.DeleteFunc(strings.Split(string(text), "\n"), isEmpty)
}

func (c *callComparison) readValues() {
	c.types = map[string]string{}
	c.values = map[string][]string{}
	for _, line := range dataLines(c.t, "testdata/functions/values.txt") {
		parts := strings.SplitN(line, " ", 3)
		name := parts[0]
		if c.types[name] == "" && parts[1] != "literal" {
			c.names = append(c.names, name)
			c.values[name] = []string{`\N`}
		}
		c.types[name] = parts[1]
		c.values[name] = append(c.values[name], strings.Split(parts[2], "|")...)
	}
}

// createTable gives the first two positions all pairs of values, and the others random values.
func (c *callComparison) createTable() {
	const mostValues, positions = 24, 7
	random := rand.New(rand.NewPCG(90, 0))
	columns := "id int PRIMARY KEY"
	rows := make([]string, mostValues*mostValues)
	for id := range rows {
		rows[id] = fmt.Sprint(id)
	}
	for _, name := range c.names {
		for position := range positions {
			columns += fmt.Sprintf(", %s_%d %s", name, position, c.types[name])
			for id := range rows {
				choice := []int{id % mostValues, id / mostValues, random.Int()}[min(position, 2)]
				rows[id] += "\t" + c.values[name][choice%len(c.values[name])]
			}
		}
	}

	for _, server := range []*pgx.Conn{c.postgres, c.tarn} {
		if _, err := server.Exec(c.t.Context(), "CREATE TABLE edges ("+columns+")"); err != nil {
			c.t.Fatal(err)
		}
		data := strings.NewReader(strings.Join(rows, "\n") + "\n")
		if _, err := server.PgConn().CopyFrom(c.t.Context(), data, "COPY edges FROM STDIN"); err != nil {
			c.t.Fatal(err)
		}
	}
}

// sharedForms returns a form such as left(<text>, <int4>) for each signature of each shared name.
func (c *callComparison) sharedForms() (forms []string) {
	var allowed []string
	for _, line := range dataLines(c.t, "../../cmd/tarn-sqld/duck/allowed.txt") {
		if names, ok := strings.CutPrefix(line, "function "); ok {
			allowed = append(allowed, strings.Fields(names)...)
		}
	}

	counts := map[string]int{}
	for signature := range strings.Lines(textAnswer(c.t, c.postgres, signaturesQuery)) {
		words := strings.Fields(signature)
		if name := words[0]; slices.Contains(allowed, name) && !uncomparableNames.MatchString(name) {
			found := c.formsOf(name, words[1], words[2:])
			counts[name] += len(found)
			forms = append(forms, found...)
		}
	}
	for name, count := range counts {
		if count == 0 {
			c.t.Errorf("%s is not compared: add values for the types of its arguments", name)
		}
	}
	if len(counts) < 150 {
		c.t.Fatalf("only %d names are shared", len(counts))
	}
	return forms
}

// formsOf returns the forms for a signature, or none if a type has no values.
func (c *callComparison) formsOf(name, kind string, types []string) []string {
	var arguments []string
	for i, of := range types {
		if of == "text" {
			of = cmp.Or(argumentValues[fmt.Sprint(name, " ", i)], of)
		}
		switch of = cmp.Or(polymorphicTypes[of], of); {
		case of == "record":
			arguments = append(arguments, "ROW(<text>, <int4>)")
		case of == "_text" && strings.HasPrefix(name, "json_extract"): // it is variadic
			arguments = append(arguments, "<text>")
		case of == "any" && kind != "f" && kind != "operator":
			arguments = append(arguments, "<int4>")
		case of == "any" || c.types[of] != "":
			arguments = append(arguments, "<"+of+">")
		default:
			return nil
		}
	}

	const frame = " OVER (ORDER BY id ROWS 2 PRECEDING)"
	list := strings.Join(arguments, ", ")
	call := name + "(" + list + ")"
	switch {
	case kind == "operator":
		return []string{strings.Join(slices.Insert(arguments, len(arguments)-1, name), " ")}
	case name == "position":
		return []string{strings.Replace(call, ",", " IN", 1)}
	case kind == "o":
		return []string{name + "() WITHIN GROUP (ORDER BY " + list + ")"}
	case kind == "h":
		return []string{name + "(1) WITHIN GROUP (ORDER BY " + list + ")"}
	case kind == "w":
		return []string{call + " OVER (ORDER BY id)"}
	case call == "array_agg(<_int4>)": // a result with two dimensions is json
		return []string{call + frame + "::text"}
	case kind == "a":
		return []string{name + "(" + cmp.Or(list, "*") + ")" + frame}
	}
	return []string{call}
}

var valuesPlaceholder = regexp.MustCompile(`<\w+>`)

// variants replaces <any> by each type, and the name of a list of constants by each constant.
func (c *callComparison) variants(form string) (calls []string) {
	for _, placeholder := range valuesPlaceholder.FindAllString(form, -1) {
		choices := c.values[strings.Trim(placeholder, "<>")]
		layout := "'%s'"
		if placeholder == "<any>" {
			choices = anyTypes
			layout = "<%s>"
		} else if c.types[strings.Trim(placeholder, "<>")] != "literal" {
			continue
		}
		for _, choice := range choices {
			calls = append(calls, c.variants(strings.Replace(form, placeholder, fmt.Sprintf(layout, choice), 1))...)
		}
		return calls
	}
	return []string{form}
}

// compare reports the different results of a call, and returns the port's first error.
func (c *callComparison) compare(call string) error {
	var columns []string
	expression := valuesPlaceholder.ReplaceAllStringFunc(call, func(placeholder string) string {
		columns = append(columns, fmt.Sprint(strings.Trim(placeholder, "<>"), "_", len(columns)))
		return columns[len(columns)-1]
	})
	arguments := "(id % 3)::text"
	if columns != nil {
		arguments = "concat_ws('; ', coalesce(" + strings.Join(columns, "::text, 'NULL'), coalesce(") +
			"::text, 'NULL'))"
	}
	omitted := "$a^"
	for calls, values := range omittedRows {
		if regexp.MustCompile(calls).MatchString(call) {
			omitted += "|" + values
		}
	}

	ids := textAnswer(c.t, c.postgres, fmt.Sprintf("SELECT valid_rows(%s, %s, %s)",
		syntax.QuoteText(expression), syntax.QuoteText(arguments), syntax.QuoteText(omitted)))
	if strings.HasPrefix(ids, "ERROR") {
		c.t.Errorf("%s: in PostgreSQL: %s", call, ids)
		return nil
	}
	return c.compareRows(expression, arguments, strings.Fields(ids), 3)
}

// compareRows halves the rows a few times if the port refuses some of their values.
func (c *callComparison) compareRows(expression, arguments string, ids []string, halvings int) error {
	if len(ids) == 0 {
		return nil
	}
	from := " FROM edges WHERE id IN (" + strings.Join(ids, ", ") + ")"
	st := pgStatement{text: "SELECT id, " + expression + from}
	want := askPg(c.t, c.postgres, st)
	if want.state() == "42803" { // an aggregate
		st.text = "SELECT min(id), " + expression + from
		want = askPg(c.t, c.postgres, st)
	}

	got := askPg(c.t, c.tarn, st)
	switch {
	case want.err != nil || got.class() == "XX":
		c.t.Errorf("%s: Tarn: %v; PostgreSQL: %v", expression, got.err, want.err)
	case got.err == nil:
		c.reportDifferences(expression, arguments, got, want)
	case !slices.ContainsFunc(want.rows, func(row []string) bool { return row[1] != "null" }):
		return nil // PostgreSQL checks no other argument beside a null
	case got.class() == "22" && halvings > 0 && len(ids) > 1 && c.binds(expression):
		for half := range slices.Chunk(ids, (len(ids)+1)/2) {
			_ = c.compareRows(expression, arguments, half, halvings-1) // the error of all rows is returned
		}
	}
	return got.err
}

// binds reports whether the port accepts an expression regardless of the values.
func (c *callComparison) binds(expression string) bool {
	return askPg(c.t, c.tarn, pgStatement{text: "SELECT " + expression + " FROM edges WHERE id < 0"}).err == nil
}

func (c *callComparison) reportDifferences(expression, arguments string, got, want pgResult) {
	if len(got.rows) != len(want.rows) {
		c.t.Errorf("%s: got %s; want %s", expression, got.beside(want), want.beside(got))
		return
	}
	reported := 0
	for i, row := range want.rows {
		if strings.HasPrefix(expression, "stddev") && want.types[1] == pgtype.NumericOID {
			got.rows[i][1] = roundedLike(got.rows[i][1], row[1])
		}
		gotRow := pgResult{types: got.types, rows: got.rows[i : i+1]}
		wantRow := pgResult{types: want.types, rows: want.rows[i : i+1]}
		if reported < 4 && !sameRows(gotRow, wantRow, choosesAmongTies.MatchString(expression)) {
			values := textAnswer(c.t, c.postgres, "SELECT "+arguments+" FROM edges WHERE id "+row[0])
			c.t.Errorf("%s for %q: got %.200q; want %.200q", expression, values, got.rows[i][1], row[1])
			reported++
		}
	}
}

// roundedLike rounds a cell to the scale of another. PostgreSQL's standard deviation has the scale of the variance, and
// so fewer digits than a quotient.
func roundedLike(cell, model string) string {
	number, ok := new(big.Rat).SetString(cell[1:])
	if !ok || scaleOf(model) == 0 || scaleOf(cell) <= scaleOf(model) {
		return cell
	}
	return "=" + number.FloatString(scaleOf(model))
}
