// Package dialect translates a closed list of PostgreSQL's constructs into Tarn's dialect, which is DuckDB's. All other
// tokens stay as they are, and a translated statement means the same when it is translated again.
// docs/reference/postgresql.md has the list; the pg_… functions in translations are macros of package duck.
//
//	st := syntax.First(`DELETE FROM t WHERE s LIKE 'a\_b' AND x > 1::float`)
//	st, err := dialect.Translate(st, dialect.Session{Database: "shop"})
//	st.String() // DELETE FROM t WHERE s LIKE 'a\_b' ESCAPE '\' AND x > 1::double precision
//
// The design is described in docs/internals/sql.md#translation.
//
// # Invariants
//
//   - A listed construct that would silently have another meaning in Tarn is an error.
//   - All rules of a pass see the original tokens. Edits never move or copy tokens, so they compose in any order.
//   - [Signature] covers everything about the parameters that a translation depends on, because the port caches
//     translations.
//
// # Files to read first
//
//   - dialect.go: [Translate] and its steps.
//   - editor.go: how edits are collected and applied.
//   - operator.go, function.go and type.go: typical rules.
package dialect
