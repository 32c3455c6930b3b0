package catalog

import (
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// view returns the definition of a view or materialized view, or nil.
func (o object) view() *wire.View {
	if v := o.info.Options.View; v != nil {
		return &wire.View{Columns: v.Columns, Query: v.Query, Dependencies: v.Dependencies}
	}
	return o.info.View
}

// viewDefinition returns a view's query as pg_get_viewdef does, or "" for other objects. Tables get the schema public
// if the search path lacks it, as in pg_dump.
func (d *definer) viewDefinition(o object) string {
	view := o.view()
	if view == nil {
		return ""
	}
	st := syntax.First(view.Query)
	for _, t := range st.Tables() {
		if t.Schema == "" && !strings.Contains(t.Name, ".") &&
			!strings.Contains(d.session.Settings["search_path"], "public") {
			st.Tokens[t.Start].Text = "public." + st.Tokens[t.Start].Text
		}
	}

	query := portable(st.String())
	if view.Columns != nil {
		query = "SELECT * FROM (" + query + ") AS " + identifier(o.name) + " (" + columnList(view.Columns) + ")"
	}
	return query + ";"
}

// dependencyTable lists the tables and views that each view reads. pg_dump orders views by them.
func (d *definer) dependencyTable() duck.Table {
	var rows [][]any
	for _, o := range d.objects {
		if o.view() == nil {
			continue
		}
		for _, name := range o.view().Dependencies {
			i := slices.IndexFunc(d.objects, func(o object) bool { return o.info.Name == name })
			if i >= 0 {
				rows = append(rows, []any{o.oid, d.objects[i].oid})
			}
		}
	}
	return tableOf([]string{"objid", "refobjid"}, []arrow.DataType{integers, integers}, rows)
}
