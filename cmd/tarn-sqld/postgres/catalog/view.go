package catalog

import (
	"cmp"
	"slices"
	"strings"

	"github.com/apache/arrow-go/v18/arrow"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/duck"
	"github.com/tarnlake/tarn/cmd/tarn-sqld/postgres/dialect"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// view returns the definition of a view or materialized view, or nil.
func (o object) view() *wire.View {
	if v := o.info.Options.View; v != nil {
		return &wire.View{Columns: v.Columns, Query: v.Query, Dependencies: v.Dependencies}
	}
	return o.info.View
}

// viewOption returns the element of pg_class.reloptions, or "". A view without an option needs one, because a restore
// would otherwise let it run as its owner.
func (o object) viewOption() string {
	v := o.info.View
	if v == nil || v.Security == wire.SecurityBarrier || naming.IsTemporary(v.Name) {
		return ""
	}
	return strings.ReplaceAll(string(cmp.Or(v.Security, wire.SecurityInvoker)), " ", "")
}

// viewDefinition returns a view's query as pg_get_viewdef does, or "" for other objects. Tables get the schema public
// if the search path lacks it, as in pg_dump.
func (d *definer) viewDefinition(o object) string {
	view := o.view()
	if view == nil {
		return ""
	}
	query, ok := syntax.First(view.Query).Tree().(*syntax.Query)
	if !ok {
		return view.Query + ";"
	}
	searchesPublic := strings.Contains(d.session.Settings["search_path"], "public")
	for _, table := range syntax.Tables(query) {
		if !searchesPublic && !strings.Contains(table.Name(), ".") {
			addSchema(table, syntax.NewIdent("public"))
		}
	}

	if view.Columns != nil {
		alias := syntax.Alias{Ident: portableIdent(o.name)}
		for _, name := range view.Columns {
			alias.Columns = append(alias.Columns, portableIdent(name))
		}
		query = syntax.NewQuery(syntax.SelectAll(&syntax.DerivedTable{Query: query, Alias: alias}))
	}
	return dialect.Portable(query) + ";"
}

func portableIdent(name string) syntax.Ident {
	return syntax.Ident{Name: name, Quoted: identifier(name) != name}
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
