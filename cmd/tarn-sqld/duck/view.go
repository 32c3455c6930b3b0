package duck

import (
	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// AddView registers a query as a view. columns renames its columns, unless it is nil. The query must be a single
// read-only statement whose tables are already registered.
func (c *Conn) AddView(name string, columns []string, query string) error {
	query, err := withoutComments(query)
	if err != nil {
		return err
	}
	statements := syntax.Split(query)
	if len(statements) != 1 {
		return unsupported("a view must be a single query")
	}
	tree := statements[0].Tree() // DuckDB reports syntax errors
	if err := c.checkSingle(syntax.Format(tree)); err != nil {
		return err
	}
	return c.Define(syntax.Format(syntax.NewTempView(name, columns, tree)))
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
