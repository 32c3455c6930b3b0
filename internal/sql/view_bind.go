package sql

import (
	"errors"
	"slices"
	"strings"

	"github.com/tarnlake/tarn/api/fault"
	"github.com/tarnlake/tarn/api/ident"
	"github.com/tarnlake/tarn/api/wire"
	"github.com/tarnlake/tarn/internal/naming"
	"github.com/tarnlake/tarn/internal/sql/bind"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// maxBoundColumns limits the columns of a view's sources, counted for each reference. It bounds the size of the
// catalog's binding and of CurrentQuery.
const maxBoundColumns = 100_000

// SourceFinder returns the exact name and the columns of the table or view that a name in a query means. The name is
// "" for a relation outside the catalog, such as a file.
type SourceFinder func(name string) (exact string, columns []string)

// BindView returns the sources of a new view's query, without ids. It rejects a query that may read a table without a
// binding, because the view would not inherit the tags of that table.
func BindView(query string, find SourceFinder) (wire.ViewSources, error) {
	tree, err := syntax.First(query).Parse()
	if e, ok := errors.AsType[*syntax.Error](err); ok {
		return nil, errorAt(query, e.Start(), e.End(), "%s", e.Message)
	}
	if err := checkTablesAreVisible(tree); err != nil {
		return nil, err
	}

	usage := newColumnUsage(tree)
	var sources wire.ViewSources
	indexes := map[string]int{}
	total := 0
	for _, t := range usage.tables {
		name := sourceName(t)
		exact, columns := find(name)
		if t.Database() != "" || (exact == "" && mayBeInternalName(t)) {
			written := strings.Join(syntax.Names(t.Path), ".")
			return nil, fault.Errorf(fault.TableNotFound, "table %q does not exist", written).
				WithHint("a view must name a table as table or schema.table; SHOW TABLES lists them")
		}
		if exact == "" {
			continue
		}
		total += len(columns)
		if total > maxBoundColumns {
			return nil, fault.Errorf(fault.LimitExceeded, "the tables in the view's query have more than %d columns",
				maxBoundColumns).
				WithHint("read each table once, in a WITH query")
		}

		if _, isKnown := indexes[name]; !isKnown {
			indexes[name] = len(sources)
			sources = append(sources, newViewSource(name, exact, columns))
		}
		source := &sources[indexes[name]]
		source.References++
		source.IsPinned = source.IsPinned && readsOldVersion(t)
		source.HasTimeTravel = source.HasTimeTravel || readsOldVersion(t)
	}
	usage.markReads(sources)
	traceLineage(tree, sources)
	return slices.Clip(sources), nil
}

// duckDBQualifiers are the schema and the databases in which DuckDB finds the relations of a statement.
var duckDBQualifiers = syntax.WordSet("main memory temp")

// mayBeInternalName reports whether DuckDB may resolve a name that the catalog does not know, such as temp.p or
// "p @42", to a table that another reference has registered. The view would read it without inheriting its tags.
func mayBeInternalName(t *syntax.TableRef) bool {
	name := sourceName(t)
	if duckDBQualifiers[ident.Fold(t.Schema())] {
		return true
	}
	if naming.IsURL(name) || naming.IsSystemTable(name) {
		return false
	}
	if t.Role == syntax.Argument { // DuckDB parses the string, and accepts more than a path
		return slices.ContainsFunc(t.Path, func(part syntax.Ident) bool { return !bind.IsPlainWord(part.Name) })
	}
	return strings.Contains(t.Name(), " ")
}

// checkTablesAreVisible rejects a query that may read a table for which its tree has no reference.
func checkTablesAreVisible(query syntax.Stmt) error {
	for function := range syntax.All[*syntax.TableFunction](query) {
		if function.HasComputedTable() {
			return fault.Errorf(fault.Unsupported, "a view cannot name a table by an expression").
				WithHint("write the table's name, as in query_table('orders')")
		}
	}
	precedesTable := func(word string) bool { return word == "from" || word == "table" }
	for opaque := range syntax.All[*syntax.Opaque](query) {
		for _, part := range opaque.Parts {
			if text, ok := part.(*syntax.Verbatim); ok && slices.ContainsFunc(text.Names(), precedesTable) {
				return fault.Errorf(fault.Unsupported, "a view cannot have the word FROM or TABLE within %s",
					opaque.Kind).
					WithHint("move the subquery to a WITH clause, or choose another name")
			}
		}
	}
	return nil
}

func newViewSource(name, exact string, columns []string) wire.ViewSource {
	source := wire.ViewSource{Name: name, Current: exact, IsPinned: true}
	for _, column := range columns {
		source.Columns = append(source.Columns, wire.ViewColumn{Name: column, Current: column})
	}
	return source
}

// readsOldVersion reports whether a table reference has the columns of an old version, which no ALTER TABLE changes.
func readsOldVersion(t *syntax.TableRef) bool { return t.AsOf != nil && t.AsOf.Unit != "SINCE" }

// CheckNotStopped rejects a read of a view or materialized view that lacks a source or a column.
func CheckNotStopped(name string, sources wire.ViewSources) error {
	reason := sources.Stopped()
	if reason == "" {
		return nil
	}
	if slices.ContainsFunc(sources, func(s wire.ViewSource) bool { return s.IsMissing }) {
		return fault.Errorf(fault.TableNotFound, "view %q is stopped: %s", name, reason).
			WithHint("undrop its source, create it with its former owner or the view's owner, " +
				"or define the view again with CREATE OR REPLACE")
	}
	return fault.Errorf(fault.ColumnNotFound, "view %q is stopped: %s", name, reason).
		WithHint("define the view again with CREATE OR REPLACE; SHOW CREATE VIEW %s shows its query",
			naming.SQLName(name))
}
