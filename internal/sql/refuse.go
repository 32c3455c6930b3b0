package sql

import (
	"strings"

	"github.com/tarnlake/tarn/expr"
	"github.com/tarnlake/tarn/fault"
)

func unsupported(name string) *fault.Error {
	return fault.Errorf(fault.Unsupported, "%s is not supported", name)
}

func refuse(name string) *fault.Error { return unsupported(name).WithHint("%s", hintFor(name)) }

// hintFor says what to do instead of something that Tarn does not do.
func hintFor(name string) string {
	if name == "FILTER" {
		return "put the condition into WHERE, in one query for each condition"
	}
	return "one SELECT over one table with WHERE, GROUP BY, HAVING, ORDER BY and LIMIT; for more, point an engine such as DuckDB at the mount (tarn mount DIR)"
}

// refuseStatement refuses what other engines do beside SELECT, by its first two
// words; nil: it is no SQL that we know.
func refuseStatement(first, second token) error {
	if first.kind != word {
		return nil
	}
	verb := upper(first.text)
	switch verb {
	case "DESCRIBE", "DESC", "SHOW", "SUMMARIZE", "PRAGMA":
		return unsupported(verb + " as a statement").WithHint("tarn table list, tarn table describe NAME, tarn status")
	case "EXPLAIN":
		return unsupported("EXPLAIN as a statement").WithHint("tarn query --explain 'SELECT …'")
	case "INSERT", "UPDATE", "DELETE", "REPLACE", "MERGE":
		return unsupported(verb).WithHint("rows come in with INSERT INTO, with tarn ingest, with Append or Load of the Go client, or with Flight DoPut")
	case "TRUNCATE":
		return unsupported(verb).WithHint("DROP TABLE t, and then CREATE TABLE t (…)")
	case "CREATE", "DROP", "ALTER":
		return unsupported(strings.TrimSpace(verb+" "+upper(second.text))).WithHint("%s", otherwise(upper(second.text)))
	case "WITH":
		return refuse("WITH (a common table expression)")
	case "TABLE", "VALUES":
		return refuse("a TABLE or VALUES statement")
	case "BEGIN", "START", "COMMIT", "ROLLBACK", "ANALYZE", "KILL", "LOCK", "UNLOCK", "RENAME":
		return refuse(verb)
	}
	if hint := instead[verb]; hint != "" {
		return unsupported(verb).WithHint("%s", hint)
	}
	return nil
}

// instead says what to do in place of the statements that begin with these words.
var instead = map[string]string{
	"ATTACH":     "a cluster is one database; files come in with tarn ingest TABLE FILE",
	"DETACH":     "a cluster is one database",
	"CALL":       "there are no procedures: write the query itself",
	"COPY":       "tarn ingest TABLE FILE loads files, and tarn query --output parquet 'SELECT …' > FILE writes them; psql also has COPY",
	"DEALLOCATE": "give values to a statement: tarn query --param 7 'SELECT … WHERE id = ?'",
	"EXECUTE":    "give values to a statement: tarn query --param 7 'SELECT … WHERE id = ?'",
	"PREPARE":    "give values to a statement: tarn query --param 7 'SELECT … WHERE id = ?'",
	"GRANT":      "rights are those of a token: tarn token create NAME --role reader",
	"REVOKE":     "tarn token revoke NAME",
	"INSTALL":    "extensions of DuckDB cannot be loaded",
	"LOAD":       "extensions of DuckDB cannot be loaded; files come in with tarn ingest TABLE FILE",
	"RESET":      "settings belong to sessions, which psql has",
	"SET":        "settings belong to sessions, which psql has",
	"USE":        "write the schema in front of the table: FROM shop.orders; sessions of psql have SET search_path",
}

