package sql

import (
	"strings"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/wire"
)

// rightsQuery parses
//
//	SHOW {ROLES | USERS | MASKS}
//	SHOW {POLICIES | TAGS} [ON table]
//	SHOW GRANTS [ON [TABLE | VIEW | SCHEMA] name] [FOR role]
//
// and returns the equivalent query of a system table. For other statements it returns "" and consumes nothing.
func (p rightsParser) rightsQuery() string {
	if !p.outline.ShowsRights() {
		return ""
	}
	p.next()
	table := strings.ToLower(p.next().text)
	var where []*expr.Expr
	require := func(column, value string) {
		where = append(where, expr.New(expr.Eq, expr.Col(column), expr.Str(value)))
	}

	switch {
	case table == "users":
		table = "roles"
		where = append(where, expr.Col("login"))
	case table == "roles" || table == "masks":
	case table == "grants" && p.at(2).isName() && !p.at(2).is("FOR") && p.accept("ON", "SCHEMA"):
		require("object_name", p.schemaName())
		where = append(
			where, expr.New(expr.Not, expr.New(expr.In, expr.Col("object_type"), expr.Str("table"), expr.Str("view"))),
		)
	case p.accept("ON"):
		_ = p.at(1).isName() && !p.at(1).is("FOR") && (p.accept("TABLE") || p.accept("VIEW"))
		if table != "grants" {
			require("table_name", p.tableName())
			break
		}
		require("object_name", p.tableName())
		where = append(where, expr.New(expr.In, expr.Col("object_type"), expr.Str("table"), expr.Str("view")))
	}
	if table == "grants" && (p.accept("FOR") || p.accept("TO")) {
		require("grantee", p.foldedName())
	}
	p.finish()

	query := "SELECT * FROM " + wire.JoinName("system", table)
	if where != nil {
		query += " WHERE " + expr.AllOf(where).String()
	}
	return query
}
