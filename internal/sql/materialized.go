package sql

import (
	"strings"
	"time"

	"github.com/tarnlake/tarn/api/expr"
	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/span"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func (d *definitionLowerer) createMaterialized(x *syntax.CreateMaterializedView) *Change {
	in, name := d.createdName(x.Name, x.OnExisting)
	t := &wire.CreateTable{Name: naming.JoinName(in, name), Replace: x.Replace, IfNotExists: x.IfNotExists}
	v := &wire.Materialized{Columns: d.names(x.Columns), Incremental: x.Incremental}
	for _, clause := range x.Clauses {
		if clause.Kind == syntax.RefreshClause {
			v.Every = d.refreshInterval(clause.Every)
		} else {
			d.tableClause(t, clause)
		}
	}

	v.Query, v.Dependencies = d.viewQuery(x.Query)
	t.Options.View = v
	return &Change{CreateMaterialized: t, Schema: in, WithNoData: x.WithNoData}
}

// refreshInterval returns the interval after REFRESH EVERY, or 0 for REFRESH DEFAULT.
func (d *definitionLowerer) refreshInterval(x *syntax.Atom) time.Duration {
	if x == nil {
		return 0
	}
	every, err := span.Parse(strings.ToLower(x.Text))
	if err != nil || every < time.Second {
		d.failAt(x.Span, fault.Errorf(fault.InvalidArgument,
			"REFRESH EVERY %.40q: the interval must be at least 1 second; months are not supported", x.Text).
			WithHint("REFRESH EVERY 5 MINUTES"))
	}
	return every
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
