package duck

import (
	"strings"

	duckdb "github.com/duckdb/duckdb-go-bindings"
)

// AddView registers a query as a view. columns renames its columns, unless it is nil. The query must be a single
// read-only statement whose tables are already registered.
func (c *Conn) AddView(name string, columns []string, query string) error {
	head := "CREATE OR REPLACE TEMP VIEW " + quoteName(name)
	if columns != nil {
		var quoted []string
		for _, column := range columns {
			quoted = append(quoted, quoteName(column))
		}
		head += " (" + strings.Join(quoted, ", ") + ")"
	}
	query, err := withoutComments(query)
	if err != nil {
		return err
	}
	if err := c.checkSingle(query); err != nil {
		return err
	}
	return c.Define(head + " AS " + query)
}

// checkSingle rejects a view definition with several statements, because DuckDB would execute them all.
func (c *Conn) checkSingle(text string) error {
	var parsed duckdb.ExtractedStatements
	defer duckdb.DestroyExtracted(&parsed)
	n, err := c.extract(text, &parsed)
	if err == nil && n > 1 {
		err = &Error{
			Kind:    "Not implemented",
			Message: "a view must be a single query, and a PIVOT in it must list its columns: ON … IN (…)",
		}
	}
	return err
}

// text runs a query that yields a single string, and returns that string, or "" after an error.
func (c *Conn) text(query string) string {
	var result duckdb.Result
	defer duckdb.DestroyResult(&result)
	if duckdb.Query(c.conn, query, &result) == duckdb.StateError {
		return ""
	}

	chunk := duckdb.FetchChunk(result)
	if chunk.Ptr == nil {
		return ""
	}

	defer duckdb.DestroyDataChunk(&chunk)
	texts := (*duckdb.StringT)(duckdb.VectorGetData(duckdb.DataChunkGetVector(chunk, 0)))
	return duckdb.StringTData(texts)
}
