package sql

// Drop is DROP TABLE or DROP VIEW. Without CASCADE and RESTRICT, views outlive the tables that they read, as in DuckDB.
type Drop struct {
	Names        []string
	View         bool
	Materialized bool
	IfExists     bool
	Cascade      bool // dependent views are dropped, too
	Restrict     bool // dependent views are an error
}

// dropRelations parses {TABLE | [MATERIALIZED] VIEW} [IF EXISTS] name, … [CASCADE | RESTRICT], after DROP.
func (p ddlParser) dropRelations() *Drop {
	d := &Drop{Materialized: p.accept("MATERIALIZED")}
	d.View = p.next().is("VIEW") && !d.Materialized
	d.IfExists = p.accept("IF", "EXISTS")
	for more := true; more; more = p.accept(",") {
		d.Names = append(d.Names, p.tableName())
	}
	d.Cascade = p.accept("CASCADE")
	d.Restrict = !d.Cascade && p.accept("RESTRICT")
	p.finish()
	return d
}
