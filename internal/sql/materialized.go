package sql

import (
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/span"
)

// createMaterialized parses
//
//	[OR REPLACE] MATERIALIZED VIEW [IF NOT EXISTS] name [(columns)] [clauses]
//	    [INCREMENTAL] [REFRESH EVERY interval] AS query [WITH [NO] DATA]
//
// The clauses are the clauses of CREATE TABLE, and all of them may come in any order.
func (p ddlParser) createMaterialized() *Change {
	t := &wire.CreateTable{}
	v := &wire.Materialized{}
	t.Replace, t.IfNotExists = p.onExisting("MATERIALIZED", "VIEW")
	in, name := p.createdName(t.Replace || t.IfNotExists)
	t.Name = wire.JoinName(in, name)
	if p.sees("(") {
		v.Columns = p.names()
	}
	for before := -1; before != p.pos; {
		before = p.pos
		p.tableClauses(t)
		v.Incremental = p.accept("INCREMENTAL") || v.Incremental
		if p.accept("REFRESH") {
			v.Every = p.refreshInterval()
		}
	}
	p.expect("AS")

	c := &Change{CreateMaterialized: t, Schema: in, WithNoData: p.dropWithData()}
	p.dropParentheses()
	var query wire.CreateView
	p.viewQuery(&query)
	v.Query = query.Query
	v.Dependencies = query.Dependencies
	t.Options.View = v
	return c
}

// dropParentheses removes the parentheses around the rest of the statement.
func (p ddlParser) dropParentheses() {
	for p.sees("(") && p.input.Closing(p.pos) == len(p.in)-1 {
		p.pos++
		p.in = p.in[:len(p.in)-1]
	}
}

// dropWithData removes WITH [NO] DATA and semicolons from the end of the statement, and reports whether it had NO.
func (p ddlParser) dropWithData() (hasNo bool) {
	end := len(p.in)
	for end > p.pos && p.in[end-1].is(";") {
		end--
	}
	switch {
	case p.input.Is(end-2, "with", "data"):
		end -= 2
	case p.input.Is(end-3, "with", "no", "data"):
		end -= 3
		hasNo = true
	}
	p.in = p.in[:max(end, p.pos)]
	return hasNo
}

// refreshInterval parses {EVERY {'5 minutes' | 5 MINUTES} | DEFAULT}, after REFRESH. DEFAULT gives 0.
func (p ddlParser) refreshInterval() time.Duration {
	if p.accept("DEFAULT") {
		return 0
	}
	p.expect("EVERY")
	p.accept("INTERVAL")
	text := p.next().text
	if isDigits(text) {
		text += " " + p.next().text
	}
	every, err := span.Parse(strings.ToLower(text))
	if err != nil || every < time.Second {
		p.fail(fault.Errorf(fault.InvalidArgument,
			"REFRESH EVERY %.40q: the interval must be at least 1 second; months are not supported", text).
			WithHint("REFRESH EVERY 5 MINUTES"))
	}
	return every
}

// refresh parses MATERIALIZED VIEW [CONCURRENTLY] name [WITH DATA], after REFRESH. No refresh blocks readers.
func (p ddlParser) refresh() *Change {
	p.expect("MATERIALIZED")
	p.expect("VIEW")
	if p.dropWithData() {
		p.fail(unsupported("REFRESH … WITH NO DATA").WithHint("to free the space, run DROP MATERIALIZED VIEW"))
	}
	if p.at(1).isName() {
		p.accept("CONCURRENTLY")
	}
	c := &Change{Refresh: p.tableName()}
	p.finish()
	return c
}

// formatMaterialized returns the definition of a materialized view. clauses has its clauses of CREATE TABLE.
func formatMaterialized(name, clauses string, v *wire.Materialized) string {
	text := "CREATE MATERIALIZED VIEW " + name
	if v.Columns != nil {
		text += " (" + joinNames(v.Columns) + ")"
	}
	text += clauses
	if v.Incremental {
		text += "\nINCREMENTAL"
	}
	if v.Every != 0 {
		text += "\nREFRESH EVERY " + expr.Str(span.Text(v.Every)).String()
	}
	text += "\nAS " + v.Query + ";"
	if v.TimeZone != "" {
		text = "SET TimeZone = " + expr.Str(v.TimeZone).String() + ";\n" + text
	}
	return text
}
