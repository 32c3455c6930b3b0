package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/objdef"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

func (d *definitionLowerer) createView(x *syntax.CreateView) *Change {
	in, name := d.createdName(x.Name, x.OnExisting)
	v := &objdef.CreateView{Name: naming.JoinName(in, name), Replace: x.Replace, IfNotExists: x.IfNotExists}
	v.Columns = d.names(x.Columns)
	v.Security = viewSecurity(x)
	v.Query, v.Dependencies = d.viewQuery(x.Query)
	return &Change{CreateView: v, Schema: in}
}

func viewSecurity(x *syntax.CreateView) wire.ViewSecurity {
	switch {
	case x.Invoker != nil && *x.Invoker:
		return wire.SecurityInvoker
	case x.Invoker != nil:
		return wire.SecurityDefiner
	case x.Barrier:
		return wire.SecurityBarrier
	}
	return ""
}

// viewQuery returns the text of a view's query, and the tables that it reads. Comments after its last token are not
// stored, so that the text can be embedded in other statements.
func (d *definitionLowerer) viewQuery(query syntax.Body) (text string, dependencies []string) {
	if query.Text.Parameters() > 0 {
		d.failStatement(unsupported("a parameter in a view").
			WithHint("write the value as a literal, or filter the view in the query that reads it"))
	}

	tree := query.Tree
	if tree == nil {
		tree = query.Text.Tree()
	}
	for _, t := range syntax.Tables(tree) {
		dependencies = append(dependencies, naming.JoinName(t.Schema(), t.Name()))
	}
	slices.Sort(dependencies)
	return query.Text.String(), slices.Compact(dependencies)
}
