package sql

import (
	"slices"

	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// ShowsLoadColumn reports whether the tables of a statement may get naming.LoadColumn as an ordinary column: the
// statement names it, and reads no column without its name, as * does.
func ShowsLoadColumn(s syntax.Stmt) bool {
	isNamed := false
	for ref := range syntax.All[*syntax.ColumnRef](s) {
		isNamed = isNamed || ref.Path.Last().Name == naming.LoadColumn
	}
	return isNamed && !ReadsUnnamedColumns(s)
}

// ReadsUnnamedColumns reports whether a statement may read columns without their names, as * does.
func ReadsUnnamedColumns(s syntax.Stmt) bool {
	var tables []string
	for _, t := range syntax.Tables(s) {
		tables = append(tables, t.Name(), t.Alias.Name)
	}
	return readsUnnamed(nil, s, tables)
}

// readsUnnamed reports whether a node or one of its descendants may read columns without their names. tables has the
// names that stand for whole rows.
func readsUnnamed(parent, n syntax.Node, tables []string) bool {
	endsInTable := func(path []string) bool {
		isLast := func(table string) bool { return ident.Equal(table, path[len(path)-1]) }
		return len(path) > 0 && slices.ContainsFunc(tables, isLast)
	}
	found := readsWholeRows(n)
	switch n := n.(type) {
	case *syntax.Star:
		found = !isCountStar(parent, n)
	case *syntax.TableQuery:
		found = true
	case *syntax.Opaque:
		found = !readsOnlyByName(n)
	case *syntax.ColumnRef:
		found = endsInTable(syntax.Names(n.Path))
	case *syntax.Call:
		found = found || endsInTable(receiverPath(n))
	}
	for child := range syntax.Children(n) {
		found = found || readsUnnamed(n, child, tables)
	}
	return found
}