// otherwise says how to do without what follows CREATE, DROP or ALTER.
func otherwise(object string) string {
	switch object {
	case "OR":
		return "CREATE OR REPLACE TABLE and CREATE OR REPLACE VIEW"
	case "TEMP", "TEMPORARY":
		return "WITH t AS (SELECT …) names rows for one statement, and CREATE TABLE t AS … keeps them"
	case "UNIQUE":
		return "only a primary key is unique: ALTER TABLE t ADD PRIMARY KEY (id)"
	case "SEQUENCE":
		return "give each row its number: INSERT INTO t SELECT (SELECT coalesce(max(id), 0) FROM t) + row_number() OVER (), …; or use uuid()"
	case "FUNCTION", "MACRO", "PROCEDURE":
		return "a view names a query: CREATE VIEW v AS SELECT …"
	case "TYPE", "DOMAIN":
		return "write the type itself: VARCHAR for an ENUM, STRUCT(a INTEGER, …) for a composite type"
	case "DATABASE":
		return "a cluster is one database; CREATE SCHEMA shop divides it"
	case "USER", "ROLE":
		return "tarn token create NAME --role reader"
	}
	return "tarn table create, tarn table alter and tarn table drop"
}

// RefuseLocks returns the error for SELECT … FOR UPDATE and FOR SHARE.
func RefuseLocks() *fault.Error {
	return unsupported("FOR UPDATE or FOR SHARE").
		WithHint("leave it out: a transaction reads one snapshot. If others change the same rows meanwhile, its own change of them or its COMMIT fails with CONFLICT; then run it again")
}

// refuseTail refuses what other engines take behind a query.
func (p *parser) refuseTail() {
	switch {
	case p.sees("FOR") || p.sees("LOCK", "IN"):
		p.fail(RefuseLocks())
	case p.sees("INTO"):
		p.fail(unsupported("SELECT … INTO").WithHint("write the result to a file: tarn query --output parquet 'SELECT …' > FILE"))
	case p.sees("WINDOW"):
		p.fail(refuse("WINDOW (a window function)"))
	}
}

// lacking names what a user most likely meant where the grammar stops: things of
// other SQL dialects.
func (p *parser) lacking(at int) string {
	for _, t := range p.in[max(0, at-2):min(len(p.in), at+2)] {
		if t.kind != word {
			continue
		}
		if name := foreign[upper(t.text)]; name != "" {
			return name
		}
	}
	return ""
}

// foreign are words of other dialects, by what they stand for.
var foreign = map[string]string{
	"FULL": "JOIN", "JOIN": "JOIN", "OUTER": "JOIN", "LATERAL": "a subquery",
	"FILTER": "FILTER", "QUALIFY": "QUALIFY", "PIVOT": "PIVOT", "UNPIVOT": "PIVOT",
	"GROUPING": "GROUPING SETS", "CUBE": "CUBE", "ROLLUP": "ROLLUP",
	"UNION": "UNION, EXCEPT or INTERSECT", "EXCEPT": "EXCEPT", "INTERSECT": "INTERSECT", "MERGE": "MERGE", "COPY": "COPY", "ARRAY": "ARRAY",
	"OVER": "a window function", "SIMILAR": "SIMILAR TO", "EXCLUDE": "EXCLUDE", "INTERVAL": "INTERVAL",
}

// refuseAggregate refuses aggregates where rows are looked at one by one.
func (p *parser) refuseAggregate(e *expr.Expr, where string) {
	if err := aggregateError(e, where); err != nil {
		p.fail(err)
	}
}

func aggregateError(e *expr.Expr, where string) error {
	a := findAggregate(e)
	if a == nil {
		return nil
	}
	return fault.Errorf(fault.InvalidArgument, "the aggregate %s cannot stand %s", a, where).
		WithHint("conditions on aggregates go into HAVING")
}

// refuseNested refuses an aggregate of an aggregate.
func (p *parser) refuseNested(e *expr.Expr) {
	outer := findAggregate(e)
	if outer == nil {
		return
	}
	for _, a := range outer.Args {
		if inner := findAggregate(a); inner != nil {
			p.fail(fault.Errorf(fault.InvalidArgument, "the aggregate %s cannot stand within another, %s", inner, outer))
		}
	}
}

// findAggregate returns the first aggregate in e, or nil.
func findAggregate(e *expr.Expr) (found *expr.Expr) {
	expr.Walk(e, func(e *expr.Expr) bool {
		if found == nil && e.Op.IsAggregate() {
			found = e
		}
		return found == nil
	})
	return found
}
