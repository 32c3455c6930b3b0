package duck

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"strings"

	duckdb "github.com/duckdb/duckdb-go-bindings"
	"github.com/tarnlake/tarn/internal/sql/syntax"
)

// Preparing a statement already has side effects in DuckDB: EXPORT DATABASE creates a directory, and read_csv opens the
// file. So a statement runs only if DuckDB can serialize its syntax tree, and the tree contains only objects on the
// allow list.

// ErrOnlyReads is the error for statements that are not queries.
var ErrOnlyReads = &Error{Kind: "Not implemented", Message: "only read-only statements are supported"}

func unsupported(format string, args ...any) error {
	return &Error{Kind: "Not implemented", Message: fmt.Sprintf(format, args...)}
}

// check rejects a statement that may do more than read tables. text has no comments.
func (c *Conn) check(text string) error {
	key := c.checkKey(text)
	if readsCatalog, accepted := c.db.accepted.Get(key); accepted || c.db.unchecked {
		c.readsCatalog = c.readsCatalog || readsCatalog || c.db.unchecked
		return nil
	}

	tree, err := c.queryTree(text)
	if err != nil {
		return err
	}
	eachObject(tree, func(node map[string]any) {
		if err == nil {
			err = c.checkNode(node)
		}
	})
	if err == nil {
		c.db.accepted.Put(key, c.readsCatalog, entryBytes)
	}
	return err
}

// queryTree returns the syntax tree of the only query in text. DuckDB cannot serialize EXPLAIN, so that prefix is left
// out.
func (c *Conn) queryTree(text string) (any, error) {
	query, err := syntax.WithoutExplain(text)
	if err != nil {
		return nil, unsupported("%v", err)
	}

	trees, err := c.parse(query)
	count := len(trees)
	if err == ErrOnlyReads {
		count = len(syntax.Split(text))
		trees, err = c.parsePivots(query)
	}

	switch {
	case isSyntaxError(err):
		return nil, c.withPosition(err, text)
	case count > 1 || len(trees) > 1:
		return nil, unsupported("found %d statements; send them one by one", max(count, len(trees)))
	case err != nil:
		return nil, err
	case len(trees) == 0:
		return nil, &Error{Kind: "Parser", Message: "the statement is empty"}
	}
	return trees[0], nil
}

// parse returns DuckDB's syntax trees of the queries in text, as decoded JSON. If text has other statements, the error
// is ErrOnlyReads.
func (c *Conn) parse(text string) ([]any, error) {
	const serialize = "SELECT json_serialize_sql($1, skip_null := true, skip_empty := true)"
	serialized := c.text(syntax.Format(syntax.NewStatement(serialize, syntax.NewString(text))))

	var result struct {
		Failed     bool   `json:"error"`
		Kind       string `json:"error_type"`
		Message    string `json:"error_message"`
		Statements []any  `json:"statements"`
	}
	switch err := json.Unmarshal([]byte(serialized), &result); {
	case err != nil:
		return nil, &Error{
			Kind:    "Invalid Input",
			Message: "the statement cannot be checked: it has a NUL character, or is too large or too deeply nested",
		}
	case result.Kind == "parser":
		return nil, &Error{Kind: "Parser", Message: result.Message}
	case result.Kind == "not implemented" && strings.HasPrefix(result.Message, "Only SELECT"):
		return nil, ErrOnlyReads
	case result.Kind == "not implemented":
		return nil, unsupported("%s", result.Message)
	case result.Failed:
		return nil, &Error{Kind: "Invalid Input", Message: result.Message}
	}
	return result.Statements, nil
}

func isSyntaxError(err error) bool {
	e, ok := errors.AsType[*Error](err)
	return ok && e.Kind == "Parser"
}

// withPosition returns a syntax error with the line and caret that DuckDB adds when it extracts statements. It does not
// try that with several statements, because extracting a PRAGMA has side effects.
func (c *Conn) withPosition(err error, text string) error {
	var parsed duckdb.ExtractedStatements
	defer duckdb.DestroyExtracted(&parsed)
	if strings.Contains(strings.TrimRight(text, "; \t\r\n"), ";") ||
		duckdb.ExtractStatements(c.conn, text, &parsed) > 0 {
		return err
	}
	return c.failure(orElse(duckdb.ExtractStatementsError(parsed), "Parser Error: "+err.Error()))
}

// withoutComments strips the comments of a statement, because DuckDB's parser can take minutes on them.
func withoutComments(text string) (string, error) {
	plain, err := syntax.WithoutComments(text)
	if err != nil {
		// not "Parser", or the node's own syntax error would replace the message
		return "", &Error{Kind: "Invalid Input", Message: err.Error()}
	}
	return plain, nil
}

// Parses reports whether text is syntactically valid for DuckDB, regardless of the tables and functions that it names.
func (d *DB) Parses(text string) bool {
	c, err := d.Connect(context.Background())
	if err != nil {
		return true // unknown
	}
	defer c.Close()

	text, err = withoutComments(text)
	if err != nil {
		return false
	}
	_, err = c.parse(text)
	return !isSyntaxError(err)
}

// extract divides a text into statements, without running or planning any.
func (c *Conn) extract(text string, parsed *duckdb.ExtractedStatements) (int, error) {
	if err := c.check(text); err != nil {
		return 0, err
	}
	n := duckdb.ExtractStatements(c.conn, text, parsed)
	if n == 0 {
		return 0, c.failure(orElse(duckdb.ExtractStatementsError(*parsed), "Parser Error: the statement is empty"))
	}
	return int(n), nil
}
