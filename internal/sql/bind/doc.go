// Package bind resolves the names in a query: which columns each FROM item and each query has, and which of them a name
// means. It knows neither types nor functions, and leaves overloads to DuckDB.
//
// Each column carries a value of the caller's type V, such as its lineage. The caller's Visitor supplies the values of
// tables and expressions, and the binder passes them on through aliases, joins, stars, subqueries and WITH queries:
//
//	SELECT y FROM (SELECT * FROM t) s (x, y)     y has the value of the second column of t
//
// Syntax that the binder does not know yields a gap, which stands for any number of unknown columns. Each caller must
// have a safe answer to a gap, and to the zero V. See docs/internals/sql.md#binding.
//
//	relation.go    columns, and how aliases and stars change them
//	join.go        USING and NATURAL
//	scope.go       the lookup of a name
//	binder.go      the walk over a tree
//	clause.go      the scopes of conditions and sort keys
package bind
