package sql

import (
	"strings"

	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// rightsQuery parses
//
//	SHOW {ROLES | USERS | MASKS}
//	SHOW {POLICIES | TAGS} [ON table]
//	SHOW GRANTS [ON [TABLE | VIEW | SCHEMA] name] [FOR role]
//
// and returns the equivalent query of a system table. For other statements it returns "" and consumes nothing.
func (p rightsParser) rightsQuery() string {
	if !p.input.ShowsRights() {
		return ""
	}
	p.next()
	table := strings.ToLower(p.next().text)
	isRelation := &syntax.In{
		X:    syntax.NewColumn("object_type"),
		List: []syntax.Expr{syntax.NewString("table"), syntax.NewString("view")},
	}
	var where []syntax.Expr
	require := func(column, value string) {
		where = append(where, syntax.NewBinary(syntax.NewColumn(column), "=", syntax.NewString(value)))
	}

	switch {
	case table == "users":
		table = "roles"
		where = append(where, syntax.NewColumn("login"))
	case table == "roles" || table == "masks":
	case table == "grants" && p.at(2).isName() && !p.at(2).is("FOR") && p.accept("ON", "SCHEMA"):
		require("object_name", p.schemaName())
		where = append(where, syntax.Not(isRelation))
	case p.accept("ON"):
		_ = p.at(1).isName() && !p.at(1).is("FOR") && (p.accept("TABLE") || p.accept("VIEW"))
		if table != "grants" {
			require("table_name", p.tableName())
			break
		}
		require("object_name", p.tableName())
		where = append(where, isRelation)
	}
	if table == "grants" && (p.accept("FOR") || p.accept("TO")) {
		require("grantee", p.foldedName())
	}
	p.finish()

	s := syntax.SelectAll(syntax.NewTable("system", table))
	s.Where = syntax.And(where...)
	return syntax.Format(syntax.NewQuery(s))
}
