package lake

import (
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// expandColumns rewrites the items of the form max(COLUMNS(*)) in a query of one table, so that the nodes can compute
// them. It returns "" if there is none.
//
//	SELECT max(COLUMNS(*)) FROM t     →     SELECT max(a) AS a, max(b) AS b FROM t
func expandColumns(s syntax.Stmt, list wire.TableList) string {
	query, isQuery := s.(*syntax.Query)
	if !isQuery || query.With != nil {
		return ""
	}
	body, isSelect := query.Body.(*syntax.Select)
	if !isSelect || len(body.From) != 1 || !slices.ContainsFunc(body.Items, takesAllColumns) {
		return ""
	}
	ref, isTable := body.From[0].(*syntax.TableRef)
	if !isTable || ref.AsOf != nil || ref.Alias.Columns != nil {
		return ""
	}
	table, found, err := list.Resolve(naming.JoinName(ref.Schema(), ref.Name()))
	if err != nil || !found || table.View != nil {
		return ""
	}

	query = syntax.Clone(query)
	body = query.Body.(*syntax.Select)
	var items []*syntax.SelectItem
	for _, item := range body.Items {
		if !takesAllColumns(item) {
			items = append(items, item)
			continue
		}
		for _, f := range table.Schema.Fields {
			call := syntax.Clone(item.X.(*syntax.Call))
			call.Args[0] = &syntax.ColumnRef{Path: syntax.Path{syntax.QuotedIdent(f.Name)}}
			items = append(items, &syntax.SelectItem{X: call, Alias: syntax.QuotedIdent(f.Name)})
		}
	}
	body.Items = items
	return syntax.Format(query)
}

// takesAllColumns reports whether an item has the form f(COLUMNS(*)), without an alias or other columns.
func takesAllColumns(item *syntax.SelectItem) bool {
	call, isCall := item.X.(*syntax.Call)
	if !isCall || item.Alias.Name != "" || len(call.Args) != 1 || call.Receiver != nil {
		return false
	}
	hasClause := call.Over != nil || call.Filter != nil || call.OrderBy != nil || call.WithinGroup != nil
	return !hasClause && strings.EqualFold(syntax.Canonical(call.Args[0]), "columns(*)")
}
