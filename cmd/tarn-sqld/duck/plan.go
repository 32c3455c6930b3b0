package duck

import (
	"encoding/json"
	"fmt"
	"regexp"
	"strings"
)

// DuckDB cannot serialize the scan of a table function that is registered through its C API. So while a plan is made,
// each table's view reads a built-in function with the same column types and row count. Its last argument is the
// table's number:
//
//	CREATE TEMP VIEW orders AS FROM tarn_scan(42)
//	CREATE TEMP VIEW orders AS SELECT * EXCLUDE (n) FROM repeat_row(NULL::BIGINT, 42, num_rows := 1000) AS t(id, n)

// StandIn is the table function that represents a table's scan in a plan.
const StandIn = "repeat_row"

// numberColumn names the column of a stand-in that has the table's number.
const numberColumn = `"tarn.table"`

const joinOrder = "join_order" // an optimizer

// JoinInOrder sets whether later statements join tables in the order written. DuckDB's own order is usually better.
func (c *Conn) JoinInOrder(inOrder bool) { c.inOrder = inOrder }

// Plan returns the optimized plan of a SELECT as JSON, or "" if it is unavailable. The format may change with any
// DuckDB version.
func (c *Conn) Plan(text string) string {
	text, err := c.bind(text)
	if err != nil || c.useStandIns() != nil {
		return ""
	}

	optimizers := "column_lifetime,in_clause" // the latter turns long IN lists into joins
	if c.inOrder {
		optimizers += "," + joinOrder
	}
	done := c.db.planning.without(optimizers)
	plan := c.serialized(text, "true")
	if !done() {
		return ""
	}
	return plan
}

// boundPlan returns the unoptimized plan of a validated SELECT as decoded JSON, or nil if it is unavailable, as for
// EXPLAIN and some PIVOTs. Unlike Plan, it does not depend on concurrent statements. NaN and infinity become null.
func (c *Conn) boundPlan(text string) (plan any) {
	if c.useStandIns() != nil {
		return nil
	}
	serialized := c.serialized(text, "false")
	if json.Unmarshal([]byte(serialized), &plan) != nil {
		_ = json.Unmarshal([]byte(stringOrNonFinite.ReplaceAllStringFunc(serialized, nullUnlessString)), &plan)
	}
	return plan
}

func nullUnlessString(token string) string {
	if token[0] == '"' {
		return token
	}
	return "null"
}

// stringOrNonFinite matches a JSON string, or a float constant that DuckDB writes although JSON does not allow it.
var stringOrNonFinite = regexp.MustCompile(`"(?:[^"\\]|\\.)*"|-?(?:NAN|Infinity)`)

func (c *Conn) serialized(text, optimize string) string {
	plan := c.text("SELECT json_serialize_plan(" + quoteText(text) + ", optimize := " + optimize + ")")
	if plan == "" && c.begun {
		_ = run(c.conn, "ROLLBACK") // an error has ended the transaction
		_ = c.Begin()
		for _, v := range c.views {
			v.query = ""
		}
	}
	return plan
}

// tableView is the temporary view through which a connection reads a table. It is created on first use, because each
// definition takes DuckDB half a millisecond.
type tableView struct {
	name   string
	number int64
	source *source
	query  string // the current definition; "": none
}

func (v *tableView) scanQuery() string { return fmt.Sprintf("FROM %s(%d)", scanName, v.number) }

func (v *tableView) standInQuery() string {
	var names, nulls []string
	for i, f := range v.source.Schema.Fields() {
		names = append(names, quoteName(f.Name))
		nulls = append(nulls, "NULL::"+v.source.columns[i].typeName)
	}
	// names parse faster than select items
	const format = "SELECT * EXCLUDE (%[1]s) FROM %s(%s, %d, num_rows := %d) AS t(%s, %[1]s)"
	return fmt.Sprintf(
		format, numberColumn, StandIn, strings.Join(nulls, ", "), v.number, v.source.Rows(), strings.Join(names, ", "),
	)
}

// useStandIns points the views at stand-ins with the tables' current row counts.
func (c *Conn) useStandIns() error { return c.defineViews((*tableView).standInQuery) }

// useScans points the views at their tables.
func (c *Conn) useScans() error { return c.defineViews((*tableView).scanQuery) }

func (c *Conn) defineViews(queryOf func(*tableView) string) error {
	for _, v := range c.views {
		if query := queryOf(v); query != v.query {
			if err := run(c.conn, "CREATE OR REPLACE TEMP VIEW "+quoteName(v.name)+" AS "+query); err != nil {
				return err
			}
			v.query = query
		}
	}
	return nil
}
